package log

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// movedFile marks a partition directory whose old copy may still be in another data directory. It
// exists from before the future replica is promoted until the old copy has been renamed.
const movedFile = "moved"

// assignmentPendingFile marks a partition directory that was moved here and whose new location the
// controller may not have recorded yet.
const assignmentPendingFile = "untold"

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
	err := l.createDirLocked()
	l.mu.Unlock()
	if err != nil {
		return err
	}
	if !l.id.IsZero() {
		err = writePartitionMetadata(l.env.fs, l.dir, l.id)
	}
	if err == nil {
		err = vfs.ReplaceFile(l.env.fs, l.dir, moveTargetFile, []byte(m.to.id.String()))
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
	content, err := fileio.ReadPartitionFile(fsys, dir, moveTargetFile, moveTargetBytesMax)
	if err != nil || content == nil {
		return to, err
	}
	to, err = ids.ParseUUID(string(content))
	if err != nil {
		return to, fileio.Damaged(dir, moveTargetFile, "remove it if no other data directory has the partition", err)
	}
	return to, nil
}

// clearTargetLocked removes the source's moveTargetFile, since the log stays where it is.
func (m *Move) clearTargetLocked() {
	if m.from.Err() == nil {
		_ = m.from.removeMarker(moveTargetFile) // removeMarker handles the failure
	}
}

func (d *dataDir) hasMovedMarker(name string) (bool, error) {
	_, err := d.env.fs.Stat(filepath.Join(d.path, name, movedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// clearMovedMarker removes the marker of an earlier move before the next one begins. It fails if an
// offline directory may still hold the earlier move's source. That source names only the first
// target, so once it is back, Open would find two copies and could not choose between them.
func (s *Store) clearMovedMarker(l *Log) error {
	if s.AnyOffline() {
		marked, err := s.dirOf(l).hasMovedMarker(l.tp.String())
		if err != nil {
			return l.ioError("reading the move marker", err)
		}
		if marked {
			return fmt.Errorf("an offline data directory may hold an old copy: bring it back or take it out of log.dirs, and restart the broker: %w", kerr.KafkaStorageError)
		}
	}
	return l.removeMarker(movedFile)
}

// removeMarker durably removes one of a move's marker files from the log's directory.
func (l *Log) removeMarker(mark string) error {
	err := l.env.fs.Remove(filepath.Join(l.dir, mark))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = l.env.fs.SyncDir(l.dir)
	}
	if err != nil {
		return l.ioError("removing the move marker", err)
	}
	return nil
}

// DirAssignmentPending reports whether the log was moved to its data directory, with its records,
// and CompleteDirAssignment has not been called since.
func (l *Log) DirAssignmentPending() bool { return l.dirAssignmentPending.Load() }

// CompleteDirAssignment records that the controller knows which data directory the log is in. The
// change is not synced, so the assignment may be pending again after a restart.
func (l *Log) CompleteDirAssignment() {
	if !l.DirAssignmentPending() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil { // the path may belong to another log by now
		return
	}
	if err := l.removeIfExists(filepath.Join(l.dir, assignmentPendingFile)); err != nil {
		_ = l.ioError("recording the completed move", err) // ioError handles the failure
		return
	}
	l.dirAssignmentPending.Store(false)
}
