package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// fileLock is a lock that belongs to an open file. Pebble's own lock is not enough: it lies in the
// directory that a wipe removes, and on Unix it belongs to the process, so that it does not stop a
// second DB that reaches the directory under another path.
type fileLock struct {
	dir  string
	file *os.File
}

var errLocked = errors.New("in use by another process, or by another App in this one")

func (l *fileLock) acquire() error {
	path := filepath.Join(l.dir, lockFile)
	if l.file != nil && isAt(l.file, path) {
		return nil
	}
	if err := os.MkdirAll(l.dir, 0o700); err != nil {
		return unusable(l.dir, err)
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return unusable(l.dir, err)
	}
	if err := tryLock(f); err != nil {
		f.Close()
		if errors.Is(err, errLocked) {
			return fmt.Errorf("state directory %s is %w; give each instance its own StateDir", l.dir, err)
		}
		return unusable(l.dir, err)
	}
	if l.file != nil {
		l.file.Close() // It was deleted, so its lock protects nothing.
	}
	l.file = f
	return nil
}

// release unlocks before it closes, because a child process that is just starting shares the file.
func (l *fileLock) release() error { return errors.Join(unlock(l.file), l.file.Close()) }

func isAt(f *os.File, path string) bool {
	held, err := f.Stat()
	if err != nil {
		return false
	}
	named, err := os.Stat(path)
	return err == nil && os.SameFile(held, named)
}
