package connect_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/mirror"
	"github.com/moldau/moldau/embedded"
)

// A mirrorSite is a cluster, and a worker if one was started.
type mirrorSite struct {
	*cluster
	worker *node
}

func newMirrorSite(t *testing.T, options ...embedded.Option) *mirrorSite {
	c := newCluster(t, options...)
	c.Cluster = c.As("", kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.MetadataMinAge(10*time.Millisecond))
	return &mirrorSite{cluster: c}
}

// start starts an exactly-once worker. Its topics have names that no default excludes.
func (s *mirrorSite) start() {
	s.worker = s.startWorker([]connect.Plugin{mirror.Source}, map[string]string{
		"exactly.once.source.support": "enabled",
		"config.storage.topic":        "w1",
		"offset.storage.topic":        "w2",
		"status.storage.topic":        "w3",
	})
}

// call makes a request about the mirror, which must succeed.
func (s *mirrorSite) call(method, path string, body any) {
	s.t.Helper()
	s.worker.succeeds(method, "/connectors/m"+path, body)
}

func (s *mirrorSite) awaitText(path, want string) {
	s.t.Helper()
	s.worker.awaitBody("/connectors/m"+path, want)
}

// mirrorConfig returns a config with short intervals. Each setting has the form name=value.
func mirrorConfig(from *mirrorSite, settings ...string) map[string]string {
	return entries(map[string]string{
		"connector.class": "org.apache.kafka.connect.mirror.MirrorSourceConnector", "source.cluster.bootstrap.servers": from.Addrs()[0],
		"refresh.topics.interval.seconds": "1", "sync.topic.configs.interval.seconds": "1", "sync.group.offsets.interval.seconds": "1",
		"errors.restart.delay.max.ms": "200",
	}, settings)
}

// mirror creates or changes the site's one connector.
func (s *mirrorSite) mirror(from *mirrorSite, settings ...string) {
	s.t.Helper()
	if s.worker == nil {
		s.start()
	}
	s.call("PUT", "/config", mirrorConfig(from, settings...))
}

// await waits until get returns want.
func (s *mirrorSite) await(what string, want any, get func() any) {
	s.t.Helper()
	await(s.t, what, func() (bool, any) {
		got := fmt.Sprint(get())
		return got == fmt.Sprint(want), fmt.Sprintf("%.2000s\nwant %.2000s", got, fmt.Sprint(want))
	})
}

func (s *mirrorSite) stopMirror() {
	s.t.Helper()
	s.call("PUT", "/stop", nil)
	s.awaitText("/status", `"tasks":[]`)
}

func (s *mirrorSite) transact(producer *kgo.Client, end kgo.TransactionEndTry, records ...*kgo.Record) {
	s.t.Helper()
	s.Must(producer.BeginTransaction())
	s.Must(producer.ProduceSync(s.t.Context(), records...).FirstErr())
	s.Must(producer.EndTransaction(s.t.Context(), end))
}

// read returns the committed records of a partition; none if it does not exist.
func (s *mirrorSite) read(topic string, partition int32) (records []*kgo.Record) {
	s.t.Helper()
	ends, _ := s.Admin.ListCommittedOffsets(s.t.Context(), topic)
	end, ok := ends.Lookup(topic, partition)
	if !ok || end.Err != nil || end.Offset <= 0 {
		return nil
	}
	client := s.NewClient(kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}))
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	for next := int64(0); next < end.Offset; {
		fetches := client.PollFetches(ctx)
		s.Must(fetches.Err())
		for r := range fetches.RecordsAll() {
			if next = r.Offset + 1; !r.Attrs.IsControl() {
				records = append(records, r)
			}
		}
	}
	return records
}

// awaitValues waits until partition 0 has just these values.
func (s *mirrorSite) awaitValues(topic string, want ...string) {
	s.t.Helper()
	s.await("the values of "+topic, want, func() any {
		var got []string
		for _, r := range s.read(topic, 0) {
			got = append(got, string(r.Value))
		}
		return got
	})
}

// awaitCopy waits until a partition equals the source's in all but the offsets.
func (s *mirrorSite) awaitCopy(from *mirrorSite, source, target string, partition int32) {
	s.t.Helper()
	describe := func(records []*kgo.Record) (lines []string) {
		for _, r := range records {
			lines = append(lines, fmt.Sprintf("%d %#v %#v %#v\n", r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers))
		}
		return lines
	}
	want := describe(from.read(source, partition))
	if len(want) == 0 {
		s.t.Fatalf("%s-%d has no records to copy", source, partition)
	}
	s.await(fmt.Sprintf("%s-%d", target, partition), want, func() any { return describe(s.read(target, partition)) })
}

func (s *mirrorSite) topics() any {
	listed, err := s.Admin.ListTopics(s.t.Context())
	s.Must(err)
	return slices.Sorted(maps.Keys(listed))
}

// topicConfig returns "" if the topic does not exist.
func (s *mirrorSite) topicConfig(topic, name string) string {
	described, err := s.Admin.DescribeTopicConfigs(s.t.Context(), topic)
	s.Must(err)
	for _, c := range described[0].Configs {
		if c.Key == name {
			return c.MaybeValue()
		}
	}
	return ""
}

func (s *mirrorSite) awaitConfig(topic, name, want string) {
	s.t.Helper()
	s.await(name+" of "+topic, want, func() any { return s.topicConfig(topic, name) })
}

// committed returns a group's offset in partition 0, or -1.
func (s *mirrorSite) committed(group, topic string) int64 {
	fetched, _ := s.Admin.FetchOffsets(s.t.Context(), group)
	if o, ok := fetched.Lookup(topic, 0); ok {
		return o.At
	}
	return -1
}
