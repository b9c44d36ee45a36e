package txn

import "time"

// Stats describes the transactions of some shards for monitoring.
type Stats struct {
	IDs      int
	Ongoing  int
	Prepared int           // decided, with markers still to be written
	Oldest   time.Duration // since the start of the oldest that is ongoing or prepared
}

// AddTo adds the shard's transactions to stats.
func (s *Shard) AddTo(stats *Stats, now time.Time) {
	stats.IDs += len(s.entries)
	for _, e := range s.entries {
		switch {
		case e.state.status == ongoing:
			stats.Ongoing++
		case e.state.prepared():
			stats.Prepared++
		default:
			continue
		}
		if e.state.startMs != noTimestamp {
			stats.Oldest = max(stats.Oldest, now.Sub(time.UnixMilli(e.state.startMs)))
		}
	}
}
