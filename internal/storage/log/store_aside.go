package log

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/kafka/aside"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const (
	// asideFile holds an asideInfo, in the directory of a set-aside replica or a retained log.
	asideFile         = "set-aside"
	asideFileBytesMax = 64 << 10
	asideFileVersion  = 1
)

// ErrNotAside is returned if no set-aside replica has the given name.
var ErrNotAside = errors.New("no such set-aside replica")

// asideInfo is the content of asideFile. It preserves the log's checkpoint entries, which are
// dropped when the directory loses the partition's name.
type asideInfo struct {
	Version       int        `json:"version"`
	Topic         string     `json:"topic"` // the directory name may hold only a prefix
	Partitions    int32      `json:"partitions"`
	StartOffset   ids.Offset `json:"start_offset"`
	EndOffset     ids.Offset `json:"end_offset"`
	RecoveryPoint ids.Offset `json:"recovery_point"`
	HighWatermark ids.Offset `json:"high_watermark"`
	Cleaned       ids.Offset `json:"cleaned,omitzero"`
	Time          time.Time  `json:"time"`
	Reason        string     `json:"reason"`
}

func (info asideInfo) offsets() openOptions {
	return openOptions{
		recoveryPoint: info.RecoveryPoint,
		logStart:      max(info.StartOffset, 0),
		highWatermark: info.HighWatermark,
		cleaned:       info.Cleaned,
	}
}

// readAsideInfo reads the asideFile of a directory, and reports whether it is valid.
func readAsideInfo(fsys vfs.FS, dir string) (info asideInfo, ok bool) {
	content, err := fileio.ReadSmallFile(fsys, dir, asideFile, asideFileBytesMax)
	ok = err == nil && json.Unmarshal(content, &info) == nil && info.Version == asideFileVersion
	return info, ok
}

// asideDir is a set-aside replica: a directory whose name ends in straySuffix.
type asideDir struct {
	aside.Replica
	dir     *dataDir
	offsets openOptions
}

// SetAside removes a log from the store like Delete, but keeps its directory under another name
// until RestoreAside or Discard is called. partitions is the topic's partition count, or 0 if that
// is unknown.
func (s *Store) SetAside(tp ids.TopicPartition, partitions int32, reason string) error {
	s.CancelMove(tp)
	end := ids.NoOffset
	if l := s.Log(tp); l != nil {
		end = l.EndOffset()
		if _, err := s.Forget(tp); err != nil { // the rename closes the files
			return err
		}
	}
	s.mu.RLock()
	left, ok := s.mu.unopened[tp]
	s.mu.RUnlock()
	if !ok {
		return fmt.Errorf("setting %s aside: %w", tp, ErrUnknownPartition)
	}
	info := newAsideInfo(tp, left.offsets, reason)
	info.Partitions = partitions
	info.EndOffset = end
	left.dir.writeAsideInfo(tp, info)
	return s.setStrayAside(tp, s.mu.unopened)
}

func newAsideInfo(tp ids.TopicPartition, offsets openOptions, reason string) asideInfo {
	return asideInfo{
		Version:       asideFileVersion,
		Topic:         tp.Topic,
		StartOffset:   offsets.logStart,
		EndOffset:     ids.NoOffset,
		RecoveryPoint: offsets.recoveryPoint,
		HighWatermark: offsets.highWatermark,
		Time:          time.Now().UTC(),
		Reason:        reason,
	}
}

// setAside renames a partition's directory, if it exists, and registers it as set aside.
func (d *dataDir) setAside(tp ids.TopicPartition) error {
	name, err := d.renamePartitionDir(tp, straySuffix)
	if name != "" {
		d.registerAside(name)
	}
	return err
}

// writeAsideInfo writes asideFile. A failure, as on a full disk, is only logged: keeping the
// records matters more than describing them.
func (d *dataDir) writeAsideInfo(tp ids.TopicPartition, note asideInfo) {
	content, err := json.Marshal(note)
	if err == nil {
		err = vfs.ReplaceFile(d.env.fs, filepath.Join(d.path, tp.String()), asideFile, content)
	}
	if err != nil {
		d.store.cfg.Logger.Warn("cannot record why a replica is set aside", "partition", tp.String(), "err", err)
	}
}

// registerAside adds a set-aside directory to the store, with whatever can be read about it.
func (d *dataDir) registerAside(name string) {
	tp, _ := parseSuffixedDir(name)
	path := filepath.Join(d.path, name)
	note := asideInfo{
		Topic:       tp.Topic,
		StartOffset: ids.NoOffset,
		EndOffset:   ids.NoOffset,
		Reason:      "another topic needed the name of its directory",
	}
	if read, ok := readAsideInfo(d.env.fs, path); ok {
		note = read
	}
	id, _, _ := readPartitionMetadata(d.env.fs, path) // zero if it cannot be read
	found := asideDir{
		Replica: aside.Replica{
			Name:        name,
			Dir:         d.path,
			Topic:       note.Topic,
			TopicID:     id,
			Partition:   tp.Partition,
			Partitions:  note.Partitions,
			StartOffset: note.StartOffset,
			EndOffset:   note.EndOffset,
			Bytes:       d.sizeOf(path),
			Time:        note.Time,
			Reason:      note.Reason,
		},
		dir:     d,
		offsets: note.offsets(),
	}
	s := d.store
	s.cfg.Logger.Error("a replica is set aside and not served; list it with moldau partition aside ls, then restore or discard it",
		"dir", path, "reason", note.Reason)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.aside[name] = found
}

// sizeOf returns the total size of the files in a directory, ignoring errors.
func (d *dataDir) sizeOf(path string) (bytes int64) {
	names, _ := d.env.fs.List(path)
	for _, name := range names {
		if info, err := d.env.fs.Stat(filepath.Join(path, name)); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

// Aside returns the set-aside replicas, sorted by topic and partition. It does no I/O.
func (s *Store) Aside() []aside.Replica {
	s.mu.RLock()
	defer s.mu.RUnlock()
	all := make([]aside.Replica, 0, len(s.mu.aside))
	for _, a := range s.mu.aside {
		all = append(all, a.Replica)
	}
	slices.SortFunc(all, func(a, b aside.Replica) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Name, b.Name))
	})
	return all
}

// FindAside returns the set-aside replica with the given directory name.
func (s *Store) FindAside(name string) (aside.Replica, error) {
	a, err := s.findAside(name)
	return a.Replica, err
}

func (s *Store) findAside(name string) (asideDir, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	a, ok := s.mu.aside[name]
	if !ok {
		return a, fmt.Errorf("%w: %s", ErrNotAside, name)
	}
	return a, a.dir.err()
}

// renameAside durably renames a set-aside directory and unregisters it.
func (s *Store) renameAside(a asideDir, to string) error {
	d := a.dir
	err := d.env.fs.Rename(filepath.Join(d.path, a.Name), filepath.Join(d.path, to))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return d.handleWriteError(fmt.Errorf("renaming %s: %w", a.Name, err))
	}
	s.mu.Lock()
	delete(s.mu.aside, a.Name)
	s.mu.Unlock()
	if err != nil {
		return fmt.Errorf("%w: %s was removed from %s", ErrNotAside, a.Name, d.path)
	}
	if err := d.env.fs.SyncDir(d.path); err != nil {
		return d.handleWriteError(fmt.Errorf("syncing data directory %s: %w", d.path, err))
	}
	return nil
}

// Discard schedules a set-aside replica for deletion after file.delete.delay.ms.
func (s *Store) Discard(name string) error {
	a, err := s.findAside(name)
	if err != nil {
		return err
	}
	deleted := strings.TrimSuffix(name, straySuffix)
	deleted = deleted[max(0, len(deleted)+len(deleteSuffix)-nameBytesMax):] + deleteSuffix
	if err := s.renameAside(a, deleted); err != nil && !errors.Is(err, ErrNotAside) {
		return err
	}
	tp := ids.TopicPartition{Topic: a.Topic, Partition: a.Partition}
	s.housekeeping.removeLater(a.dir, deleted, tp, s.cfg.Config(tp.Topic).FileDeleteDelayMs)
	return nil
}

// RestoreAside makes a set-aside replica the log of its partition, which must not have a log.
func (s *Store) RestoreAside(name string) error {
	a, err := s.findAside(name)
	if err != nil {
		return err
	}
	tp := ids.TopicPartition{Topic: a.Topic, Partition: a.Partition}
	d := a.dir
	if s.Log(tp) != nil {
		return fmt.Errorf("restoring %s: partition %s already has a log", name, tp)
	}
	if err := s.prepareName(tp, a.TopicID, (*staleCleanup).wait); err != nil {
		return fmt.Errorf("restoring %s: %w", name, err)
	}
	if err := s.renameAside(a, tp.String()); err != nil {
		return err
	}
	d.openPartition(tp, a.offsets)
	if s.Log(tp) == nil {
		return fmt.Errorf("opening log %s: %w", tp, errors.Join(s.Damaged()[tp], d.err()))
	}
	return d.finishReturn(tp)
}

// finishReturn makes the checkpoints take over from the asideFile of a log that is open again.
func (d *dataDir) finishReturn(tp ids.TopicPartition) error {
	if err := d.writeCheckpoints(); err != nil {
		return err
	}
	if err := d.env.fs.Remove(filepath.Join(d.path, tp.String(), asideFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return d.handleWriteError(err)
	}
	return nil
}
