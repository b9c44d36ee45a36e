package vfs

import (
	"errors"
	"io"
	"os"
)

// ErrLocked is returned by Lock if the lock is already held, by this process or another.
var ErrLocked = errors.New("locked by another process")

// FS is a file system. Storage code takes an FS instead of calling package os, so that tests can
// run it against power failures and disk errors. No change is durable until it is synced: see the
// package comment. Implementations are safe for concurrent use.
//
// Names are slash-separated paths, or OS paths as filepath builds them. Errors match
// fs.ErrNotExist, fs.ErrExist and syscall.ENOSPC with errors.Is, as they do in package os.
type FS interface {
	// Create creates or truncates a file, and opens it for reading and writing.
	Create(name string) (File, error)
	// Open opens an existing file for reading only.
	Open(name string) (File, error)
	// OpenReadWrite opens a file for reading and writing, and creates it if it is missing.
	OpenReadWrite(name string) (File, error)
	// OpenExisting opens an existing file for reading and writing.
	OpenExisting(name string) (File, error)
	// Remove removes a file or an empty directory.
	Remove(name string) error
	// RemoveAll removes a tree. A missing one is not an error.
	RemoveAll(name string) error
	// Rename moves a file or directory, replacing a file at newName.
	Rename(oldName, newName string) error
	// MkdirAll creates a directory and its missing parents.
	MkdirAll(dir string) error
	// Chmod sets the permissions of a file or directory. A file system without them does nothing.
	Chmod(name string, mode os.FileMode) error
	// List returns the names in a directory, sorted, without the directory.
	List(dir string) ([]string, error)
	// Stat describes a file or directory.
	Stat(name string) (os.FileInfo, error)
	// SyncDir makes the names in a directory durable.
	SyncDir(dir string) error
	// SyncFS makes all data and names durable on the file system that holds dir, and reports
	// write-back errors as fsync does (Linux syncfs). If the system has no such call, it does
	// nothing and returns errors.ErrUnsupported.
	SyncFS(dir string) error
	// Lock takes an exclusive lock on a file, which it creates if necessary. The lock is held until
	// Close, or until the process exits. Lock returns ErrLocked if it is already held.
	Lock(name string) (io.Closer, error)
	// Usage returns the free and total bytes of the file system that holds dir, or
	// errors.ErrUnsupported if it reports a size of 0, as ramfs and some FUSE mounts do.
	Usage(dir string) (free, total uint64, err error)
	// FreeInodes returns how many more files the file system that holds dir can have, if it has a
	// known limit.
	FreeInodes(dir string) (free int64, limited bool)
}

// File is an open file. Its methods may be called by several goroutines at once.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Sync makes the bytes and the size durable (fdatasync).
	Sync() error
	// Truncate sets the size in bytes.
	Truncate(size int64) error
	// Size returns the size in bytes.
	Size() (int64, error)
}

// OSFile returns the *os.File behind f, for zero-copy sends, or nil if there is none.
func OSFile(f File) *os.File {
	if o, ok := f.(interface{ OSFile() *os.File }); ok {
		return o.OSFile()
	}
	return nil
}
