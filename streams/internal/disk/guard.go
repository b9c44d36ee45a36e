package disk

import (
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// guardFS hides failed writes of metadata: the MANIFEST, the markers that name it, and directories.
// Pebble cannot undo the change that it was recording, and panics on a goroutine of its own.
//
// The first such failure stops the engine and freezes the disk. Until Pebble is closed, it believes
// that it writes metadata and removes files, while the disk stays as a crash would have left it.
type guardFS struct {
	vfs.FS
	fail   func(error)
	frozen atomic.Bool
}

// try runs write unless the disk is frozen, and reports whether it ran and succeeded.
func (fs *guardFS) try(write func() error) bool {
	if fs.frozen.Load() {
		return false
	}
	err := write()
	if err != nil {
		fs.frozen.Store(true)
		fs.fail(err)
	}
	return err == nil
}

func (fs *guardFS) Unwrap() vfs.FS { return fs.FS }

func (fs *guardFS) Create(path string, category vfs.DiskWriteCategory) (f vfs.File, err error) {
	if name := fs.PathBase(path); !strings.HasPrefix(name, "MANIFEST-") && !strings.HasPrefix(name, "marker.") {
		return fs.FS.Create(path, category)
	}
	if !fs.try(func() error { f, err = fs.FS.Create(path, category); return err }) {
		f = vfs.NewMemFile(nil)
	}
	return guardFile{f, fs}, nil
}

func (fs *guardFS) OpenDir(path string) (vfs.File, error) {
	dir, err := fs.FS.OpenDir(path)
	if err != nil {
		return nil, err
	}
	return guardFile{dir, fs}, nil
}

func (fs *guardFS) Remove(path string) error {
	if fs.frozen.Load() {
		return nil
	}
	return fs.FS.Remove(path)
}

type guardFile struct {
	vfs.File
	fs *guardFS
}

func (f guardFile) Write(p []byte) (int, error) {
	f.fs.try(func() error { _, err := f.File.Write(p); return err })
	return len(p), nil
}

func (f guardFile) Sync() error {
	f.fs.try(f.File.Sync)
	return nil
}

// Close can be where a network file system reports a failed write.
func (f guardFile) Close() error {
	err := f.File.Close()
	f.fs.try(func() error { return err })
	return nil
}
