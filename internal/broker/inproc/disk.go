package inproc

import (
	"os"
	"sync/atomic"

	"github.com/moldau/moldau/internal/storage/vfs"
)

// disk is the file system of one run of a node. After cut, every change fails; reading, closing and
// unlocking still work, so that the node can be taken apart.
type disk struct {
	vfs.FS
	noSync bool // syncs succeed without doing anything
	isCut  atomic.Bool
}

func (d *disk) cut() { d.isCut.Store(true) }

func (d *disk) change(do func() error) error {
	if d.isCut.Load() {
		return errCrashed
	}
	return do()
}

func (d *disk) sync(do func() error) error {
	if d.noSync {
		do = func() error { return nil }
	}
	return d.change(do)
}

func (d *disk) open(open func(string) (vfs.File, error), name string) (vfs.File, error) {
	if d.isCut.Load() {
		return nil, errCrashed
	}
	f, err := open(name)
	if err != nil {
		return nil, err
	}
	return &diskFile{f, d}, nil
}

func (d *disk) Create(name string) (vfs.File, error)        { return d.open(d.FS.Create, name) }
func (d *disk) Open(name string) (vfs.File, error)          { return d.open(d.FS.Open, name) }
func (d *disk) OpenReadWrite(name string) (vfs.File, error) { return d.open(d.FS.OpenReadWrite, name) }
func (d *disk) OpenExisting(name string) (vfs.File, error)  { return d.open(d.FS.OpenExisting, name) }

func (d *disk) Remove(name string) error {
	return d.change(func() error { return d.FS.Remove(name) })
}

func (d *disk) RemoveAll(name string) error {
	return d.change(func() error { return d.FS.RemoveAll(name) })
}

func (d *disk) Rename(oldName, newName string) error {
	return d.change(func() error { return d.FS.Rename(oldName, newName) })
}

func (d *disk) MkdirAll(dir string) error {
	return d.change(func() error { return d.FS.MkdirAll(dir) })
}

func (d *disk) SyncDir(dir string) error { return d.sync(func() error { return d.FS.SyncDir(dir) }) }
func (d *disk) SyncFS(dir string) error  { return d.sync(func() error { return d.FS.SyncFS(dir) }) }

type diskFile struct {
	vfs.File
	disk *disk
}

// OSFile is what vfs.OSFile looks for. The server only reads from it.
func (f *diskFile) OSFile() *os.File { return vfs.OSFile(f.File) }

func (f *diskFile) WriteAt(p []byte, off int64) (int, error) {
	if f.disk.isCut.Load() {
		return 0, errCrashed
	}
	return f.File.WriteAt(p, off)
}

func (f *diskFile) Truncate(size int64) error {
	return f.disk.change(func() error { return f.File.Truncate(size) })
}

func (f *diskFile) Sync() error { return f.disk.sync(f.File.Sync) }
