package log

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// nameBytesMax is the longest file name that common file systems accept.
const nameBytesMax = 255

// Delete removes a log from the store. Its directory is renamed immediately, and removed after
// file.delete.delay.ms. Delete does not wait for readers or syncs. Deleting an unknown partition is
// not an error.
//
// The rename is not synced until the name is reused or the directory is removed. If a power loss
// undoes it, the next start finds a log whose topic id is no longer in the cluster metadata.
func (s *Store) Delete(tp ids.TopicPartition) error {
	_, err := s.deleteLog(tp)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.replaced, tp)
	return err
}

// RetryDeletions retries the deletions whose rename failed for lack of disk space. Like Delete, it
// must not run concurrently with Create for the same partitions.
func (s *Store) RetryDeletions() {
	s.mu.RLock()
	var again []ids.TopicPartition
	for tp, left := range s.mu.unopened {
		if left.deletePending {
			again = append(again, tp)
		}
	}
	s.mu.RUnlock()
	for _, tp := range again {
		if _, err := s.deleteLog(tp); err != nil {
			return // reported by the first attempt; the others would probably fail too
		}
	}
}

// Replace is like Delete, for a log that will be recreated with the same topic id. It also returns
// an error if the current log may be in an offline data directory, because there would be two
// copies once that directory is back.
func (s *Store) Replace(tp ids.TopicPartition) error {
	found, err := s.deleteLog(tp)
	s.mu.Lock()
	if found {
		s.mu.replaced[tp] = true // lets Replace be retried if creating the next log fails
	}
	found = s.mu.replaced[tp]
	s.mu.Unlock()
	if err == nil && !found && s.AnyOffline() {
		return fmt.Errorf("it may be in an offline data directory: %w", kerr.KafkaStorageError)
	}
	return err
}

// deleteLog implements Delete, and reports whether the log was in an online directory.
func (s *Store) deleteLog(tp ids.TopicPartition) (found bool, err error) {
	s.cancelMove(tp)
	s.mu.Lock()
	l := s.mu.logs[tp]
	left := s.mu.unopened[tp]
	if l == nil && left.dir == nil {
		left = s.mu.movedAway[tp]
		delete(s.mu.movedAway, tp)
	}
	delete(s.mu.logs, tp)
	delete(s.mu.unopened, tp)
	s.mu.Unlock()
	if l == nil {
		l = left.log
	}
	d := left.dir
	delayMs := s.cfg.Config(tp.Topic).FileDeleteDelayMs
	if l != nil {
		d = s.dirOf(l)
		delayMs = l.Config().FileDeleteDelayMs
		release := d.quiesceAsync(l)
		defer release()
	}
	if d == nil {
		return false, nil
	}
	if d.err() != nil {
		// The log becomes a stray once its directory is back online.
		return false, s.deleteMoveSources(tp)
	}
	name, err := d.renamePartitionDir(tp, deleteSuffix)
	if err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.mu.unopened[tp] = unopenedDir{dir: d, deletePending: true}
		return true, err
	}
	if name != "" {
		s.housekeeping.removeLater(d, name, tp, delayMs)
	}
	return true, nil
}

// deleteMoveSources deletes the source of any move of tp whose target failed before the move
// finished. It would otherwise be in the way of a new log.
func (s *Store) deleteMoveSources(tp ids.TopicPartition) error {
	for _, d := range s.dirs {
		if d.err() != nil {
			continue
		}
		to, err := readMoveTarget(d.env.fs, filepath.Join(d.path, tp.String()))
		if err == nil && !to.IsZero() {
			err = d.deleteMoveSource(tp)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// quiesce takes a log offline and waits for its operations in progress, so that its directory can
// be renamed. After it returns, the log no longer changes files by path, which matters because the
// paths may soon belong to another log. The caller must call release after the rename.
func (l *Log) quiesce() (release func()) {
	_ = l.fail(errLogGone) // only returns the log's error
	resume := l.pauseCleaning()
	l.syncing.Lock()
	l.checkpointing.Lock()
	l.dropFiles()
	return func() {
		l.checkpointing.Unlock()
		l.syncing.Unlock()
		resume()
	}
}

// quiesceAsync is like quiesce, but does not wait for a sync in progress, which could delay
// metadata for as long as it takes to write gigabytes. After the rename, that sync fails on the old
// paths and its errors are ignored. prepareName waits for it before the name is reused.
func (d *dataDir) quiesceAsync(l *Log) (release func()) {
	_ = l.fail(errLogGone) // only returns the log's error
	// If the log had already failed for another reason, the sync's errors would count as a disk
	// failure, so wait for it.
	if !l.isSyncing() || !l.gone() && d.err() == nil {
		return l.quiesce()
	}
	resume := l.pauseCleaning()
	l.dropFiles() // waits for an append in progress
	s := d.store
	key := staleLog{tp: l.tp, dir: d}
	f := &staleCleanup{dir: d, done: make(chan struct{})}
	s.mu.Lock()
	s.mu.draining[key] = f
	s.mu.Unlock()
	s.background.Go(func() {
		l.quiesce()()
		s.mu.Lock()
		delete(s.mu.draining, key)
		s.mu.Unlock()
		close(f.done)
	})
	return resume
}

// isSyncing reports whether a sync, a checkpoint or a truncation of the log is in progress.
func (l *Log) isSyncing() bool {
	if !l.syncing.TryLock() {
		return true
	}
	defer l.syncing.Unlock()
	if !l.checkpointing.TryLock() {
		return true
	}
	l.checkpointing.Unlock()
	return false
}

// renamePartitionDir gives a partition's directory a unique name with the given suffix, marks the
// log as stale, and returns the new name. It returns "" if the log has no directory.
func (d *dataDir) renamePartitionDir(tp ids.TopicPartition, suffix string) (name string, err error) {
	path := filepath.Join(d.path, tp.String())
	if isForeignDir(d.env.fs, path) && !d.isCheckpointed(tp) {
		return "", nil
	}
	name = suffixedDirName(tp, suffix)
	err = d.env.fs.Rename(path, filepath.Join(d.path, name))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", d.handleWriteError(fmt.Errorf("renaming the directory of %s: %w", tp, err))
	}
	d.markStale(tp)
	return name, nil
}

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

// suffixedDirName returns TOPIC-PARTITION.UNIQUE followed by suffix. Like Kafka, it truncates the
// topic if the name would be too long.
func suffixedDirName(tp ids.TopicPartition, suffix string) string {
	var unique [16]byte
	rand.Read(unique[:]) // never returns an error
	tail := fmt.Sprintf("-%d.%s%s", tp.Partition, hex.EncodeToString(unique[:]), suffix)
	return tp.Topic[:min(len(tp.Topic), nameBytesMax-len(tail))] + tail
}

func (s *Store) remove(tp ids.TopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.logs, tp)
}
