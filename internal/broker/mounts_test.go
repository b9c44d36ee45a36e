package broker

import (
	"io"
	"os"
	"strings"

	"github.com/moldau/moldau/internal/storage/vfs"
)

// mounts is a file system for each of some top directories. That of /data also has all other paths.
type mounts map[string]vfs.FS

func (m mounts) of(path string) vfs.FS {
	for dir, fsys := range m {
		if strings.HasPrefix(path, dir) {
			return fsys
		}
	}
	return m["/data"]
}

func (m mounts) Create(p string) (vfs.File, error)        { return m.of(p).Create(p) }
func (m mounts) Open(p string) (vfs.File, error)          { return m.of(p).Open(p) }
func (m mounts) OpenReadWrite(p string) (vfs.File, error) { return m.of(p).OpenReadWrite(p) }
func (m mounts) OpenExisting(p string) (vfs.File, error)  { return m.of(p).OpenExisting(p) }
func (m mounts) Remove(p string) error                    { return m.of(p).Remove(p) }
func (m mounts) RemoveAll(p string) error                 { return m.of(p).RemoveAll(p) }
func (m mounts) MkdirAll(p string) error                  { return m.of(p).MkdirAll(p) }
func (m mounts) List(p string) ([]string, error)          { return m.of(p).List(p) }
func (m mounts) Stat(p string) (os.FileInfo, error)       { return m.of(p).Stat(p) }
func (m mounts) SyncDir(p string) error                   { return m.of(p).SyncDir(p) }
func (m mounts) SyncFS(p string) error                    { return m.of(p).SyncFS(p) }
func (m mounts) Lock(p string) (io.Closer, error)         { return m.of(p).Lock(p) }
func (m mounts) FreeInodes(p string) (int64, bool)        { return m.of(p).FreeInodes(p) }
func (m mounts) Usage(p string) (uint64, uint64, error)   { return m.of(p).Usage(p) }
func (m mounts) Rename(from, to string) error             { return m.of(from).Rename(from, to) }
func (m mounts) Chmod(p string, mode os.FileMode) error   { return m.of(p).Chmod(p, mode) }
