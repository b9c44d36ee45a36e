package recordcmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// readRange is what is to be read of one partition; end is exclusive and was the log's
// end before the reading began.
type readRange struct {
	next, end int64
	paused    bool // the client no longer fetches the partition
}

// readRanges are the ranges by topic and partition.
type readRanges map[string]map[int32]*readRange

func newReadRanges(topics []string, partitions []int32, from admin.Position, starts, ends, times kadm.ListedOffsets) (readRanges, error) {
	ranges := make(readRanges)
	for _, topic := range topics {
		ranges[topic] = make(map[int32]*readRange)
		for _, wanted := range partitions {
			if _, ok := ends[topic][wanted]; !ok {
				return nil, fmt.Errorf("topic %q has no partition %d; its partitions are 0 to %d", topic, wanted, len(ends[topic])-1)
			}
		}
		for partition, end := range ends[topic] {
			if len(partitions) > 0 && !slices.Contains(partitions, partition) {
				continue
			}
			start := starts[topic][partition].Offset
			next := start
			switch from.Kind {
			case admin.BeforeEnd:
				next = end.Offset - from.Value
			case admin.AtOffset:
				next = from.Value
			case admin.AtTime:
				if next = times[topic][partition].Offset; next < 0 {
					next = end.Offset
				}
			}
			ranges[topic][partition] = &readRange{next: min(max(next, start), end.Offset), end: end.Offset}
		}
	}
	return ranges, nil
}

// offsets is where a client begins to read.
func (r readRanges) offsets() map[string]map[int32]kgo.Offset {
	m := make(map[string]map[int32]kgo.Offset)
	for topic, partitions := range r {
		m[topic] = make(map[int32]kgo.Offset)
		for partition, rr := range partitions {
			m[topic][partition] = kgo.NewOffset().At(rr.next)
		}
	}
	return m
}

// endAt lowers the end of each range to where the same partition of stops begins.
func (r readRanges) endAt(stops readRanges) {
	for topic, partitions := range r {
		for partition, rr := range partitions {
			if stop := stops[topic][partition]; stop != nil {
				rr.end = min(rr.end, stop.next)
			}
		}
	}
}

// left returns how many offsets are still to be read.
func (r readRanges) left() (offsets int64) {
	for _, partitions := range r {
		for _, rr := range partitions {
			offsets += max(0, rr.end-rr.next)
		}
	}
	return offsets
}

// unread returns the partitions of which something is left to read.
func (r readRanges) unread() map[string][]int32 {
	left := make(map[string][]int32)
	for topic, partitions := range r {
		for partition, rr := range partitions {
			if rr.next < rr.end {
				left[topic] = append(left[topic], partition)
			}
		}
	}
	return left
}

// resolveRanges finds out which offsets of which partitions there are to read, and the topic ids that those
// offsets belong to.
func resolveRanges(ctx context.Context, f *remote.Brokers, topics []string, partitions []int32, from admin.Position, committed bool) (readRanges, map[string]kadm.TopicID, error) {
	var ranges readRanges
	ids := make(map[string]kadm.TopicID)
	err := f.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		details, err := adm.ListTopics(ctx, topics...)
		if err != nil {
			return fmt.Errorf("reading metadata: %w", err)
		}
		for name, d := range details {
			ids[name] = d.ID
		}
		starts, err := listOffsets(ctx, adm.ListStartOffsets, topics, partitions)
		if err != nil {
			return err
		}
		listEnds := adm.ListEndOffsets
		if committed && from.Kind == admin.BeforeEnd {
			listEnds = adm.ListCommittedOffsets
		}
		ends, err := listOffsets(ctx, listEnds, topics, partitions)
		if err != nil {
			return err
		}
		var times kadm.ListedOffsets
		if from.Kind == admin.AtTime {
			after := func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
				return adm.ListOffsetsAfterMilli(ctx, from.Value, topics...)
			}
			if times, err = listOffsets(ctx, after, topics, partitions); err != nil {
				return err
			}
		}
		if ranges, err = newReadRanges(topics, partitions, from, starts, ends, times); err != nil || !committed {
			return err
		}
		return ranges.endAtStable(ctx, adm, topics, partitions)
	})
	return ranges, ids, err
}

// endAtStable lowers the ends of the ranges to the last stable offsets. A range that starts above
// one keeps its start.
func (r readRanges) endAtStable(ctx context.Context, adm *kadm.Client, topics []string, partitions []int32) error {
	stable, err := listOffsets(ctx, adm.ListCommittedOffsets, topics, partitions)
	stable.Each(func(o kadm.ListedOffset) {
		if rr := r[o.Topic][o.Partition]; rr != nil {
			rr.end = min(rr.end, o.Offset)
		}
	})
	return err
}

// listOffsets lists offsets of all partitions of topics. It fails if one of the given partitions
// has no offset, or if any has none and partitions is empty.
func listOffsets(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), topics []string, partitions []int32) (kadm.ListedOffsets, error) {
	listed, err := list(ctx, topics...)
	if failed := (*kadm.ShardErrors)(nil); errors.As(err, &failed) && listed != nil {
		noteFailed(listed, failed)
	} else if err != nil {
		return nil, fmt.Errorf("listing offsets: %w", err)
	}
	for _, topic := range topics {
		for _, partition := range slices.Sorted(maps.Keys(listed[topic])) {
			switch o := listed[topic][partition]; {
			case o.Err == nil:
			case partition < 0:
				return nil, admin.TopicError(topic, o.Err, "")
			case len(partitions) == 0:
				return nil, fmt.Errorf("partition %d of topic %q cannot be read now (%s); select other partitions with --partition", partition, topic, admin.ErrorName(o.Err))
			case slices.Contains(partitions, partition):
				return nil, fmt.Errorf("partition %d of topic %q cannot be read now (%s)", partition, topic, admin.ErrorName(o.Err))
			}
		}
	}
	return listed, nil
}

// noteFailed records an error for each partition whose request failed because it has no leader.
func noteFailed(listed kadm.ListedOffsets, failed *kadm.ShardErrors) {
	for _, e := range failed.Errs {
		req, ok := e.Req.(*kmsg.ListOffsetsRequest)
		if !ok {
			continue
		}
		for _, t := range req.Topics {
			if listed[t.Topic] == nil {
				listed[t.Topic] = make(map[int32]kadm.ListedOffset)
			}
			for _, p := range t.Partitions {
				listed[t.Topic][p.Partition] = kadm.ListedOffset{Topic: t.Topic, Partition: p.Partition, Err: e.Err}
			}
		}
	}
}
