package metrics

import (
	"context"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/moldau/moldau/internal/coordinator/group"
	"github.com/moldau/moldau/internal/coordinator/runtime"
)

const (
	// Lag costs requests and reads, so with many committed offsets it is measured less often: one
	// step is skipped for each commitsPerStep, up to skippedMax. A queue counts as queueCommits.
	commitsPerStep = 2500
	queueCommits   = 25
	skippedMax     = 5
	// keptEndsMax is up to how many partitions are remembered from one measurement to the next, at
	// some 400 bytes each.
	keptEndsMax = 500
	// queueParallelism is how many queues are measured at once.
	queueParallelism = 8
)

// A lagSampler measures the groups and queues that a broker coordinates, for its history.
type lagSampler struct {
	broker  Broker
	history *History

	ends logEnds
	last groupLags
	skip int // how many more frames repeat last
}

func (s *lagSampler) sample(ctx context.Context) groupLags {
	if s.skip > 0 {
		s.skip--
		return s.last
	}
	var all []group.Summary
	stats := s.broker.Groups.Inspect(func(shard runtime.Shard) { all = shard.(*group.Shard).AppendSummaries(all) })
	if !s.broker.Lease() { // another broker may coordinate them by now
		return groupLags{total: unknownLag()}
	}
	lags := s.measure(ctx, all)
	if stats.Loading > 0 {
		lags.total = unknownLag()
	}
	return lags
}

func unknownLag() lag { return lag{float32(math.NaN()), float32(math.NaN())} }

func (s *lagSampler) measure(ctx context.Context, all []group.Summary) groupLags {
	all = slices.DeleteFunc(all, func(g group.Summary) bool { return !g.Queue && len(g.Commits) == 0 })
	found, cost := make([]groupLag, len(all)), 0
	ends, now := measure(ctx, s.broker, all, s.ends), time.Now()
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	var asking errgroup.Group
	asking.SetLimit(queueParallelism)
	for i, g := range all {
		found[i], cost = groupLag{s.history.groupKey(g.Name), ends.total(g.Commits, now)}, cost+len(g.Commits)
		if g.Queue {
			found[i].lag, cost = unknownLag(), cost+queueCommits
			asking.Go(func() error {
				if records, known := s.broker.QueueLag(ctx, g.Name); known {
					found[i].records = float32(records)
				}
				return nil
			})
		}
	}
	_ = asking.Wait() // none returns an error
	if s.ends, s.skip = ends, min(cost/commitsPerStep, skippedMax); len(ends) > keptEndsMax {
		s.ends = nil
	}
	s.keep(found)
	return s.last
}

// keep makes a measurement the last one. The total in records is unknown if that of any group is.
func (s *lagSampler) keep(found []groupLag) {
	var records float64
	var seconds float32
	for _, g := range found {
		records += float64(g.records)
		if g.seconds > seconds {
			seconds = g.seconds
		}
	}
	s.last.total = lag{float32(records), seconds}
	found = slices.DeleteFunc(found, func(g groupLag) bool { return math.IsNaN(float64(g.records)) })
	if kept := busiest(found, byLag); !slices.EqualFunc(kept, s.last.groups, groupLag.same) {
		s.last.groups = kept
	}
}

// total returns the lag of a group, which is unknown if that of any of its partitions is.
func (e logEnds) total(commits []group.Commit, now time.Time) lag {
	var sum, longest float64
	for _, c := range commits {
		records, seconds, _ := e.lag(c, now)
		sum, longest = sum+records, max(longest, seconds)
	}
	return lag{float32(sum), float32(longest)}
}
