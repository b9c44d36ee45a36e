package admin

import (
	"cmp"
	"context"
	"maps"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/wire"
)

// Size is the size of one copy of a partition.
type Size struct {
	// Bytes is the size of the leader's log. If the partition is tiered, it includes the records that
	// are only in the bucket, which Apache Kafka does not report.
	Bytes   int64
	Tiering *Tiering // nil unless the partition is tiered
}

// PartitionSizes asks each partition's leader for its size. It asks in half of the time that is left,
// and leaves out the partitions whose leader does not respond.
func PartitionSizes(ctx context.Context, client *kgo.Client, leaders map[TopicPartition]int32) map[TopicPartition]Size {
	ctx, cancel := HalfTime(ctx)
	defer cancel()
	led := make(map[int32]kadm.TopicsSet)
	for p, leader := range leaders {
		addTo(led, leader, p.Topic, p.Partition)
	}
	delete(led, -1)
	byLeader, reports := askForSizes(ctx, client, led)
	sizes := make(map[TopicPartition]Size)
	for _, found := range byLeader {
		maps.Copy(sizes, found)
	}
	adviseOnLosses(ctx, client, sizes, reports)
	return sizes
}

func addTo(sets map[int32]kadm.TopicsSet, broker int32, topic string, partition int32) {
	set := sets[broker]
	set.Add(topic, partition)
	sets[broker] = set
}

// adviseOnLosses asks the replicas of the partitions that have lost objects what their disks have, and
// adds that to the partitions' problems.
func adviseOnLosses(ctx context.Context, client *kgo.Client, sizes map[TopicPartition]Size, ofLeaders map[int32]wire.TieringReport) {
	var damaged []wire.TieredReplica
	asked := make(map[int32]kadm.TopicsSet)
	for _, report := range ofLeaders {
		for _, r := range report.Replicas {
			if r.Loss == nil {
				continue
			}
			damaged = append(damaged, r)
			for _, broker := range r.Loss.Replicas {
				addTo(asked, broker, r.Topic, r.Partition)
			}
		}
	}
	_, reports := askForSizes(ctx, client, asked)
	for _, r := range damaged {
		if t := sizes[TopicPartition{Topic: r.Topic, Partition: r.Partition}].Tiering; t != nil && t.Problem != nil {
			copies := lostCopies(r, reports)
			t.Held = t.Held || len(copies) > 0
			t.Problem = new(withCopies(*t.Problem, r, copies))
		}
	}
}

// askForSizes asks all brokers at once, each for its set of partitions. The results are by broker.
func askForSizes(ctx context.Context, client *kgo.Client, sets map[int32]kadm.TopicsSet) (map[int32]map[TopicPartition]Size, map[int32]wire.TieringReport) {
	var (
		mu      sync.Mutex // guards sizes and reports
		sizes   = make(map[int32]map[TopicPartition]Size)
		reports = make(map[int32]wire.TieringReport)
		asking  sync.WaitGroup
	)
	for broker, set := range sets {
		asking.Go(func() {
			found, report := replicaSizes(ctx, client.Broker(int(broker)), set)
			mu.Lock()
			defer mu.Unlock()
			sizes[broker] = found
			reports[broker] = report
		})
	}
	asking.Wait()
	return sizes, reports
}

// replicaSizes returns the sizes that one broker knows, which are none after an error, and its report.
func replicaSizes(ctx context.Context, broker *kgo.Broker, set kadm.TopicsSet) (map[TopicPartition]Size, wire.TieringReport) {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	for _, t := range set.Sorted() {
		req.Topics = append(req.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	wire.TieringQueryField.Set(&req.UnknownTags, wire.TieringQuery{})
	response, err := broker.RetriableRequest(ctx, req)
	if err != nil {
		return nil, wire.TieringReport{}
	}
	resp := response.(*kmsg.DescribeLogDirsResponse)
	report, err := wire.TieringReportField.Get(&resp.UnknownTags)
	if err != nil {
		return nil, wire.TieringReport{}
	}
	sizes := make(map[TopicPartition]Size)
	for _, dir := range resp.Dirs {
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				if !p.IsFuture {
					sizes[TopicPartition{Topic: t.Topic, Partition: p.Partition}] = Size{Bytes: p.Size}
				}
			}
		}
	}
	for _, r := range orZero(report).Replicas {
		at := TopicPartition{Topic: r.Topic, Partition: r.Partition}
		r.Problem = cmp.Or(r.Problem, report.Problem) // a task that hangs in a request has none yet
		if r.Bytes < 0 {
			delete(sizes, at)
		} else {
			sizes[at] = Size{Bytes: r.Bytes, Tiering: newTiering(r)}
		}
	}
	return sizes, orZero(report)
}
