package log

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Create returns the log of a partition, and creates it if necessary. An existing log must have the
// given topic id, or none, in which case it is assigned this one.
//
// A new log is placed by leastLoadedDirLocked. Its directory is created by the first append, so
// Create does no I/O unless another log recently had the same name. In that case it waits up to
// cleanupWaitBudget for the cleanup of that log.
func (s *Store) Create(tp ids.TopicPartition, id ids.TopicID, cfg Config) (*Log, error) {
	l, err := s.existingLog(tp, id)
	if l != nil || err != nil {
		return l, err
	}
	if l, err := s.openDuplicate(tp, id, cfg); l != nil || err != nil {
		return l, err
	}
	if l, err := s.openMovedAway(tp, id, cfg); l != nil || err != nil {
		return l, err
	}
	if err := s.prepareName(tp, id, (*staleCleanup).waitWithinBudget); err != nil {
		return nil, fmt.Errorf("creating log %s: %w: %w", tp, kerr.KafkaStorageError, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return nil, errLogClosed
	}
	if l := s.mu.logs[tp]; l != nil {
		return l, nil // created concurrently
	}
	d := s.leastLoadedDirLocked(tp)
	if d == nil {
		return nil, fmt.Errorf("creating log %s: every data directory is offline: %w", tp, kerr.KafkaStorageError)
	}
	l = newLog(d.env, d.path, tp, id, cfg)
	s.mu.logs[tp] = l
	delete(s.mu.replaced, tp)
	d.failIfOffline(l)
	return l, nil
}

// existingLog returns the open log of tp, or nil if there is none. It returns an error if the log
// has a different topic id, and assigns id to a log that has none.
func (s *Store) existingLog(tp ids.TopicPartition, id ids.TopicID) (*Log, error) {
	l := s.Log(tp)
	if l == nil || l.TopicID() == id {
		return l, nil
	}
	if !l.TopicID().IsZero() {
		return nil, fmt.Errorf("creating log %s of topic id %s: %s holds a log of topic id %s; delete that first",
			tp, id, l.Dir(), l.TopicID())
	}
	if err := l.setTopicID(id); err != nil {
		return nil, err
	}
	return l, nil
}

// openDuplicate opens the duplicate directory of a partition if it has the given topic id. It
// returns nil if there is no such directory.
func (s *Store) openDuplicate(tp ids.TopicPartition, id ids.TopicID, cfg Config) (*Log, error) {
	s.mu.Lock()
	twin, ok := s.mu.duplicates[tp]
	if !ok || twin.id != id || s.mu.closed {
		s.mu.Unlock()
		return nil, nil
	}
	delete(s.mu.duplicates, tp)
	if s.mu.unopened[tp].deletePending {
		// RetryDeletions would delete the wrong log. The next start finds the deleted one again.
		delete(s.mu.unopened, tp)
	}
	s.mu.Unlock()
	twin.dir.openPartition(tp, twin.offsets)
	l := s.Log(tp)
	if l == nil {
		return nil, fmt.Errorf("opening log %s: %w", tp, errors.Join(s.Damaged()[tp], twin.dir.err()))
	}
	l.SetConfig(cfg)
	return l, nil
}

// prepareName frees a partition's name for a log with the given topic id. When it returns nil, no
// crash can bring back the directory or the checkpoint entries of an earlier log with that name. It
// calls wait for each cleanup that has to finish first.
func (s *Store) prepareName(tp ids.TopicPartition, id ids.TopicID, wait func(*staleCleanup) error) error {
	s.dropMissing()
	if err := s.clearName(tp, id); err != nil {
		return err
	}
	for _, d := range s.dirs {
		if err := d.checkNameFree(tp); err != nil {
			return err
		}
		for d.err() == nil && s.isStale(staleLog{tp: tp, dir: d}) {
			f := d.startStaleCleanup(tp)
			if f == nil {
				return errLogClosed
			}
			if err := wait(f); err != nil {
				return err
			}
		}
	}
	return nil
}

// clearName renames the unopened directories that still have the partition's name. A damaged log of
// the same topic is kept, so that an operator can restore it, and its error is returned.
func (s *Store) clearName(tp ids.TopicPartition, id ids.TopicID) error {
	s.mu.RLock()
	left := s.mu.unopened[tp]
	s.mu.RUnlock()
	if left.isDamagedLogOf(id) {
		return left.err
	}
	if left.deletePending {
		if err := s.Delete(tp); err != nil {
			return err
		}
	}
	for _, dirs := range []map[ids.TopicPartition]unopenedDir{s.mu.unopened, s.mu.duplicates, s.mu.movedAway} {
		if err := s.setStrayAside(tp, dirs); err != nil {
			return err
		}
	}
	return nil
}

// setStrayAside sets aside the directory that table, one of the maps in s.mu, has for a partition.
func (s *Store) setStrayAside(tp ids.TopicPartition, table map[ids.TopicPartition]unopenedDir) error {
	s.mu.RLock()
	stray, ok := table[tp]
	s.mu.RUnlock()
	if !ok {
		return nil
	}
	if stray.log != nil {
		defer stray.log.quiesce()()
	}
	// If the data directory is offline, the next start finds the stray and its topic id.
	aside := stray.dir.err() == nil
	if aside {
		if err := stray.dir.setAside(tp); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(table, tp)
	if aside {
		// Mark it again: checkpoints written since the rename still took its entry from table.
		s.markStaleLocked(tp, stray.dir)
	}
	return nil
}

// leastLoadedDirLocked returns the online directory with the fewest logs, preferring directories
// that are not cordoned, then those that are not full, and then those that have space to spare.
// Ties go to the first in log.dirs. It returns nil if all are offline.
func (s *Store) leastLoadedDirLocked(tp ids.TopicPartition) *dataDir {
	counts := make(map[string]int, len(s.dirs))
	if len(s.cfg.Dirs) > 1 {
		for _, l := range s.mu.logs {
			counts[l.root]++
		}
	}
	var best *dataDir
	bestRank := 0
	for _, d := range s.dirs[:len(s.cfg.Dirs)] {
		if d.err() != nil {
			continue
		}
		rank := s.placementRank(d, tp)
		if best == nil || rank < bestRank || rank == bestRank && counts[d.path] < counts[best.path] {
			best, bestRank = d, rank
		}
	}
	return best
}

// placementRank is lower for a directory that is fitter for a new log.
func (s *Store) placementRank(d *dataDir, tp ids.TopicPartition) int {
	switch {
	case s.cfg.Cordoned != nil && s.cfg.Cordoned(d.path):
		return 3
	case d.env.full.Load():
		return 2
	case s.cfg.Avoid != nil && s.cfg.Avoid(d.path, tp):
		return 1
	}
	return 0
}

// setTopicID assigns a topic id to a log that was found without one. It must be called before the
// log is used.
func (l *Log) setTopicID(id ids.TopicID) error {
	if err := writePartitionMetadata(l.env.fs, l.dir, id); err != nil {
		return l.ioError("writing the topic id", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.id = id
	return nil
}
