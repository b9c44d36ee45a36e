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
)

const (
	// asideFile is in the directory of a log that was set aside.
	asideFile         = "set-aside"
	asideFileBytesMax = 64 << 10
	asideFileVersion  = 1
)

// ErrNotAside says that no directory of that name is set aside.
var ErrNotAside = errors.New("no such set-aside replica")

// asideNote is the content of asideFile. It keeps the log's lines of the checkpoints, which go with its name.
type asideInfo struct {
	Version       int        `json:"version"`
	Topic         string     `json:"topic"` // the directory's name may have only a part of it
	Partitions    int32      `json:"partitions"`
	StartOffset   ids.Offset `json:"start_offset"`
	EndOffset     ids.Offset `json:"end_offset"`
	RecoveryPoint ids.Offset `json:"recovery_point"`
	HighWatermark ids.Offset `json:"high_watermark"`
	Time          time.Time  `json:"time"`
	Reason        string     `json:"reason"`
}

// asideDir is a directory with straySuffix.
type asideDir struct {
	aside.Replica
	dir     *dataDir
	offsets openOptions
}

// SetAside takes a log away like Delete, but keeps its directory under another name until
// RestoreAside or Discard. partitions is the size of its topic, 0 if that is not known.
func (s *Store) SetAside(tp ids.TopicPartition, partitions int32, reason string) error {
	s.cancelMove(tp)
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
	note := newAsideInfo(tp, left.offsets, reason)
	note.Partitions, note.EndOffset = partitions, end
	left.dir.writeAsideInfo(tp, note)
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

// putAside renames a partition's directory, if it has one, and lists it.
func (d *dataDir) setAside(tp ids.TopicPartition) error {
	name, err := d.renamePartitionDir(tp, straySuffix)
	if name != "" {
		d.registerAside(name)
	}
	return err
}

// settleByLedgers decides between two directories that hold a partition, if one of them was missing
// at a start: the broker has made the replica anew in the other. Open sets the earlier copy aside.
func (s *Store) resolveByLedgers(a, b *dataDir, name string) bool {
	for _, pair := range [][2]*dataDir{{a, b}, {b, a}} {
		later, laterErr := pair[0].readLedger()
		earlier, earlierErr := pair[1].readLedger()
		if laterErr == nil && earlierErr == nil && s.cfg.Outdates != nil && s.cfg.Outdates(later, earlier) {
			pair[1].outdated = append(pair[1].outdated, name)
			return true
		}
	}
	return false
}

// writeAsideNote may fail, as on a full disk: the records matter more than the note.
func (d *dataDir) writeAsideInfo(tp ids.TopicPartition, note asideInfo) {
	content, err := json.Marshal(note)
	if err == nil {
		err = writeFileAtomic(d.env.fs, filepath.Join(d.path, tp.String()), asideFile, content)
	}
	if err != nil {
		d.store.cfg.Logger.Warn("cannot record why a replica is set aside", "partition", tp.String(), "err", err)
	}
}

// noteAside lists a directory that is set aside, with whatever can be read of it.
func (d *dataDir) registerAside(name string) {
	tp, _ := parseSuffixedDir(name)
	path := filepath.Join(d.path, name)
	note := asideInfo{Topic: tp.Topic, StartOffset: ids.NoOffset, EndOffset: ids.NoOffset, Reason: "another topic needed the name of its directory"}
	if content, err := readSmallFile(d.env.fs, path, asideFile, asideFileBytesMax); err == nil {
		var read asideInfo
		if json.Unmarshal(content, &read) == nil && read.Version == asideFileVersion {
			note = read
		}
	}
	id, _, _ := readPartitionMetadata(d.env.fs, path) // zero if it cannot be read
	found := asideDir{
		Replica: aside.Replica{
			Name: name, Dir: d.path, Topic: note.Topic, TopicID: id, Partition: tp.Partition, Partitions: note.Partitions,
			StartOffset: note.StartOffset, EndOffset: note.EndOffset, Bytes: d.sizeOf(path), Time: note.Time, Reason: note.Reason,
		},
		dir:     d,
		offsets: openOptions{recoveryPoint: note.RecoveryPoint, logStart: max(note.StartOffset, 0), highWatermark: note.HighWatermark},
	}
	s := d.store
	s.cfg.Logger.Error("a replica is set aside and not served; list it with moldau partition aside ls, then restore or discard it",
		"dir", path, "reason", note.Reason)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.aside[name] = found
}

// sizeOf adds up the files of a directory that can be read.
func (d *dataDir) sizeOf(path string) (bytes int64) {
	names, _ := d.env.fs.List(path)
	for _, name := range names {
		if info, err := d.env.fs.Stat(filepath.Join(path, name)); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

// Aside returns the replicas that are set aside, by topic and partition. It does not touch the disks.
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

// FindAside returns the set-aside replica whose directory has that name.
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

// renameAside gives a set-aside directory another name, durably, and takes it off the list.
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

// Discard deletes a set-aside replica, after file.delete.delay.ms.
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

// RestoreAside makes a set-aside replica the log of its partition, which must have none.
func (s *Store) RestoreAside(name string) error {
	a, err := s.findAside(name)
	if err != nil {
		return err
	}
	tp, d := ids.TopicPartition{Topic: a.Topic, Partition: a.Partition}, a.dir
	if s.Log(tp) != nil {
		return fmt.Errorf("bringing back %s: partition %s has a log", name, tp)
	}
	if err := s.prepareName(tp, a.TopicID, (*staleCleanup).wait); err != nil {
		return fmt.Errorf("bringing back %s: %w", name, err)
	}
	if err := s.renameAside(a, tp.String()); err != nil {
		return err
	}
	d.openPartition(tp, a.offsets)
	if s.Log(tp) == nil {
		return fmt.Errorf("opening log %s: %w", tp, errors.Join(s.Damaged()[tp], d.err()))
	}
	if err := d.writeCheckpoints(); err != nil {
		return err
	}
	if err := d.env.fs.Remove(filepath.Join(d.path, tp.String(), asideFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return d.handleWriteError(err)
	}
	return nil
}
