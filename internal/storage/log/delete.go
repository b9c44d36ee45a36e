package log

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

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
	s.CancelMove(tp)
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
	_ = l.fail(errLogClosed) // only returns the log's error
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
	_ = l.fail(errLogClosed) // only returns the log's error
	// If the log had already failed for another reason, the sync's errors would count as a disk
	// failure, so wait for it.
	if !l.isSyncing() || !l.isClosed() && d.err() == nil {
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

// suffixedDirName returns TOPIC-PARTITION.UNIQUE followed by suffix. Like Kafka, it truncates the
// topic if the name would be too long.
func suffixedDirName(tp ids.TopicPartition, suffix string) string {
	var unique [16]byte
	rand.Read(unique[:]) // never returns an error
	tail := fmt.Sprintf("-%d.%s%s", tp.Partition, hex.EncodeToString(unique[:]), suffix)
	return tp.Topic[:min(len(tp.Topic), nameBytesMax-len(tail))] + tail
}

// Forget removes a log from the store but leaves its directory in place. It is meant for logs that
// the cluster metadata does not know. The returned function syncs and closes the log's files, so it
// may block. If a log with the same name is created later, Create waits for that too, and first
// renames the directory to NAME.UUID-stray.
func (s *Store) Forget(tp ids.TopicPartition) (closeFiles func() error, err error) {
	l := s.Log(tp)
	if l == nil {
		return nil, fmt.Errorf("forgetting %s: %w", tp, ErrUnknownPartition)
	}
	offsets := l.checkpointedOffsets()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.logs, tp)
	s.mu.unopened[tp] = unopenedDir{dir: s.dirOf(l), log: l, offsets: offsets}
	return func() error {
		// errLogClosed means that another log has taken the name.
		if err := l.closeClean(); err != nil && !errors.Is(err, errLogClosed) {
			return fmt.Errorf("forgetting %s: %w", tp, err)
		}
		return nil
	}, nil
}

// checkpointedOffsets returns what the checkpoints would record for the log now.
func (l *Log) checkpointedOffsets() openOptions {
	return openOptions{
		recoveryPoint: l.lastRecoveryPoint(),
		logStart:      l.storedStart(),
		highWatermark: l.HighWatermark(),
		cleaned:       l.CleanedOffset(),
	}
}
