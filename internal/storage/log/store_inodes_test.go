package log

import (
	"errors"
	"path"
	"syscall"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// fewInodes is a file system that reports 600 inodes.
type fewInodes struct{ vfs.FS }

func (f fewInodes) FreeInodes(string) (int64, bool) { return 600 - f.count("/a"), true }

func (f fewInodes) count(name string) int64 {
	n := int64(1)
	children, _ := f.List(name) // a file has none
	for _, child := range children {
		n += f.count(path.Join(name, child))
	}
	return n
}

func TestDiskIsFullBeforeItsInodesRunOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := fewInodes{vfs.NewMem()}
		s := openedStore(t, storeConfig(disk, "/a"))
		defer closedStore(t, s)
		s.Start()
		synctest.Wait()
		for i := range int32(500) {
			l := createdLog(t, s, partition("wide", i))
			if _, err := l.AppendAsLeader(storeBatch("x"), 1); err != nil && !errors.Is(err, syscall.ENOSPC) {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Hour)
		if free, _ := disk.FreeInodes("/a"); free < inodesKept || !s.AnyFull() {
			t.Fatalf("%d inodes are free, and the directory is %+v", free, s.Dirs()[0])
		}
		for i := range int32(500) {
			if err := s.Delete(partition("wide", i)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(3 * spaceCheckInterval)
		appendValues(t, createdLog(t, s, partition("next", 0)), "again")
	})
}
