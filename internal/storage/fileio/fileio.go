package fileio

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"syscall"

	"github.com/moldau/moldau/internal/storage/vfs"
)

var (
	// ErrDamaged marks a file whose content cannot be what was written to it.
	ErrDamaged = errors.New("damaged file")

	// ErrUnreadable marks a read of a log's file that failed as it does on a bad sector. Errors
	// from writing a file, or from opening a segment's file, are never marked with it.
	ErrUnreadable = errors.New("unreadable")
)

// Damaged returns an ErrDamaged that names the file, the cause and what the operator can do.
func Damaged(dir, name, advice string, cause error) error {
	return fmt.Errorf("%w %s: %w; %s", ErrDamaged, filepath.Join(dir, name), cause, advice)
}

// MarkUnreadable wraps err in ErrUnreadable if it is EIO, and returns any other error unchanged.
func MarkUnreadable(err error) error {
	if errors.Is(err, syscall.EIO) {
		return fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	return err
}

// IsContentLost reports whether err means that a file's content is damaged or unreadable.
func IsContentLost(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, ErrUnreadable)
}

// ReadSmallFile returns the content of a file, or nil if it does not exist. A file larger than
// bytesMax is reported as damaged.
func ReadSmallFile(fsys vfs.FS, dir, name string, bytesMax int64) ([]byte, error) {
	content, err := vfs.ReadFile(fsys, filepath.Join(dir, name), bytesMax)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.Is(err, vfs.ErrTooLarge):
		return nil, Damaged(dir, name, "restore it from a backup (docs/operate/backup.md#damaged-files)", err)
	}
	return content, err
}

// ReadPartitionFile is ReadSmallFile for a file in a partition's directory, where a bad sector
// affects only that partition and is therefore reported as ErrUnreadable.
func ReadPartitionFile(fsys vfs.FS, dir, name string, bytesMax int64) ([]byte, error) {
	content, err := ReadSmallFile(fsys, dir, name, bytesMax)
	return content, MarkUnreadable(err)
}

// ReadFull reads len(p) bytes at off. A short read returns io.ErrUnexpectedEOF.
func ReadFull(r io.ReaderAt, p []byte, off int64) error {
	_, err := ReadAtLeast(r, p, off, len(p))
	return err
}

// ReadAtLeast reads up to len(p) bytes at off and returns how many it read. It fails only if that
// is fewer than least.
func ReadAtLeast(r io.ReaderAt, p []byte, off int64, least int) (int, error) {
	n, err := r.ReadAt(p, off)
	if n >= least {
		return n, nil
	}
	if err == nil || err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return n, MarkUnreadable(err)
}

// SyncFile opens an existing file, syncs it and closes it.
func SyncFile(fsys vfs.FS, path string) error {
	f, err := fsys.OpenExisting(path)
	if err != nil {
		return fmt.Errorf("opening: %w", err)
	}
	return errors.Join(f.Sync(), f.Close())
}
