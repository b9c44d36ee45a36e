package mirror

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/worker"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/wait"
)

const patience = 90 * time.Second

// A site is a cluster, and a worker if one was started.
type site struct {
	t       *testing.T
	cluster *embedded.Cluster
	client  *kgo.Client
	admin   *kadm.Client
	url     string
}

func newSite(t *testing.T, options ...embedded.Option) *site {
	s := &site{t: t, cluster: embedded.Start(t, options...)}
	s.client = s.newClient()
	s.admin = kadm.NewClient(s.client)
	return s
}

func (s *site) options() []kgo.Opt {
	return []kgo.Opt{
		kgo.SeedBrokers(s.cluster.Addrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(10 * time.Millisecond), kgo.FetchMaxWait(50 * time.Millisecond),
	}
}

func (s *site) newClient(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(s.options(), options...)...)
	s.check(err)
	s.t.Cleanup(client.Close)
	return client
}

func (s *site) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// startWorker starts an exactly-once worker. Its topics have names that no default excludes.
func (s *site) startWorker() {
	ctx, cancel := context.WithCancel(context.Background())
	urls, ended := make(chan string, 1), make(chan error, 1)
	findURL := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == "listeners" {
			urls <- a.Value.String()
		}
		return a
	}
	go func() {
		ended <- worker.Run(ctx, worker.Config{
			Settings: map[string]string{
				"bootstrap.servers": s.cluster.Addrs()[0], "group.id": "workers", "listeners": "http://127.0.0.1:0", "exactly.once.source.support": "enabled",
				"config.storage.topic": "w1", "offset.storage.topic": "w2", "status.storage.topic": "w3",
				"offset.storage.partitions": "1", "status.storage.partitions": "1",
			},
			Plugins: []connect.Plugin{Source},
			Logger:  slog.New(slog.NewTextHandler(s.t.Output(), &slog.HandlerOptions{ReplaceAttr: findURL})),
		})
	}()
	select {
	case s.url = <-urls:
	case err := <-ended:
		s.t.Fatalf("the worker has ended: %v", err)
	}
	s.t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			s.t.Error(err)
		}
	})
}

func (s *site) call(method, path string, body any) (int, string) {
	s.t.Helper()
	var encoded []byte
	if body != nil {
		encoded, _ = json.Marshal(body)
	}
	req, err := http.NewRequestWithContext(s.t.Context(), method, s.url+"/connectors/m"+path, bytes.NewReader(encoded))
	s.check(err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	s.check(err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	s.check(err)
	return resp.StatusCode, string(text)
}

func (s *site) mustCall(method, path string, body any) {
	s.t.Helper()
	if status, text := s.call(method, path, body); status >= 300 {
		s.t.Fatalf("%s %s: %d %s", method, path, status, text)
	}
}

// mirrorConfig returns a config with short intervals. Each setting has the form name=value.
func mirrorConfig(from *site, settings ...string) map[string]string {
	cfg := map[string]string{
		"connector.class": "org.apache.kafka.connect.mirror.MirrorSourceConnector", "source.cluster.bootstrap.servers": from.cluster.Addrs()[0],
		"refresh.topics.interval.seconds": "1", "sync.topic.configs.interval.seconds": "1", "sync.group.offsets.interval.seconds": "1",
		"errors.restart.delay.max.ms": "200",
	}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		cfg[name] = value
	}
	return cfg
}

// mirror creates or changes the site's one connector.
func (s *site) mirror(from *site, settings ...string) {
	s.t.Helper()
	if s.url == "" {
		s.startWorker()
	}
	s.mustCall("PUT", "/config", mirrorConfig(from, settings...))
}

// await waits until get returns want.
func (s *site) await(what string, want any, get func() any) {
	s.t.Helper()
	wait.For(s.t, what, func() error {
		if got := fmt.Sprint(get()); got != fmt.Sprint(want) {
			return fmt.Errorf("got %.2000s\nwant %.2000s", got, fmt.Sprint(want))
		}
		return nil
	})
}

// awaitText waits until the response to a GET contains want.
func (s *site) awaitText(path, want string) {
	s.t.Helper()
	s.await("GET "+path, want, func() any {
		if _, text := s.call("GET", path, nil); !strings.Contains(text, want) {
			return text
		}
		return want
	})
}

func (s *site) stopMirror() {
	s.t.Helper()
	s.mustCall("PUT", "/stop", nil)
	s.awaitText("/status", `"tasks":[]`)
}

func (s *site) produce(records ...*kgo.Record) {
	s.t.Helper()
	s.check(s.client.ProduceSync(s.t.Context(), records...).FirstErr())
}

// values returns records for partition 0.
func values(topic string, values ...string) (records []*kgo.Record) {
	for _, v := range values {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(v)})
	}
	return records
}

func (s *site) transact(producer *kgo.Client, end kgo.TransactionEndTry, records ...*kgo.Record) {
	s.t.Helper()
	s.check(producer.BeginTransaction())
	s.check(producer.ProduceSync(s.t.Context(), records...).FirstErr())
	s.check(producer.EndTransaction(s.t.Context(), end))
}

// read returns the committed records of a partition; none if it does not exist.
func (s *site) read(topic string, partition int32) (records []*kgo.Record) {
	s.t.Helper()
	ends, _ := s.admin.ListCommittedOffsets(s.t.Context(), topic)
	end, ok := ends.Lookup(topic, partition)
	if !ok || end.Err != nil || end.Offset <= 0 {
		return nil
	}
	client, err := kgo.NewClient(append(s.options(), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}))...)
	s.check(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	for next := int64(0); next < end.Offset; {
		fetches := client.PollFetches(ctx)
		s.check(fetches.Err())
		for r := range fetches.RecordsAll() {
			if next = r.Offset + 1; !r.Attrs.IsControl() {
				records = append(records, r)
			}
		}
	}
	return records
}

// awaitValues waits until partition 0 has just these values.
func (s *site) awaitValues(topic string, want ...string) {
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
func (s *site) awaitCopy(from *site, source, target string, partition int32) {
	s.t.Helper()
	describe := func(records []*kgo.Record) (lines []string) {
		for _, r := range records {
			lines = append(lines, fmt.Sprintf("%d %#v %#v %#v\n", r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers))
		}
		return lines
	}
	s.await(fmt.Sprintf("%s-%d", target, partition), describe(from.read(source, partition)), func() any { return describe(s.read(target, partition)) })
}

func (s *site) topics() any {
	listed, err := s.admin.ListTopics(s.t.Context())
	s.check(err)
	return slices.Sorted(maps.Keys(listed))
}

// topicConfig returns "" if the topic does not exist.
func (s *site) topicConfig(topic, name string) string {
	described, err := s.admin.DescribeTopicConfigs(s.t.Context(), topic)
	s.check(err)
	for _, c := range described[0].Configs {
		if c.Key == name {
			return c.MaybeValue()
		}
	}
	return ""
}

func (s *site) awaitConfig(topic, name, want string) {
	s.t.Helper()
	s.await(name+" of "+topic, want, func() any { return s.topicConfig(topic, name) })
}

func (s *site) alterConfig(topic string, op kadm.IncrementalOp, name, value string) {
	s.t.Helper()
	altered, err := s.admin.AlterTopicConfigs(s.t.Context(), []kadm.AlterConfig{{Op: op, Name: name, Value: &value}}, topic)
	s.check(err)
	s.check(altered[0].Err)
}

func (s *site) createTopic(name string, partitions int32) {
	s.t.Helper()
	_, err := s.admin.CreateTopic(s.t.Context(), partitions, 1, nil, name)
	s.check(err)
}

func (s *site) commit(group, topic string, offset int64) {
	s.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	s.check(s.admin.CommitAllOffsets(s.t.Context(), group, offsets))
}

// committed returns a group's offset in partition 0, or -1.
func (s *site) committed(group, topic string) int64 {
	fetched, _ := s.admin.FetchOffsets(s.t.Context(), group)
	if o, ok := fetched.Lookup(topic, 0); ok {
		return o.At
	}
	return -1
}
