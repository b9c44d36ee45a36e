//go:build upgrade && linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// state is everything stored that clients can see, by names such as "record events-0@7".
type state map[string]string

func (s state) count(prefix string) (n int) {
	for name := range s {
		if strings.HasPrefix(name, prefix) {
			n++
		}
	}
	return n
}

// diff returns an error with the first differences, or nil.
func (s state) diff(want state) error {
	names := slices.AppendSeq(slices.Collect(maps.Keys(s)), maps.Keys(want))
	slices.Sort(names)
	var errs []error
	for _, name := range slices.Compact(names) {
		if s[name] != want[name] && len(errs) < 10 {
			errs = append(errs, fmt.Errorf("%s is %q, want %q", name, s[name], want[name]))
		}
	}
	return errors.Join(errs...)
}

// awaitState waits until the cluster's state passes a check, and returns it. After a start, the
// high watermarks and the group coordinators need a moment.
func (c *cluster) awaitState(what string, check func(state) error) (s state) {
	c.t.Helper()
	c.await(what, func(ctx context.Context) error {
		client, admin := c.client()
		defer client.Close()
		s = state{}
		topics, err := s.addTopics(ctx, admin)
		if err != nil {
			return err
		}
		if err := errors.Join(s.addConfigs(ctx, client, topics), s.addGroups(ctx, admin), s.addProducers(ctx, admin), c.addRecords(ctx, s)); err != nil {
			return err
		}
		return check(s)
	})
	return s
}

func (c *cluster) expectState(what string, want state) {
	c.t.Helper()
	c.awaitState(what, func(s state) error { return s.diff(want) })
}

func (s state) addTopics(ctx context.Context, admin *kadm.Client) ([]string, error) {
	meta, err := admin.Metadata(ctx)
	if err := errors.Join(err, meta.Topics.Error()); err != nil {
		return nil, err
	}
	s["cluster id"] = meta.Cluster
	meta.Topics.FilterInternal()
	topics := meta.Topics.Names()
	starts, startErr := admin.ListStartOffsets(ctx, topics...)
	ends, endErr := admin.ListEndOffsets(ctx, topics...)
	meta.Topics.EachPartition(func(p kadm.PartitionDetail) {
		s[fmt.Sprintf("partition %s-%d", p.Topic, p.Partition)] = fmt.Sprintf("topic id %v, replicas %v, offsets %d to %d",
			meta.Topics[p.Topic].ID, p.Replicas, starts[p.Topic][p.Partition].Offset, ends[p.Topic][p.Partition].Offset)
	})
	return topics, errors.Join(startErr, endErr, starts.Error(), ends.Error())
}

// addConfigs adds the configs that were set through the protocol; defaults are not stored.
func (s state) addConfigs(ctx context.Context, client *kgo.Client, topics []string) error {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, topic := range topics {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic})
	}
	for _, r := range configResources {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: r.kind, ResourceName: r.name})
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return fmt.Errorf("configs of %v %q: %w", r.ResourceType, r.ResourceName, err)
		}
		for _, c := range r.Configs {
			if c.Value != nil && c.Source != kmsg.ConfigSourceDefaultConfig && c.Source != kmsg.ConfigSourceStaticBrokerConfig {
				s[configName(r.ResourceType, r.ResourceName, c.Name)] = *c.Value
			}
		}
	}
	return nil
}

func configName(kind kmsg.ConfigResourceType, resource, name string) string {
	return fmt.Sprintf("config %v %q %s", kind, resource, name)
}

func (s state) addGroups(ctx context.Context, admin *kadm.Client) error {
	for _, protocol := range []string{"classic", "consumer"} {
		groups, err := admin.ListGroupsByType(ctx, []string{protocol})
		if err != nil {
			return err
		}
		for name, g := range groups {
			s["group "+name] = protocol + " " + g.State
			offsets, err := admin.FetchOffsets(ctx, name)
			if err := errors.Join(err, offsets.Error()); err != nil {
				return err
			}
			offsets.Each(func(o kadm.OffsetResponse) {
				s[fmt.Sprintf("commit %s %s-%d", name, o.Topic, o.Partition)] = fmt.Sprintf("offset %d, epoch %d, metadata %q", o.At, o.LeaderEpoch, o.Metadata)
			})
		}
	}
	return nil
}

func (s state) addProducers(ctx context.Context, admin *kadm.Client) error {
	topics, err := admin.DescribeProducers(ctx, kadm.TopicsSet{"idempotent": {0: {}}})
	topics.EachProducer(func(p kadm.DescribedProducer) {
		s[fmt.Sprint("producer ", p.ProducerID)] = fmt.Sprintf("epoch %d, sequence %d", p.ProducerEpoch, p.LastSequence)
	})
	return err
}

// addRecords names a record of the compacted topic by its key, so that the last one counts: how
// many older ones remain differs between replicas and over time.
func (c *cluster) addRecords(ctx context.Context, s state) error {
	for _, topic := range []string{"events", "compacted", "idempotent"} {
		records, err := c.readTopic(ctx, topic)
		if err != nil {
			return err
		}
		for _, r := range records {
			name := fmt.Sprintf("record %s-%d@%d", topic, r.Partition, r.Offset)
			if topic == "compacted" {
				name = "key " + string(r.Key)
			}
			s[name] = fmt.Sprintf("offset %d, epoch %d, time %d, producer %d, codec %d, key %q (null %t), value %q (null %t), headers %q", r.Offset, r.LeaderEpoch,
				r.Timestamp.UnixMilli(), r.ProducerID, r.Attrs.CompressionType(), r.Key, r.Key == nil, r.Value, r.Value == nil, r.Headers)
		}
	}
	return nil
}

// readTopic reads all partitions to their ends.
func (c *cluster) readTopic(ctx context.Context, topic string) ([]*kgo.Record, error) {
	client, admin := c.client(kgo.ConsumeTopics(topic), kgo.FetchMaxWait(50*time.Millisecond))
	defer client.Close()
	ends, err := admin.ListEndOffsets(ctx, topic)
	if err := errors.Join(err, ends.Error()); err != nil {
		return nil, err
	}
	return readTo(ctx, client, ends[topic])
}

// readTo polls a client that consumes one topic until it has reached the end of each partition.
func readTo(ctx context.Context, client *kgo.Client, unread map[int32]kadm.ListedOffset) ([]*kgo.Record, error) {
	maps.DeleteFunc(unread, func(_ int32, end kadm.ListedOffset) bool { return end.Offset == 0 })
	var records []*kgo.Record
	for len(unread) > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("after %d records: %w", len(records), err)
		}
		for _, r := range fetches.Records() {
			records = append(records, r)
			if r.Offset+1 >= unread[r.Partition].Offset {
				delete(unread, r.Partition)
			}
		}
	}
	return records, nil
}
