package queue

import (
	"maps"
	"time"

	"github.com/moldau/moldau/internal/kafka/wire"
)

// Stats counts what has happened to the records of a share partition since it was loaded.
type Stats struct {
	Delivered, Accepted, Released, Rejected, Expired, Exhausted, DeadLettered int64
	Missed                                                                    [wire.IncidentCauses]int64
}

// Summary describes share partitions for monitoring.
type Summary struct {
	Stats
	// The numbers of records that are now acquired, that wait for their time or their key, and that
	// wait for the dead-letter topic.
	Acquired, Waiting, Dead int
	// Stalled counts the share partitions by what they wait for.
	Stalled [wire.WaitCauses]int
}

func (s *Stats) add(other Stats) {
	s.Delivered += other.Delivered
	s.Accepted += other.Accepted
	s.Released += other.Released
	s.Rejected += other.Rejected
	s.Expired += other.Expired
	s.Exhausted += other.Exhausted
	s.DeadLettered += other.DeadLettered
	for cause, n := range other.Missed {
		s.Missed[cause] += n
	}
}

func (s *Summary) add(other Summary) {
	s.Stats.add(other.Stats)
	s.Acquired += other.Acquired
	s.Waiting += other.Waiting
	s.Dead += other.Dead
	for cause, n := range other.Stalled {
		s.Stalled[cause] += n
	}
}

func (p *sharePartition) summary() Summary {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.mu.core
	if c == nil {
		return Summary{}
	}
	s := Summary{
		Stats:    c.stats,
		Acquired: c.records[acquired],
		Waiting:  c.records[sleeping] + c.records[blocked],
		Dead:     c.records[archiving] + c.records[dead],
	}
	s.Stalled[c.report.Wait.Cause] = 1
	return s
}

const (
	// A group's counters are kept for retiredKept after its last share partition has gone, and for at
	// most retiredGroupsMax groups.
	retiredKept      = 24 * time.Hour
	retiredGroupsMax = 10_000
)

// retired is the counters of the share partitions that are no longer in a table.
type retired struct {
	total  Stats
	groups map[string]retiredGroup
}

type retiredGroup struct {
	Stats
	usedAt time.Time
}

func (r *retired) add(group string, s Stats, now time.Time) {
	r.total.add(s)
	if g, ok := r.groups[group]; ok || s != (Stats{}) && len(r.groups) < retiredGroupsMax {
		g.add(s)
		g.usedAt = now
		r.groups[group] = g
	}
}

// Summary returns the sums over all share partitions since the start, those of each group that has
// read from this broker lately, and the number of sessions.
func (t *Table) Summary() (total Summary, groups map[string]Summary, sessions int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	total, groups = Summary{Stats: t.mu.retired.total}, make(map[string]Summary)
	for key, p := range t.mu.partitions {
		s, sum := p.summary(), groups[key.Group]
		total.add(s)
		sum.add(s)
		groups[key.Group] = sum
	}
	maps.DeleteFunc(t.mu.retired.groups, func(name string, g retiredGroup) bool {
		_, active := groups[name]
		return !active && time.Since(g.usedAt) > retiredKept
	})
	for name, g := range t.mu.retired.groups {
		sum := groups[name]
		sum.Stats.add(g.Stats)
		groups[name] = sum
	}
	return total, groups, len(t.mu.sessions)
}
