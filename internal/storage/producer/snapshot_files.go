package producer

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

func snapshotName(at ids.Offset) string {
	return segment.FileName(at, segment.SnapshotSuffix)
}

// Write stores the snapshot in a partition's directory, atomically and durably.
func (p Snapshot) Write(fsys vfs.FS, dir string) error {
	return vfs.ReplaceFile(fsys, dir, snapshotName(p.Offset), p.Content)
}

// Load replaces the state with the newest intact snapshot in [start, end]. The caller then passes
// the batches from EndOffset on to Update. If there is no such snapshot, that offset is start.
//
// Load removes the damaged snapshots that it meets, and returns their errors. It also removes the
// snapshots outside [start, end]. Unlike Kafka it keeps one at start, which is the only record of
// the producers if retention has deleted every batch. If above is true, a snapshot above end was
// removed, and the caller must sync the directory before the log grows past that offset.
//
// A snapshot has only record timestamps, which can be old even if the producer is active. Each
// loaded producer therefore gets at least half of expirationMs before it expires.
func (s *State) Load(fsys vfs.FS, dir string, start, end ids.Offset, nowMs, expirationMs int64) (damagedFiles []error, above bool, err error) {
	s.Reset(start)
	s.nowMs = nowMs
	all, err := ListSnapshots(fsys, dir)
	if err != nil {
		return nil, false, err
	}
	loaded := false
	for _, at := range slices.Backward(all) {
		if at > end || at < start {
			above = above || at > end
			err = removeSnapshot(fsys, dir, at)
		} else if !loaded {
			err = s.LoadSnapshot(fsys, dir, at)
			loaded = err == nil
			if fileio.IsContentLost(err) {
				damagedFiles = append(damagedFiles, err)
				err = removeSnapshot(fsys, dir, at)
			}
		}
		if err != nil {
			return damagedFiles, above, err
		}
	}
	for _, e := range s.producers {
		e.seenMs = min(max(e.timestamp, nowMs-expirationMs/2), nowMs)
	}
	return damagedFiles, above, nil
}

// LoadSnapshot loads the snapshot at an offset into an empty state. After an error the state is
// unchanged.
func (s *State) LoadSnapshot(fsys vfs.FS, dir string, at ids.Offset) error {
	producers, err := readSnapshot(fsys, dir, at)
	if err != nil {
		return err
	}
	s.install(producers, at)
	return nil
}

// readSnapshot reads the snapshot at an offset. If the error wraps fileio.ErrDamaged, the caller
// falls back to an older snapshot.
func readSnapshot(fsys vfs.FS, dir string, at ids.Offset) (map[ids.ProducerID]*entry, error) {
	content, err := fileio.ReadPartitionFile(fsys, dir, snapshotName(at), snapshotFileBytesMax)
	if err != nil {
		return nil, err
	}
	producers, err := decodeSnapshot(content)
	if err != nil {
		return nil, fileio.Damaged(dir, snapshotName(at), snapshotAdvice, err)
	}
	return producers, nil
}

// ListSnapshots returns the offsets of the snapshots in a partition's directory, in ascending
// order.
func ListSnapshots(fsys vfs.FS, dir string) ([]ids.Offset, error) {
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("listing %s: %w", dir, err)
	}
	var all []ids.Offset
	for _, name := range names {
		digits, ok := strings.CutSuffix(name, segment.SnapshotSuffix)
		at, err := strconv.ParseInt(digits, 10, 64)
		if ok && err == nil && at >= 0 && name == snapshotName(ids.Offset(at)) {
			all = append(all, ids.Offset(at))
		}
	}
	slices.Sort(all)
	return all, nil
}

// RemoveSnapshots removes the snapshots in [from, to). It does not sync the directory.
func RemoveSnapshots(fsys vfs.FS, dir string, from, to ids.Offset) error {
	all, err := ListSnapshots(fsys, dir)
	if err != nil {
		return err
	}
	for _, at := range all {
		if at < from || at >= to {
			continue
		}
		if err := removeSnapshot(fsys, dir, at); err != nil {
			return err
		}
	}
	return nil
}

func removeSnapshot(fsys vfs.FS, dir string, at ids.Offset) error {
	path := filepath.Join(dir, snapshotName(at))
	if err := fsys.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("removing producer snapshot: %w", err)
	}
	return nil
}
