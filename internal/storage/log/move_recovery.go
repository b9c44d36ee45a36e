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
	"github.com/moldau/moldau/internal/storage/vfs"
)

// moveTargetFile, in the source directory of a move, holds the id of the target data directory. It
// is written before the future replica is promoted. If the target is unavailable at startup, the
// broker neither uses the source, which may be days out of date, nor creates a new log.
const (
	moveTargetFile     = "left"
	moveTargetBytesMax = 4096
)

// recordTargetLocked durably writes the source's moveTargetFile, once. It also makes the source's
// directory and topic id durable, so that the file can be attributed after a crash.
func (m *Move) recordTargetLocked() error {
	if m.mu.targetRecorded {
		return nil
	}
	l := m.from
	l.mu.Lock()
	err := l.bornLocked()
	l.mu.Unlock()
	if err != nil {
		return err
	}
	if !l.id.IsZero() {
		err = writePartitionMetadata(l.env.fs, l.dir, l.id)
	}
	if err == nil {
		err = writeFileAtomic(l.env.fs, l.dir, moveTargetFile, []byte(m.to.id.String()))
	}
	if err == nil {
		err = l.env.fs.SyncDir(l.root)
	}
	if err != nil {
		return l.ioError("recording the destination of the move", err)
	}
	m.mu.targetRecorded = true
	return nil
}

// readMoveTarget returns the id in a partition directory's moveTargetFile, or zero if there is no
// such file.
func readMoveTarget(fsys vfs.FS, dir string) (to ids.DirectoryID, err error) {
	content, err := readLogFile(fsys, dir, moveTargetFile, moveTargetBytesMax)
	if err != nil || content == nil {
		return to, err
	}
	to, err = ids.ParseUUID(string(content))
	if err != nil {
		return to, damagedFileError(dir, moveTargetFile, "remove it if no other data directory has the partition", err)
	}
	return to, nil
}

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
			if err := d.registerIfMovedAway(name); isRotten(err) {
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

// onlineDirByID returns the data directory with the given id, or nil if it is offline or unknown.
func (s *Store) onlineDirByID(id ids.DirectoryID) *dataDir {
	for _, d := range s.dirs {
		if d.id == id && d.err() == nil {
			return d
		}
	}
	return nil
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
