package mirror

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/kclient"
)

// recountMax is the most records that a recount reads from each cluster.
const recountMax = 1 << 20

// recount translates an offset inside a span by reading the span from both clusters. If each still
// has just the records that the span counts, they correspond one to one. If not, as after
// compaction, the result has the target 0. It is not marked as recounted if reading has failed.
func (g *groupSyncer) recount(at sourceOffset, s span) estimate {
	if s.count > recountMax {
		return estimate{recounted: true}
	}
	p := at.partition
	sources, err := readOffsets(g.recountTime, g.cfg.source, p.topic.name, p.number, s.source, s.sourceEnd, s.count)
	if err != nil || int64(len(sources)) != s.count {
		return estimate{recounted: err == nil}
	}
	targets, err := readOffsets(g.recountTime, g.targetOptions, p.topic.target, p.number, s.target, s.targetEnd, s.count)
	if err != nil || int64(len(targets)) != s.count {
		return estimate{recounted: err == nil}
	}
	read, _ := slices.BinarySearch(sources, at.offset)
	return estimate{target: append(targets, s.targetEnd)[read], recounted: true}
}

// readOffsets returns the offsets of the committed records in [from, to). It stops early once it has
// more than limit.
func readOffsets(ctx context.Context, options []kgo.Opt, topic string, partition int32, from, to, limit int64) (offsets []int64, err error) {
	client, err := kgo.NewClient(slices.Concat(options, kclient.Consumer(), []kgo.Opt{
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(from)}}),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
	})...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	for {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		for r := range fetches.RecordsAll() {
			if r.Offset >= from && r.Offset < to && !r.Attrs.IsControl() {
				offsets = append(offsets, r.Offset)
			}
			if r.Offset >= to-1 || int64(len(offsets)) > limit {
				return offsets, nil
			}
		}
	}
}
