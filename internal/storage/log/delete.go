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

// nameBytesMax is the longest name that the usual file systems take.
const nameBytesMax = 255

// Delete takes a log away at once: its directory is renamed, and removed after
// file.delete.delay.ms. It waits for no reader and no sync. A partition that is not there is no error.
//
// The rename is not synced before somebody makes a log of the same name, or the directory is
// removed: one that a power cut brings back is found at the next start with a topic id that no
// metadata knows any more.
func (s *Store) Delete(tp ids.TopicPartition) error {
	_, err := s.deleteLog(tp)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.replaced, tp)
	return err
}

// RetryDeletions deletes again what Delete found no room for. Like Delete it may not run beside Create of the same partitions.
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
			return // told at the first try, and likely to be the same for the others
		}
	}
}

// Replace is Delete where another log of the same topic is to be made. Its error says too that the present one may be in a data directory that is
// offline: when that comes back there would be two.
func (s *Store) Replace(tp ids.TopicPartition) error {
	found, err := s.deleteLog(tp)
	s.mu.Lock()
	if found {
		s.mu.replaced[tp] = true // should the next one not be made at once
	}
	found = s.mu.replaced[tp]
	s.mu.Unlock()
	if err == nil && !found && s.AnyOffline() {
		return fmt.Errorf("it may be in a data directory that is offline: %w", kerr.KafkaStorageError)
	}
	return err
}

// takeAway is Delete. It tells whether there was a log in a directory that is online.
func (s *Store) deleteLog(tp ids.TopicPartition) (found bool, err error) {
	s.cancelMove(tp)
	s.mu.Lock()
	l, left := s.mu.logs[tp], s.mu.unopened[tp]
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
	d, delayMs := left.dir, s.cfg.Config(tp.Topic).FileDeleteDelayMs
	if l != nil {
		d, delayMs = s.dirOf(l), l.Config().FileDeleteDelayMs
		defer d.quiesceAsync(l)()
	}
	if d == nil {
		return false, nil
	}
	if d.err() != nil {
		return false, s.deleteMoveSources(tp) // on a disk that is offline it is a stray when that comes back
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

// deleteFormer takes away what a move has left behind whose target has failed before its end: a log that is made anew would be in its place.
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

// leave ends a log whose directory is about to be renamed. Nothing changes a file of it by
// name, which may soon be that of another log's file, once it has returned: what had begun has
// ended, what begins finds the log offline. The function it returns is to be called after the rename.
func (l *Log) quiesce() (left func()) {
	_ = l.fail(errLogGone) // returns what it was given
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

// leaveSoon is leave for who follows the metadata, and waits for no sync: gigabytes may be on their way to the disk. What that does by name after the rename
// fails and counts for nothing, and who wants the name waits for its end: see makeWay.
func (d *dataDir) quiesceAsync(l *Log) (left func()) {
	_ = l.fail(errLogGone) // returns what it was given
	// Of a log that has failed before, what the sync does not find would count as a failure of the disk.
	if !l.isSyncing() || !l.gone() && d.err() == nil {
		return l.quiesce()
	}
	resume := l.pauseCleaning()
	l.dropFiles() // after an append that has begun
	s, former, f := d.store, staleLog{l.tp, d}, &staleCleanup{dir: d, done: make(chan struct{})}
	s.mu.Lock()
	s.mu.draining[former] = f
	s.mu.Unlock()
	s.background.Go(func() {
		l.quiesce()()
		s.mu.Lock()
		delete(s.mu.draining, former)
		s.mu.Unlock()
		close(f.done)
	})
	return resume
}

// isSyncing tells whether a sync or a checkpoint of the log is under way, or a truncation.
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

// setAside renames a partition's directory and returns its new name, "" where it was never made.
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

// formerLog is a log that has left a directory.
type staleLog struct {
	tp  ids.TopicPartition
	dir *dataDir
}

// noteStale remembers that a log of the name was in the directory.
func (d *dataDir) markStale(tp ids.TopicPartition) {
	s := d.store
	s.mu.Lock()
	defer s.mu.Unlock()
	s.markStaleLocked(tp, d)
}

func (s *Store) markStaleLocked(tp ids.TopicPartition, d *dataDir) {
	s.mu.staleSeq++
	s.mu.stale[staleLog{tp, d}] = s.mu.staleSeq
}

func (s *Store) isStale(former staleLog) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	_, stale := s.mu.stale[former]
	return stale || s.mu.draining[former] != nil
}

// makeWayMax is how long creations that follow each other wait until former logs are forgotten, all together. That may take many syncs, and who follows
// the metadata is missed by the other controllers after three seconds (ADR 0023).
const cleanupWaitBudget = time.Second

var errCleanupPending = errors.New("still removing a previous log of this name")

// forgetting is a run of forgetFormer, for all who need the names meanwhile, or what comes before it: the last sync of a deleted log.
type staleCleanup struct {
	dir  *dataDir
	done chan struct{}
	err  error // set before done is closed
}

// await returns when the run has ended.
func (f *staleCleanup) wait() error {
	<-f.done
	return f.err
}

// awaitBriefly returns an error where the run takes longer than is left of makeWayMax; a later call finds it done.
func (f *staleCleanup) waitWithinBudget() error {
	s, began := f.dir.store, time.Now()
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

// noteWait notes that a creation has waited: the time is made up for after as long without a wait. No more than makeWayMax is: a process
// that was stopped meanwhile has not waited for a disk.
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

// beginForgetting returns what a new log of the name waits for next: the last sync of the former one, the run that is under way, or a new run; nil where the store
// is closed.
func (d *dataDir) startStaleCleanup(tp ids.TopicPartition) *staleCleanup {
	s := d.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.mu.draining[staleLog{tp, d}]; f != nil {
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

// forgetFormer makes durable that the logs which have left the directory so far have left it, and takes
// their lines out of its checkpoints: all at once, for a topic may have thousands of partitions.
func (d *dataDir) cleanUpStale() error {
	if d.err() != nil {
		return nil // nothing of it is read before the next start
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
	maps.DeleteFunc(s.mu.stale, func(l staleLog, noted uint64) bool { return l.dir == d && noted <= last })
	return nil
}

// asideName returns TOPIC-PARTITION.UNIQUE and the suffix; a topic that would make it too long is cut, as Kafka does.
func suffixedDirName(tp ids.TopicPartition, suffix string) string {
	var unique [16]byte
	rand.Read(unique[:]) // never fails: crypto/rand ends the process instead
	tail := fmt.Sprintf("-%d.%s%s", tp.Partition, hex.EncodeToString(unique[:]), suffix)
	return tp.Topic[:min(len(tp.Topic), nameBytesMax-len(tail))] + tail
}

func (s *Store) remove(tp ids.TopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.logs, tp)
}
