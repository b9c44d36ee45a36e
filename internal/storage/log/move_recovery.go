package log

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
)

// resolveMovedAway handles the logs that have a moveTargetFile, once all other logs are open. If
// the target directory has the partition, the move was committed and the source is deleted. If the
// target is online without the partition, the source is reopened. If the target is unavailable, the
// source stays in movedAway.
func (s *Store) resolveMovedAway() {
	s.mu.RLock()
	former := maps.Clone(s.mu.movedAway)
	s.mu.RUnlock()
	for tp, f := range former {
		to := s.onlineDirByID(f.movedTo)
		switch {
		case to == nil:
		case to.has(tp.String()):
			s.unregisterMovedAway(tp)
			if err := f.dir.deleteMoveSource(tp); err != nil {
				f.dir.failAtOpen(err)
			}
		default:
			s.reopenMoveSource(tp, f)
		}
	}
	for _, d := range s.dirs {
		for _, name := range d.names {
			if d.err() != nil || !strings.HasSuffix(name, deleteSuffix) {
				continue
			}
			if err := d.registerIfMovedAway(name); fileio.IsContentLost(err) {
				s.cfg.Logger.Warn("cannot read the move destination of a log that is pending deletion", "dir", d.path, "name", name, "cause", err)
			} else if err != nil {
				d.failAtOpen(err)
			}
		}
	}
}

// registerIfMovedAway adds a directory that is pending deletion to movedAway, if it is the source
// of a move whose target is unavailable and no other directory has the partition.
func (d *dataDir) registerIfMovedAway(name string) error {
	s := d.store
	tp, _ := parseSuffixedDir(name)
	s.mu.RLock()
	_, registered := s.mu.movedAway[tp]
	s.mu.RUnlock()
	if registered || slices.ContainsFunc(s.dirs, func(o *dataDir) bool { return o.err() == nil && o.has(tp.String()) }) {
		return nil
	}
	to, err := readMoveTarget(d.env.fs, filepath.Join(d.path, name))
	if err != nil || to.IsZero() || s.onlineDirByID(to) != nil {
		return err
	}
	id, _, err := readPartitionMetadata(d.env.fs, filepath.Join(d.path, name))
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.mu.movedAway[tp] = unopenedDir{dir: d, id: id, movedTo: to, renamedTo: name}
	}
	return err
}

// mustKeep reports whether a directory that is due for removal may be the only record of where its
// partition has moved.
func (s *Store) mustKeep(r *removal) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	l := s.mu.logs[r.tp]
	return l != nil && l.DirAssignmentPending() || s.mu.movedAway[r.tp].renamedTo == r.name
}

func (s *Store) unregisterMovedAway(tp ids.TopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.movedAway, tp)
}

// MovedTo returns the data directory that a partition's log has moved to, if that directory is
// unavailable. Create fails for such a partition while any data directory is offline. If none is,
// the target is gone for good, and Create falls back to the source of the move.
func (s *Store) MovedTo(tp ids.TopicPartition, id ids.TopicID) (to ids.DirectoryID, away bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	f, ok := s.mu.movedAway[tp]
	return f.movedTo, ok && f.id == id
}

// openMovedAway opens the source of a move whose target directory is gone for good. It returns nil
// if the partition has no such source.
func (s *Store) openMovedAway(tp ids.TopicPartition, id ids.TopicID, cfg Config) (*Log, error) {
	s.mu.RLock()
	f, ok := s.mu.movedAway[tp]
	s.mu.RUnlock()
	if !ok || f.id != id {
		return nil, nil
	}
	if s.AnyOffline() {
		return nil, fmt.Errorf("log %s has moved to data directory %s, which is offline: %w", tp, f.movedTo, kerr.KafkaStorageError)
	}
	s.cfg.Logger.Error("partition was moved to a data directory that is gone; using the old copy, so records written since the move are lost",
		"partition", tp.String(), "dir", f.dir.path, "gone", f.movedTo.String())
	if err := s.restoreName(tp, f); err != nil {
		return nil, err
	}
	if err := newLog(f.dir.env, f.dir.path, tp, id, cfg).removeMarker(assignmentPendingFile); err != nil {
		return nil, err
	}
	s.reopenMoveSource(tp, f)
	l, err := s.existingLog(tp, id)
	if l == nil {
		return nil, fmt.Errorf("opening log %s: %w", tp, errors.Join(err, s.Damaged()[tp], f.dir.err()))
	}
	l.SetConfig(cfg)
	return l, err
}

// restoreName durably gives the partition's name back to a move's source that was pending deletion.
func (s *Store) restoreName(tp ids.TopicPartition, f unopenedDir) error {
	d := f.dir
	if f.renamedTo != "" {
		if err := d.env.fs.Rename(filepath.Join(d.path, f.renamedTo), filepath.Join(d.path, tp.String())); err != nil {
			return d.handleWriteError(fmt.Errorf("renaming %s: %w", f.renamedTo, err))
		}
		f.renamedTo = ""
		s.mu.Lock()
		s.mu.movedAway[tp] = f
		s.mu.Unlock()
	}
	if err := d.env.fs.SyncDir(d.path); err != nil {
		return d.handleWriteError(fmt.Errorf("syncing data directory %s: %w", d.path, err))
	}
	return nil
}

// reopenMoveSource makes the source of a move the partition's log again.
func (s *Store) reopenMoveSource(tp ids.TopicPartition, f unopenedDir) {
	if err := newLog(f.dir.env, f.dir.path, tp, f.id, s.cfg.Config(tp.Topic)).removeMarker(moveTargetFile); err != nil {
		return
	}
	f.dir.openPartition(tp, f.offsets)
	s.unregisterMovedAway(tp)
}

// Interrupted returns the target directory of each move that was in progress when the broker last
// stopped. Open has removed their future replicas.
func (s *Store) Interrupted() map[ids.TopicPartition]string {
	moves := make(map[ids.TopicPartition]string)
	for _, d := range s.dirs {
		path, err := filepath.Abs(d.path)
		if err != nil {
			continue
		}
		for _, tp := range d.interrupted {
			moves[tp] = path
		}
	}
	return moves
}

// removeFutureLogs removes the future replicas that the previous process left behind. It keeps one
// whose partition is in no online directory, because that may be the only remaining copy.
func (d *dataDir) removeFutureLogs() error {
	for _, name := range d.names {
		if !strings.HasSuffix(name, futureSuffix) {
			continue
		}
		tp, _ := parseSuffixedDir(name)
		if !slices.ContainsFunc(d.store.dirs, func(o *dataDir) bool { return o.err() == nil && o.has(tp.String()) }) {
			d.store.cfg.Logger.Warn("keeping the future replica of a partition that is in no data directory", "dir", d.path, "name", name)
			continue
		}
		if err := d.removeLogDir(filepath.Join(d.path, name)); err != nil {
			return fmt.Errorf("removing %s: %w", name, err)
		}
		d.interrupted = append(d.interrupted, tp)
	}
	return nil
}

// deleteMoveSource renames the source directory of a completed move and schedules its removal.
func (d *dataDir) deleteMoveSource(tp ids.TopicPartition) error {
	name, err := d.renamePartitionDir(tp, deleteSuffix)
	if err == nil && name != "" {
		d.store.housekeeping.removeLater(d, name, tp, d.store.cfg.Config(tp.Topic).FileDeleteDelayMs)
	}
	return err
}
