package log

import "github.com/moldau/moldau/internal/kafka/ids"

// Changes counts what has altered a log's batches since it was opened. A reader that needs several
// reads to agree compares it before and after them.
type Changes struct {
	Truncations uint64
	// Cleanings counts the segments that the cleaner has swapped in, and Purges those of them from which
	// it has removed a tombstone or marker.
	Cleanings, Purges uint64
	// MapEnd is the end of the records in favor of which those cleanings have removed others.
	MapEnd ids.Offset
}

// Changes returns the current counts. It does not wait for I/O.
func (l *Log) Changes() Changes {
	l.purge.mu.Lock()
	defer l.purge.mu.Unlock()
	c := l.purge.changes
	c.Truncations = l.truncations.Load()
	return c
}

// noteCleaningLocked counts a segment that is being swapped in. The caller holds mu.
func (p *purgeState) noteCleaningLocked(mapEnd ids.Offset, purged bool) {
	p.changes.Cleanings++
	p.changes.MapEnd = max(p.changes.MapEnd, mapEnd)
	if purged {
		p.changes.Purges++
	}
}

// lowerMapEnd precedes a truncation to o.
func (p *purgeState) lowerMapEnd(o ids.Offset) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.changes.MapEnd = min(p.changes.MapEnd, o)
}
