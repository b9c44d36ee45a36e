package log

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Retained names the log of a deleted topic that is kept on disk, so that the topic can be brought back.
type Retained struct {
	TopicID   ids.TopicID
	Partition int32
}

// retainedDir is a directory whose name ends in retainedSuffix. It is a copy of its log only while it has
// an asideFile, whose end offset shows whether a power loss has shortened it.
type retainedDir struct {
	dir    *dataDir
	name   string
	info   asideInfo
	bytes  int64
	synced bool
}

func (r retainedDir) removal(key Retained) removal {
	return removal{dir: r.dir, name: r.name, tp: ids.TopicPartition{Topic: r.info.Topic, Partition: key.Partition}}
}

// Retain removes a log from the store like Delete, but keeps its directory under another name until Revive,
// EraseRetained or a short disk. It does not wait for a sync; see SyncRetained. A log that is damaged, or
// whose disk is full, is deleted. deleted is the time of the topic's deletion.
func (s *Store) Retain(tp ids.TopicPartition, deleted time.Time) error {
	s.CancelMove(tp)
	l := s.Log(tp)
	if l == nil || l.Err() != nil {
		return s.Delete(tp)
	}
	if err := s.dirOf(l).retain(l, deleted); err != nil {
		return errors.Join(fmt.Errorf("deleting %s, which cannot be kept for an undelete: %w", tp, err), s.Delete(tp))
	}
	return nil
}

func (d *dataDir) retain(l *Log, deleted time.Time) error {
	l.mu.Lock()
	err := l.createDirLocked() // an empty log is a complete copy too
	l.mu.Unlock()
	if err != nil {
		return err
	}
	offsets := l.checkpointedOffsets()
	defer d.quiesceAsync(l)()
	info := newAsideInfo(l.tp, offsets, "its topic was deleted")
	info.EndOffset = l.EndOffset()
	info.Cleaned = offsets.cleaned
	info.Time = deleted.UTC()
	if err := d.writeUnsyncedInfo(l.dir, info); err != nil {
		return d.handleWriteError(err)
	}
	name, err := d.renamePartitionDir(l.tp, retainedSuffix)
	if err != nil {
		return err
	}
	kept := retainedDir{dir: d, name: name, info: info, bytes: d.sizeOf(filepath.Join(d.path, name))}
	s := d.store
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.logs, l.tp)
	s.markStaleLocked(l.tp, d) // again: a checkpoint may have listed the log since the rename
	s.addRetainedLocked(Retained{TopicID: l.TopicID(), Partition: l.tp.Partition}, kept)
	return nil
}

func (d *dataDir) writeUnsyncedInfo(dir string, info asideInfo) error {
	content, err := json.Marshal(info)
	if err != nil {
		return err
	}
	f, err := d.env.fs.Create(filepath.Join(dir, asideFile))
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	return errors.Join(err, f.Close())
}

// addRetainedLocked keeps the later of two copies. The earlier one was on a disk that missed an undelete.
func (s *Store) addRetainedLocked(key Retained, r retainedDir) {
	if other, ok := s.mu.retained[key]; ok {
		if other.info.Time.After(r.info.Time) {
			other, r = r, other
		}
		s.housekeeping.add(other.removal(key))
	}
	s.mu.retained[key] = r
}

// registerRetained adds a retained directory that Open has found, or removes what a crash has left of one.
func (d *dataDir) registerRetained(name string) {
	s := d.store
	tp, _ := parseSuffixedDir(name)
	path := filepath.Join(d.path, name)
	info, described := readAsideInfo(d.env.fs, path)
	id, _, _ := readPartitionMetadata(d.env.fs, path) // zero if it cannot be read
	if !described || id.IsZero() {
		s.cfg.Logger.Warn("removing an incomplete copy of a deleted topic", "dir", path)
		s.housekeeping.removeLater(d, name, tp, 0)
		return
	}
	kept := retainedDir{dir: d, name: name, info: info, bytes: d.sizeOf(path), synced: d.shutdownEpoch != nil}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addRetainedLocked(Retained{TopicID: id, Partition: tp.Partition}, kept)
}

// Retained returns the retained logs, in no particular order.
func (s *Store) Retained() []Retained {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Collect(maps.Keys(s.mu.retained))
}

// RetainedBytes returns the size of all retained logs. It does no I/O.
func (s *Store) RetainedBytes() (bytes int64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, r := range s.mu.retained {
		bytes += r.bytes
	}
	return bytes
}

// IsRetained reports whether the store has a retained log.
func (s *Store) IsRetained(key Retained) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	_, ok := s.mu.retained[key]
	return ok
}

// takeRetained unregisters a retained log. Only the caller for which ok is true may change its directory.
func (s *Store) takeRetained(key Retained) (r retainedDir, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, ok = s.mu.retained[key]
	delete(s.mu.retained, key)
	return r, ok
}

// EraseRetained schedules a retained log for removal.
func (s *Store) EraseRetained(key Retained) {
	if r, ok := s.takeRetained(key); ok {
		s.housekeeping.add(r.removal(key))
	}
}

// SyncRetained makes a retained log durable, unless it already is.
func (s *Store) SyncRetained(key Retained) error {
	s.mu.RLock()
	r, ok := s.mu.retained[key]
	s.mu.RUnlock()
	if !ok || r.synced || r.dir.err() != nil {
		return nil
	}
	if err := r.sync(); err != nil && !errors.Is(err, fs.ErrNotExist) { // a short disk may erase it meanwhile
		return r.dir.handleWriteError(fmt.Errorf("syncing %s: %w", r.name, err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.retained[key].name == r.name {
		r.synced = true
		s.mu.retained[key] = r
	}
	return nil
}

func (r retainedDir) sync() error {
	fsys, path := r.dir.env.fs, filepath.Join(r.dir.path, r.name)
	names, err := fsys.List(path)
	if err != nil {
		return err
	}
	for _, name := range slices.DeleteFunc(names, isForeignFile) {
		f, err := fsys.OpenExisting(filepath.Join(path, name))
		if err == nil {
			err = errors.Join(f.Sync(), f.Close())
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(fsys.SyncDir(path), fsys.SyncDir(r.dir.path))
}

// Revive makes a retained log the log of its partition, which must have none. It does nothing if the log has
// been erased. A log that has lost records is set aside instead. partitions is the topic's partition count.
func (s *Store) Revive(key Retained, partitions int32) error {
	r, ok := s.takeRetained(key)
	if !ok {
		return nil
	}
	d, tp := r.dir, r.removal(key).tp
	if err := r.rename(tp, key.TopicID); err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !errors.Is(err, fs.ErrNotExist) {
			s.mu.retained[key] = r
		}
		return fmt.Errorf("bringing back %s: %w", r.name, err)
	}
	d.openPartition(tp, r.info.offsets())
	s.mu.Lock()
	delete(s.mu.promoting, tp)
	s.mu.Unlock()
	if l := s.Log(tp); d.err() == nil && (l == nil || l.EndOffset() < r.info.EndOffset) {
		reason := fmt.Sprintf("it was kept for an undelete, and no longer has all its records up to offset %d", r.info.EndOffset)
		return s.SetAside(tp, partitions, reason)
	}
	return d.finishReturn(tp)
}

// rename gives the directory its partition's name, once the checkpoints list it. Otherwise a crash would lose
// its start offset.
func (r retainedDir) rename(tp ids.TopicPartition, id ids.TopicID) error {
	d, s := r.dir, r.dir.store
	if s.Log(tp) != nil {
		return fmt.Errorf("partition %s already has a log", tp)
	}
	if err := errors.Join(d.err(), s.prepareName(tp, id, (*staleCleanup).wait)); err != nil {
		return err
	}
	s.mu.Lock()
	s.mu.promoting[tp] = unopenedDir{dir: d, offsets: r.info.offsets()}
	s.mu.Unlock()
	err := d.writeCheckpoints()
	if err == nil {
		err = d.env.fs.Rename(filepath.Join(d.path, r.name), filepath.Join(d.path, tp.String()))
	}
	if err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.mu.promoting, tp)
		s.markStaleLocked(tp, d)
		return err
	}
	if err := d.env.fs.SyncDir(d.path); err != nil {
		d.fail(fmt.Errorf("syncing data directory %s: %w", d.path, err))
	}
	return nil
}

// yieldRetained erases retained topics, oldest first, while the directory's disk is short. If it is full for
// a reason that free space does not show, each call erases one.
func (d *dataDir) yieldRetained() {
	s := d.store
	for full := d.space.full; d.err() == nil && (full || d.shortfall() > 0); full = false {
		oldest := d.oldestRetained()
		if len(oldest) == 0 {
			return
		}
		if pending := s.housekeeping.takeRemovals(d); len(pending) > 0 {
			d.removeAll(pending) // of logs that nobody can bring back
			continue
		}
		var erased []removal
		for _, key := range oldest {
			if r, ok := s.takeRetained(key); ok {
				erased = append(erased, r.removal(key))
			}
		}
		if len(erased) > 0 {
			s.cfg.Logger.Warn("disk is nearly full: erasing this broker's copy of a deleted topic before its time",
				"dir", d.path, "topic", erased[0].tp.Topic, "topic_id", oldest[0].TopicID.String(), "partitions", len(erased))
		}
		d.removeAll(erased)
		if s.cfg.OnRetainedErased != nil {
			s.cfg.OnRetainedErased()
		}
	}
}

// oldestRetained returns the directory's retained logs of the topic that was deleted first.
func (d *dataDir) oldestRetained() (keys []Retained) {
	s := d.store
	s.mu.RLock()
	defer s.mu.RUnlock()
	var id ids.TopicID
	var deleted time.Time
	for key, r := range s.mu.retained {
		if r.dir == d && (id.IsZero() || r.info.Time.Before(deleted)) {
			id, deleted = key.TopicID, r.info.Time
		}
	}
	for key, r := range s.mu.retained {
		if r.dir == d && key.TopicID == id {
			keys = append(keys, key)
		}
	}
	return keys
}
