package replica

import (
	"time"

	"github.com/moldau/moldau/internal/broker/partition"
)

// saveStartLocked saves a partition's log start offset in the background, unless that is under way
// or too many others are. Every request calls it again until the offset is saved. The caller is one
// of the owner's workers.
func (l *leaderFetcher) saveStartLocked(p *partition.Partition) {
	if l.mu.saving[p] || len(l.mu.saving) == startRaisesMax {
		return
	}
	l.mu.saving[p] = true
	l.owner.workers.Go(func() {
		l.saveStart(p)
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.mu.saving, p)
	})
}

func (l *leaderFetcher) saveStart(p *partition.Partition) {
	err := p.SaveStart()
	if err == nil {
		return
	}
	f := l.owner
	f.cfg.Logger.Warn("cannot delete the records that the leader has deleted; retrying", "cause", err)
	select {
	case <-time.After(f.cfg.Backoff):
	case <-f.ctx.Done():
	}
}
