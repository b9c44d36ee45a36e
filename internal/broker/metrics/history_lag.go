package metrics

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
)

const (
	// Lag costs requests, so with many committed offsets it is measured less often: one
	// step is skipped for each commitsPerStep, up to skippedMax. A queue counts as queueCommits.
	commitsPerStep = 2500
	queueCommits   = 25
	skippedMax     = 5
	// timedMax is for how many committed offsets the lag in seconds is measured. Each may take a read
	// from disk, and is remembered in some 400 bytes.
	timedMax = 1000
)

// A lagSampler measures the groups and queues that a broker coordinates, for its history.
type lagSampler struct {
	broker  Broker
	history *History

	timed logEnds
	last  groupLags
	skip  int // how many more frames repeat last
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
	ends, now := measureEnds(ctx, s.broker, all), time.Now()
	found, cost := make([]groupLag, len(all)), 0
	for i, g := range all {
		found[i] = groupLag{key: s.history.groupKey(g.Name), lag: ends.total(g.Commits, now), topics: topicsOfCommits(g.Commits)}
		cost += len(g.Commits)
		if g.Queue {
			cost += queueCommits
		}
	}
	s.addSeconds(ctx, all, found, ends)
	s.addQueues(ctx, all, found)
	s.skip = min(cost/commitsPerStep, skippedMax)
	s.keep(found)
	return s.last
}

// addSeconds fills in the lag in seconds of the groups that are furthest behind.
func (s *lagSampler) addSeconds(ctx context.Context, all []group.Summary, found []groupLag, ends logEnds) {
	var behind []int // indexes of all and found
	for i := range found {
		if found[i].records > 0 {
			behind = append(behind, i)
		}
	}
	behind = busiest(behind, func(i, j int) int { return byLag(found[i], found[j]) })
	wanted, room, now := make([]group.Summary, len(behind)), timedMax, time.Now()
	for n, i := range behind {
		unread := slices.DeleteFunc(slices.Clone(all[i].Commits), func(c group.Commit) bool {
			records, _, _ := ends.lag(c, now)
			return records == 0
		})
		if len(unread) <= room {
			wanted[n].Commits, room = unread, room-len(unread)
		}
	}
	s.timed = measure(ctx, s.broker, wanted, s.timed)
	for n, i := range behind {
		if len(wanted[n].Commits) > 0 {
			found[i].seconds = s.timed.total(wanted[n].Commits, time.Now()).seconds
		}
	}
}

// addQueues fills in the lag of queues, which is known only in records.
func (s *lagSampler) addQueues(ctx context.Context, all []group.Summary, found []groupLag) {
	var names []string
	var indexes []int
	for i, g := range all {
		if g.Queue {
			names, indexes = append(names, g.Name), append(indexes, i)
		}
	}
	for n, q := range measureQueues(ctx, s.broker, names) {
		g := &found[indexes[n]]
		g.lag = lag{records: float32(q.records), seconds: unknownLag().seconds}
		if !math.IsNaN(q.records) {
			g.topics = newTopicSet(q.topics)
		}
	}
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
