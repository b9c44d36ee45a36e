package vfs

import (
	"io/fs"
	"os"
	"path/filepath"
)

// Paced returns OS with paced write-back and removals. They give way to syncs and renames in
// directories that are named urgentDir. A file that is written through it must be synced through it.
func Paced(urgentDir string) FS { return pacedFS{FS: OS, urgentDir: urgentDir} }

type pacedFS struct {
	FS
	urgentDir string
}

func (p pacedFS) Create(name string) (File, error)        { return p.open(p.FS.Create, name) }
func (p pacedFS) Open(name string) (File, error)          { return p.open(p.FS.Open, name) }
func (p pacedFS) OpenReadWrite(name string) (File, error) { return p.open(p.FS.OpenReadWrite, name) }
func (p pacedFS) OpenExisting(name string) (File, error)  { return p.open(p.FS.OpenExisting, name) }

func (p pacedFS) open(open func(string) (File, error), name string) (File, error) {
	f, err := open(name)
	if err != nil {
		return nil, err
	}
	return &pacedFile{
		File:     f,
		behind:   writeBehind{pages: filePages{file: OSFile(f)}},
		priority: p.priorityIn(filepath.Dir(name)),
	}, nil
}

func (p pacedFS) SyncDir(dir string) error {
	return p.priorityIn(dir).run(func() error { return p.FS.SyncDir(dir) })
}

func (p pacedFS) Rename(oldName, newName string) error {
	return p.priorityIn(filepath.Dir(newName)).run(func() error { return p.FS.Rename(oldName, newName) })
}

// priorityIn returns nil unless dir is urgent.
func (p pacedFS) priorityIn(dir string) *priority {
	if filepath.Base(dir) != p.urgentDir {
		return nil
	}
	info, err := os.Stat(dir)
	if err != nil {
		return nil // the operation reports it
	}
	return &deviceFor(DeviceOf(info)).priority
}

type pacedFile struct {
	File
	behind   writeBehind // not used for an urgent file
	priority *priority   // nil unless the file is urgent
}

// OSFile is what vfs.OSFile looks for.
func (f *pacedFile) OSFile() *os.File { return OSFile(f.File) }

func (f *pacedFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.File.WriteAt(p, off)
	if f.priority == nil {
		f.behind.wrote(off, n)
	}
	return n, err
}

func (f *pacedFile) Sync() error {
	f.behind.beforeSync()
	err := f.priority.run(f.File.Sync)
	if lost := takeLostWrite(f.OSFile()); err == nil && lost != nil {
		return &fs.PathError{Op: "write-back", Path: f.OSFile().Name(), Err: lost}
	}
	return err
}
