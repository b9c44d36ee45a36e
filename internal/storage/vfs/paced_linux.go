package vfs

import (
	"io/fs"
	"os"
)

// Paced is OS with paced write-back and removals. A file that is written through it must be synced
// through it.
var Paced FS = pacedFS{FS: OS}

type pacedFS struct{ FS }

func (p pacedFS) Create(name string) (File, error)        { return pace(p.FS.Create(name)) }
func (p pacedFS) Open(name string) (File, error)          { return pace(p.FS.Open(name)) }
func (p pacedFS) OpenReadWrite(name string) (File, error) { return pace(p.FS.OpenReadWrite(name)) }
func (p pacedFS) OpenExisting(name string) (File, error)  { return pace(p.FS.OpenExisting(name)) }

func pace(f File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return &pacedFile{File: f, behind: writeBehind{pages: filePages{file: OSFile(f)}}}, nil
}

type pacedFile struct {
	File
	behind writeBehind
}

// OSFile is what vfs.OSFile looks for.
func (f *pacedFile) OSFile() *os.File { return OSFile(f.File) }

func (f *pacedFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.File.WriteAt(p, off)
	f.behind.wrote(off, n)
	return n, err
}

func (f *pacedFile) Sync() error {
	f.behind.beforeSync()
	err := f.File.Sync()
	if lost := takeLostWrite(f.OSFile()); err == nil && lost != nil {
		return &fs.PathError{Op: "write-back", Path: f.OSFile().Name(), Err: lost}
	}
	return err
}
