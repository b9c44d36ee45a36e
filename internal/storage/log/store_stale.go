package log

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// staleLog identifies a log that has been removed from a data directory; see Store.mu.stale.
type staleLog struct {
	tp  ids.TopicPartition
	dir *dataDir
}

// markStale records that the directory held a log with this name, whose removal is not durable yet.
func (d *dataDir) markStale(tp ids.TopicPartition) {
	s := d.store
	s.mu.Lock()
	defer s.mu.Unlock()
	s.markStaleLocked(tp, d)
}

func (s *Store) markStaleLocked(tp ids.TopicPartition, d *dataDir) {
	s.mu.staleSeq++
	s.mu.stale[staleLog{tp: tp, dir: d}] = s.mu.staleSeq
}

func (s *Store) isStale(key staleLog) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	_, stale := s.mu.stale[key]
	return stale || s.mu.draining[key] != nil
}

// cleanupWaitBudget limits the total time that consecutive calls of Create wait for stale cleanups.
// A cleanup may take many syncs, metadata is not applied meanwhile, and the other controllers
// consider a node unreachable after three seconds (ADR 0023).
const cleanupWaitBudget = time.Second

var errCleanupPending = errors.New("still removing a previous log of this name")

// staleCleanup is background work that must finish before a partition's name is reused: either a
// run of cleanUpStale, which all waiters share, or the last sync of a deleted log.
type staleCleanup struct {
	dir  *dataDir
	done chan struct{}
	err  error // set before done is closed
}

// wait blocks until the cleanup has finished.
func (f *staleCleanup) wait() error {
	<-f.done
	return f.err
}

// waitWithinBudget is like wait, but returns errCleanupPending once cleanupWaitBudget is used up.
// The cleanup continues, so a later attempt can succeed.
func (f *staleCleanup) waitWithinBudget() error {
	s := f.dir.store
	began := time.Now()
	s.mu.RLock()
	late := time.NewTimer(cleanupWaitBudget - max(0, s.mu.waitBudgetFullAt.Sub(began)))
	s.mu.RUnlock()
	defer late.Stop()
	defer s.chargeWait(began)
	select {
	case <-f.done:
		return f.err
	case <-late.C:
		return fmt.Errorf("%s is %w", f.dir.path, errCleanupPending)
	}
}

// chargeWait charges the time since began to cleanupWaitBudget. The budget refills after an equally
// long time without waiting. The charge is capped at the whole budget, because a longer wait means
// that the process was suspended, not that the disk was slow.
func (s *Store) chargeWait(began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if s.mu.waitBudgetFullAt.Before(began) {
		s.mu.waitBudgetFullAt = began
	}
	s.mu.waitBudgetFullAt = s.mu.waitBudgetFullAt.Add(2 * now.Sub(began))
	if latest := now.Add(cleanupWaitBudget); s.mu.waitBudgetFullAt.After(latest) {
		s.mu.waitBudgetFullAt = latest
	}
}

// startStaleCleanup returns what a new log for tp must wait for next: the last sync of its
// predecessor, the cleanup in progress, or a new cleanup. It returns nil instead of starting one if
// the store is closed.
func (d *dataDir) startStaleCleanup(tp ids.TopicPartition) *staleCleanup {
	s := d.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.mu.draining[staleLog{tp: tp, dir: d}]; f != nil {
		return f
	}
	if d.staleCleanup != nil || s.mu.closed {
		return d.staleCleanup
	}
	f := &staleCleanup{dir: d, done: make(chan struct{})}
	d.staleCleanup = f
	s.staleCleanups.Go(func() {
		f.err = d.cleanUpStale()
		s.mu.Lock()
		d.staleCleanup = nil
		s.mu.Unlock()
		close(f.done)
	})
	return f
}

// cleanUpStale makes the removal of all stale logs in the directory durable: it rewrites the
// checkpoints without them and syncs the renames. It handles them together because a deleted topic
// may have thousands of partitions.
func (d *dataDir) cleanUpStale() error {
	if d.err() != nil {
		return nil // the directory is not read again before the next start
	}
	s := d.store
	s.mu.RLock()
	last := s.mu.staleSeq
	s.mu.RUnlock()
	if err := d.writeCheckpoints(); err != nil {
		return err
	}
	if err := d.env.fs.SyncDir(d.path); err != nil {
		return d.handleWriteError(fmt.Errorf("syncing data directory %s: %w", d.path, err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.mu.stale, func(l staleLog, seq uint64) bool { return l.dir == d && seq <= last })
	return nil
}
