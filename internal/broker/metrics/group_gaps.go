package metrics

import (
	"context"
	"time"

	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

const (
	// gapInterval is the time between two checks for missed records. It is longer by itself for every
	// commitsPerStep committed offsets, up to gapIntervalMax.
	gapInterval    = 5 * time.Second
	gapIntervalMax = time.Minute
)

// WatchGaps has the group coordinator compare its committed offsets with the logs, until ctx ends. It
// needs no Registry, since the coordinator also logs and stores what it finds.
func WatchGaps(ctx context.Context, b Broker) {
	for wait := gapInterval; ; {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
		commits := checkGaps(ctx, b)
		wait = min(gapInterval*time.Duration(1+commits/commitsPerStep), gapIntervalMax)
	}
}

// checkGaps returns the number of committed offsets.
func checkGaps(ctx context.Context, b Broker) (commits int) {
	var all []group.Summary
	b.Groups.Inspect(func(shard runtime.Shard) { all = shard.(*group.Shard).AppendSummaries(all) })
	for _, g := range all {
		commits += len(g.Commits)
	}
	if commits == 0 || !b.Lease() {
		return commits
	}
	b.Groups.NotifyAll(measureRanges(ctx, b, all))
	return commits
}

func measureRanges(ctx context.Context, b Broker, all []group.Summary) *group.LogRanges {
	ends, img, count := logEnds{}, b.Image(), 0
	for _, summary := range all {
		for _, c := range summary.Commits {
			if end := ends.wantEnd(img, c); end != nil && end.detail == nil {
				end.detail = new(wire.LogStart)
				count++
			}
		}
	}
	logs := &group.LogRanges{Asked: time.Now(), Ranges: make(map[ids.TopicPartition]group.LogRange, count)}
	ends.ask(ctx, b, ends.requests(), logs.Asked)
	logs.Received = time.Now()
	for name, t := range ends {
		for number, end := range t.ends {
			if end != nil && end.detail.TopicID == t.topic.ID {
				logs.Ranges[ids.TopicPartition{Topic: name, Partition: int32(number)}] = group.LogRange{LogStart: *end.detail, End: int64(end.highWatermark)}
			}
		}
	}
	return logs
}

// addGaps adds the recent gaps of groups, summed over the partitions of each topic.
func (g *groups) addGaps(s *samples, all []group.Summary, now time.Time) {
	missed := make(map[[3]string]float64) // by labels
	for _, summary := range all {
		for _, c := range summary.Commits {
			for _, gap := range group.RecentGaps(wire.DecodeGaps(c.Gaps), now.UnixMilli()) {
				missed[[3]string{label(summary.Name), c.Topic, gap.Reason.String()}] += float64(gap.To - gap.From)
			}
		}
	}
	var rows []row
	for labels, offsets := range missed {
		rows = append(rows, row{labels[:], []float64{offsets}})
	}
	s.addRows(rows, g.cfg.SeriesMax, missedRecords)
}
