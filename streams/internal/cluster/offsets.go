package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Partition is a partition of a topic.
type Partition struct {
	Topic  string
	Number int32
}

func (p Partition) String() string { return fmt.Sprintf("topic %q, partition %d", p.Topic, p.Number) }

// Position is a group's offset in a partition.
type Position struct {
	Partition
	Offset   int64 // -1 if the group has none
	Epoch    Epoch
	Metadata string
}

// Bound is an end of a partition, as ListOffsets encodes it.
type Bound int64

// The bounds. The high watermark includes the records of open transactions.
const (
	LogStart      Bound = -2
	HighWatermark Bound = -1
	localLogStart Bound = -4 // the first offset that is not only in remote storage
)

// ListOffsets returns a bound of each partition. With an error it returns those that it got.
func ListOffsets(ctx context.Context, cl *kgo.Client, bound Bound, partitions ...Partition) (map[Partition]int64, error) {
	positions, err := ListPositions(ctx, cl, bound, partitions...)
	offsets := map[Partition]int64{}
	for p, position := range positions {
		offsets[p] = position.Offset
	}
	return offsets, err
}

// ListPositions is ListOffsets with epochs. That of a high watermark is the leader's own.
func ListPositions(ctx context.Context, cl *kgo.Client, bound Bound, partitions ...Partition) (map[Partition]Position, error) {
	offsets := map[Partition]Position{}
	if len(partitions) == 0 {
		return offsets, nil
	}
	req := kmsg.NewPtrListOffsetsRequest()
	for topic, numbers := range byTopic(partitions) {
		t := kmsg.ListOffsetsRequestTopic{Topic: topic}
		for _, n := range numbers {
			t.Partitions = append(t.Partitions, kmsg.ListOffsetsRequestTopicPartition{
				Partition: n, CurrentLeaderEpoch: -1, Timestamp: int64(bound), MaxNumOffsets: 1,
			})
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, cl)
	if resp == nil {
		return offsets, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if at := (Partition{t.Topic, p.Partition}); p.ErrorCode != 0 {
				err = fmt.Errorf("%v: %w", at, kerr.ErrorForCode(p.ErrorCode))
			} else if p.Offset >= 0 {
				offsets[at] = Position{Partition: at, Offset: p.Offset, Epoch: EpochOf(p.LeaderEpoch)}
			}
		}
	}
	if err == nil {
		err = complete(offsets, partitions)
	}
	return offsets, err
}

// StableOffsets returns the positions of a group. It fails while a transaction that commits one
// of them is open.
func StableOffsets(ctx context.Context, cl *kgo.Client, group string, partitions []Partition) (map[Partition]Position, error) {
	return fetchOffsets(ctx, cl, group, partitions, true)
}

// CommittedOffsets returns the positions of a group, without those of open transactions.
func CommittedOffsets(ctx context.Context, cl *kgo.Client, group string, partitions []Partition) (map[Partition]Position, error) {
	return fetchOffsets(ctx, cl, group, partitions, false)
}

func fetchOffsets(ctx context.Context, cl *kgo.Client, group string, partitions []Partition, stable bool) (map[Partition]Position, error) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.RequireStable = group, stable
	for topic, numbers := range byTopic(partitions) {
		req.Topics = append(req.Topics, kmsg.OffsetFetchRequestTopic{Topic: topic, Partitions: numbers})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("group %q: %w", group, err)
	}
	positions := map[Partition]Position{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			position := Position{Partition: Partition{t.Topic, p.Partition}, Offset: p.Offset, Epoch: EpochOf(p.LeaderEpoch)}
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return nil, fmt.Errorf("%v: %w", position.Partition, err)
			}
			if p.Metadata != nil {
				position.Metadata = *p.Metadata
			}
			positions[position.Partition] = position
		}
	}
	return positions, complete(positions, partitions)
}

func complete[V any](got map[Partition]V, want []Partition) error {
	if i := slices.IndexFunc(want, func(p Partition) bool { _, ok := got[p]; return !ok }); i >= 0 {
		return fmt.Errorf("the response has no offset for %v", want[i])
	}
	return nil
}

func byTopic(partitions []Partition) map[string][]int32 {
	topics := map[string][]int32{}
	for _, p := range partitions {
		topics[p.Topic] = append(topics[p.Topic], p.Number)
	}
	return topics
}
