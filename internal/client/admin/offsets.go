package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
)

// The timestamps with which ListOffsets asks for the ends of a log.
const (
	latestOffset   = -1
	earliestOffset = -2
)

// Range is the offsets that a consumer can read: from the log start offset up to, but not including,
// the high watermark.
type Range struct{ Start, End int64 }

// ListRanges returns the ranges of the partitions whose leaders respond, and an error that names
// the others.
func ListRanges(ctx context.Context, client *kgo.Client, partitions []TopicPartition) (map[TopicPartition]Range, error) {
	// The starts are read first, so that none is past its end.
	starts, startErr := listOffsets(ctx, client, partitions, earliestOffset)
	ends, endErr := listOffsets(ctx, client, sortedPartitions(starts), latestOffset)
	ranges := make(map[TopicPartition]Range, len(ends))
	for p, end := range ends {
		ranges[p] = Range{starts[p], end}
	}
	return ranges, cmp.Or(startErr, endErr)
}

// listOffsets looks up one timestamp in sorted partitions, in half of the time that is left. The
// offset is -1 if no record is that late. Unlike kadm, it asks only about the given partitions.
func listOffsets(ctx context.Context, client *kgo.Client, partitions []TopicPartition, timestamp int64) (map[TopicPartition]int64, error) {
	offsets := make(map[TopicPartition]int64, len(partitions))
	if len(partitions) == 0 {
		return offsets, nil
	}
	ctx, cancel := HalfTime(ctx)
	defer cancel()
	var cause error
	for _, shard := range client.RequestSharded(ctx, listOffsetsRequest(partitions, timestamp)) {
		cause = cmp.Or(cause, shard.Err)
		resp, _ := shard.Resp.(*kmsg.ListOffsetsResponse)
		if resp == nil {
			continue
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					offsets[TopicPartition{t.Topic, p.Partition}] = p.Offset
				}
				cause = cmp.Or(cause, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	missing := slices.DeleteFunc(slices.Clone(partitions), func(p TopicPartition) bool { _, ok := offsets[p]; return ok })
	if len(missing) > 0 {
		cause = cmp.Or(cause, error(kerr.UnknownTopicOrPartition))
		return offsets, explainf(cause, "cannot read the offsets of %s (%s); run moldau cluster health to find the cause",
			prose.FirstNames(missing), ErrorName(cause))
	}
	return offsets, nil
}

func listOffsetsRequest(partitions []TopicPartition, timestamp int64) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	for i, p := range partitions {
		if i == 0 || p.Topic != partitions[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: p.Topic})
		}
		asked := kmsg.NewListOffsetsRequestTopicPartition()
		asked.Partition, asked.Timestamp = p.Partition, timestamp
		last := &req.Topics[len(req.Topics)-1]
		last.Partitions = append(last.Partitions, asked)
	}
	return req
}

func sortedPartitions[V any](m map[TopicPartition]V) []TopicPartition {
	return slices.SortedFunc(maps.Keys(m), TopicPartition.Compare)
}

// PositionKind says how a Position names an offset.
type PositionKind int

// The kinds of positions, with the meaning of Position.Value.
const (
	AtStart   PositionKind = iota // the log start offset
	BeforeEnd                     // Value offsets before the high watermark
	AtOffset                      // the offset Value
	AtTime                        // the first record at Value, in milliseconds since 1970, or later; else the end
)

// A Position names an offset in each partition that it is applied to.
type Position struct {
	Kind  PositionKind
	Value int64
}

// locate returns the offset of the position in each of the sorted partitions, and their ranges. Only
// an AtOffset position can lie outside of a range.
func (at Position) locate(ctx context.Context, client *kgo.Client, partitions []TopicPartition) (map[TopicPartition]int64, map[TopicPartition]Range, error) {
	// The ranges are read first: a record that arrives in between must not count as before the time.
	ranges, err := ListRanges(ctx, client, partitions)
	offsets := make(map[TopicPartition]int64)
	if err == nil && at.Kind == AtTime {
		offsets, err = listOffsets(ctx, client, partitions, at.Value)
	}
	if err != nil {
		return nil, nil, err
	}
	for p, r := range ranges {
		switch {
		case at.Kind == AtStart:
			offsets[p] = r.Start
		case at.Kind == BeforeEnd:
			offsets[p] = max(r.Start, r.End-at.Value)
		case at.Kind == AtOffset:
			offsets[p] = at.Value
		case offsets[p] < 0 || offsets[p] > r.End:
			offsets[p] = r.End
		}
	}
	return offsets, ranges, nil
}
