package partition

import (
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// unsavedStart is a log start offset that a follower has adopted only in memory. Making it durable
// takes several syncs, for which the producers of all partitions of its leader would wait. Until
// then the follower reports the old offset, so DeleteRecords does not complete early. A published
// value is never modified.
type unsavedStart struct{ old, adopted ids.Offset }

// MayDeferStart reports whether FetchedRecords.DeferStart may be set.
func (p *Partition) MayDeferStart() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	c := &p.mu.core
	return p.remote.Load() == nil && !p.Log().Full() && slices.Contains(c.state.ISR, c.node)
}

// adoptStartLocked raises the log start offset to the leader's. mu and following are held.
func (p *Partition) adoptStartLocked(start ids.Offset, deferred bool) error {
	old, _ := p.savedStart()
	p.unsaved.Store(&unsavedStart{old: old, adopted: start})
	if deferred {
		return p.Log().RaiseStartInMemory(start)
	}
	if err := p.Log().AdvanceStart(start); err != nil {
		return err // SaveStart tries again
	}
	p.unsaved.Store(nil)
	return nil
}

// savedStart returns the log start offset to report to the leader, and whether SaveStart is due.
func (p *Partition) savedStart() (start ids.Offset, due bool) {
	start = p.Log().StartOffset()
	if u := p.unsaved.Load(); u != nil {
		return min(start, u.old), true
	}
	return start, false
}

// SaveStart makes a deferred log start offset durable, and deletes the segments below it. Appends
// continue meanwhile.
func (p *Partition) SaveStart() error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	p.following.Lock()
	saving := p.unsaved.Load()
	start := p.Log().StartOffset()
	p.following.Unlock()
	if saving == nil || p.mu.closedErr != nil {
		return nil
	}
	start = min(start, saving.adopted) // a truncation may have lowered it
	if err := p.Log().AdvanceStart(start); err != nil {
		return fmt.Errorf("save the log start offset of %s: %w", p.TopicPartition(), err)
	}
	p.following.Lock()
	defer p.following.Unlock()
	if latest := p.unsaved.Load(); latest == saving {
		p.unsaved.Store(nil)
	} else if latest != nil {
		p.unsaved.Store(&unsavedStart{old: start, adopted: latest.adopted})
	}
	return nil
}
