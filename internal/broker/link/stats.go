package link

import (
	"maps"
	"time"

	"github.com/moldau/moldau/internal/broker/link/copier"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// currentLagMax is the lag up to which a copy counts as current.
const currentLagMax = time.Minute

// Stats is what one broker knows of a link.
type Stats struct {
	Name        string
	CopiedBytes int64 // by this broker, since the link's definition last changed
	Copies      []CopyStats
	// Coordinated is nil unless this broker is the coordinator.
	Coordinated *CoordinatorStats
}

// CopyStats adds up the partitions of a read-only topic that this broker leads. The coordinator adds those
// without a leader.
type CopyStats struct {
	Topic string
	// Unlike that of a status, LagRecords is unknown while a partition is failing or halted.
	linkapi.Lag
	// Failing counts the partitions that should be copied and cannot, and Halted those that should not.
	Failing, Halted int
}

// CoordinatorStats is what the coordinator knows without asking other brokers.
type CoordinatorStats struct {
	Paused bool
	// Topics has every state. A topic is Failing only if its partitions or configs do not follow.
	Topics  map[linkapi.TopicState]int
	Skipped int // without loops
	// Reachable is nil while the link is paused or has ended, and until the first survey.
	Reachable *bool
	// Following is by "groups", "acls" and "schemas". It is empty unless the link is active.
	Following map[string]*linkapi.Following
	// Strays is by the name of a writable topic. It lacks those whose source has not been read.
	Strays map[string]int64
}

// Stats returns the state of every link. It does no I/O, and takes no lock that is held during any.
func (s *Service) Stats() (all []Stats) {
	img := s.cfg.Image()
	runners := s.runners()
	for l := range img.Links() {
		r := runners[l.Name] // nil if the link is new, or cannot run
		stats := Stats{Name: l.Name}
		if r != nil {
			stats.CopiedBytes = r.copier.Bytes()
		}
		if img.CoordinatingBroker() == s.cfg.Node {
			stats.Coordinated = coordinatorStats(img, l, r)
		}
		for t := range img.LinkedTopics(l.Name) {
			if c, accounts := s.copyStats(l, r, t, stats.Coordinated != nil); accounts {
				stats.Copies = append(stats.Copies, c)
			}
		}
		all = append(all, stats)
	}
	return all
}

// copyStats reports whether this broker accounts for any partition of t. r may be nil.
func (s *Service) copyStats(l *metadata.Link, r *runner, t *metadata.Topic, coordinates bool) (c CopyStats, accounts bool) {
	if !t.Link.ReadOnly() {
		return c, false
	}
	c.Topic = t.Name
	for i, state := range t.Partitions {
		if state.Leader != s.cfg.Node && (state.Leader != ids.NoNode || !coordinates) {
			continue
		}
		accounts = true
		lag, failing := unknownLag, true
		if replica, err := s.cfg.Partition(t.ID, int32(i)); err == nil && r != nil && state.Leader == s.cfg.Node {
			p := progress{Source: r.copier.Observe(copier.Key{Topic: t.ID, Partition: int32(i)}), Committed: replica.Log().HighWatermark()}
			lag, failing = p.status().Lag, p.Source.Problem != ""
		}
		switch {
		case l.Paused || !t.Link.State.Copies():
			c.Halted++
			lag.LagRecords = -1
		case failing:
			c.Failing++
			lag.LagRecords = -1
		}
		c.Add(lag)
	}
	return c, accounts
}

// coordinatorStats takes a nil runner for one that cannot reach its source.
func coordinatorStats(img *metadata.Image, l *metadata.Link, r *runner) *CoordinatorStats {
	c := &CoordinatorStats{Paused: l.Paused && !l.Ended, Topics: make(map[linkapi.TopicState]int), Strays: make(map[string]int64)}
	surveyed := survey{problem: "the link does not run"}
	var strays map[ids.TopicID]int64
	if r != nil {
		r.mu.Lock()
		surveyed, strays = r.mu.surveyed, r.mu.strays // both are replaced, never changed
		r.mu.Unlock()
	}
	for _, state := range topicStates {
		c.Topics[state] = 0
	}
	c.Topics[linkapi.Failing] = 0
	for t := range img.LinkedTopics(l.Name) {
		state := storedState(t, c.Paused)
		if state == linkapi.Copying && surveyed.problems[t.Name] != "" {
			state = linkapi.Failing
		}
		c.Topics[state]++
		if offsets, read := strays[t.ID]; read && !t.Link.ReadOnly() {
			c.Strays[t.Name] = offsets
		}
	}
	for _, t := range surveyed.skipped {
		if !t.Loop && !l.Ended {
			c.Skipped++
		}
	}
	if l.Paused || l.Ended {
		return c
	}
	if surveyed.problem != "" || surveyed.problems != nil { // a survey sets one of them
		c.Reachable = new(surveyed.problem == "")
	}
	if r != nil {
		c.Following = r.followingByKind()
	}
	return c
}

func (r *runner) followingByKind() map[string]*linkapi.Following {
	var s linkapi.Status
	for _, f := range r.followers {
		*f.field(&s) = f.status()
	}
	all := map[string]*linkapi.Following{"groups": s.Groups, "acls": s.ACLs, "schemas": s.Schemas}
	maps.DeleteFunc(all, func(_ string, f *linkapi.Following) bool { return f == nil })
	return all
}

// Current reports whether this broker's copy of a partition had all that its source had within the last minute.
// Like Stats, it does not wait for I/O.
func (s *Service) Current(t *metadata.Topic, partition int32) bool {
	r := s.runners()[t.Link.Link]
	if r == nil || r.state() != linkapi.LinkActive || !t.Link.State.Copies() {
		return false
	}
	seen := r.copier.Observe(copier.Key{Topic: t.ID, Partition: partition})
	return seen.Verified && seen.LagMs <= currentLagMax.Milliseconds()
}
