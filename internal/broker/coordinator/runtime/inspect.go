package runtime

import "time"

// Stats counts the partitions of the internal topic that this broker leads.
type Stats struct {
	Active, Loading int
	Failed          int           // could not be loaded, and stay so until the next election
	LongestLoad     time.Duration // among the active ones
}

// Inspect calls look with each active shard, between two of its events. The shard's clients wait
// meanwhile, so look should only copy what it needs. It may see state that is not committed yet.
func (r *Runtime) Inspect(look func(Shard)) Stats {
	var stats Stats
	for _, l := range r.ordered() {
		l.inspect(look, &stats)
	}
	return stats
}

func (l *life) inspect(look func(Shard), stats *Stats) {
	l.enter()
	defer l.leave()
	switch l.mu.state {
	case active:
		stats.Active++
		stats.LongestLoad = max(stats.LongestLoad, time.Duration(l.loadTime.Load()))
		look(l.mu.shard)
	case loading:
		stats.Loading++
	case discarded:
		stats.Failed++
	}
}
