package runtime

import "time"

// Stats counts the partitions of the internal topic that this broker leads.
type Stats struct {
	Active, Loading int
	Failed          int           // failed until the next leader election
	LongestLoad     time.Duration // among the active ones
}

// Inspect calls look with each active shard, between two of its events. That blocks the shard's
// clients, so look should only copy what it needs. It may see state that is not committed yet.
func (r *Runtime) Inspect(look func(Shard)) Stats {
	var stats Stats
	for _, s := range r.sortedShards() {
		s.inspect(look, &stats)
	}
	return stats
}

func (s *activeShard) inspect(look func(Shard), stats *Stats) {
	s.enterAtOnce()
	defer s.leave()
	switch s.mu.state {
	case active:
		stats.Active++
		stats.LongestLoad = max(stats.LongestLoad, time.Duration(s.loadTime.Load()))
		look(s.mu.shard)
	case loading:
		stats.Loading++
	case discarded:
		stats.Failed++
	}
}
