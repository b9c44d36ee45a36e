package admin

import (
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
		set := led[leader]
		set.Add(p.Topic, p.Partition)
		led[leader] = set
	}
	delete(led, -1)
	var (
		mu     sync.Mutex // guards sizes
		sizes  = make(map[TopicPartition]Size)
		asking sync.WaitGroup
	)
	for leader, set := range led {
		asking.Go(func() {
			found := replicaSizes(ctx, client.Broker(int(leader)), set)
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(sizes, found)
		})
	}
	asking.Wait()
	return sizes
}

// replicaSizes returns the sizes that one broker knows, which are none after an error.
func replicaSizes(ctx context.Context, broker *kgo.Broker, set kadm.TopicsSet) map[TopicPartition]Size {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	for _, t := range set.Sorted() {
		req.Topics = append(req.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	wire.TieringQueryField.Set(&req.UnknownTags, wire.TieringQuery{})
	response, err := broker.RetriableRequest(ctx, req)
	if err != nil {
		return nil
	}
	resp := response.(*kmsg.DescribeLogDirsResponse)
	report, err := wire.TieringReportField.Get(&resp.UnknownTags)
	if err != nil {
		return nil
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
		if r.Bytes < 0 {
			delete(sizes, at)
		} else {
			sizes[at] = Size{Bytes: r.Bytes, Tiering: newTiering(r)}
		}
	}
	return sizes
}
