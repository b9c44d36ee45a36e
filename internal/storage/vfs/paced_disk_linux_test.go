//go:build loopdisk

package vfs

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/moldau/moldau/internal/base/synctest"
)

func command(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v: %s", name, args, err, out)
	}
}

// mountFailingDisk mounts a file system whose disk fails writes beyond some megabytes, until repair.
func mountFailingDisk(t *testing.T) (dir string, repair func()) {
	backing, dir := t.TempDir(), t.TempDir()
	image := filepath.Join(backing, "image")
	command(t, "mount", "-t", "tmpfs", "-o", "size=4m", "tmpfs", backing)
	t.Cleanup(func() { command(t, "umount", "-l", backing) })
	command(t, "mkfs.ext4", "-q", "-b", "4096", "-N", "32", "-O", "^has_journal", image, "100M")
	command(t, "mount", "-o", "loop,errors=continue", image, dir)
	t.Cleanup(func() { command(t, "umount", "-l", dir) })
	return dir, func() { command(t, "mount", "-o", "remount,size=200m", backing) }
}

// The kernel reports a failed write-back once. A sync must fail although the pacing saw it first.
func TestPacingHidesNoWriteError(t *testing.T) {
	for name, sync := range map[string]func(t *testing.T, dir string, f File) error{
		"the writer's descriptor": func(_ *testing.T, _ string, f File) error { return OSFile(f).Sync() },
		"the file system":         func(_ *testing.T, dir string, _ File) error { return paced.SyncFS(dir) },
		"a file that is opened later": func(t *testing.T, _ string, f File) error {
			later, err := paced.OpenExisting(OSFile(f).Name())
			must(t, err)
			defer later.Close()
			return later.Sync()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Cleanup(lostWrites.byFile.Clear)
			dir, repair := mountFailingDisk(t)
			lock, err := paced.Lock(filepath.Join(dir, ".lock"))
			must(t, err)
			defer lock.Close()
			f, err := paced.Create(filepath.Join(dir, "segment"))
			must(t, err)
			defer f.Close()
			const size = 16 * chunkBytes
			_, err = OSFile(f).WriteAt(make([]byte, size), 0)
			must(t, err)
			p := filePages{file: OSFile(f)}
			p.start(0, size)
			p.await(0, size)
			repair()
			p.flush(0)
			if sync(t, dir, f) == nil {
				t.Error("the sync succeeded although data is lost")
			}
		})
	}
}

func TestPacingWritesOnlyItsRange(t *testing.T) {
	dir, repair := mountFailingDisk(t)
	repair()
	f, err := os.Create(filepath.Join(dir, "segment"))
	must(t, err)
	defer f.Close()
	_, err = f.Write(make([]byte, 4*chunkBytes))
	must(t, err)
	p := filePages{file: f}
	p.start(0, 2*chunkBytes)
	p.await(0, 2*chunkBytes)
	p.flush(0)
	left, err := unsynced(f)
	must(t, err)
	if got := left * uint64(unix.Getpagesize()); got != 2*chunkBytes {
		t.Errorf("%d bytes are not written, want the second half", got)
	}
}

func TestReadAheadLoadsWhatAFastReaderNeedsNext(t *testing.T) {
	dir, repair := mountFailingDisk(t)
	repair()
	const read, size = 1 << 20, 64 << 20
	must(t, ReplaceFile(OS, dir, "segment", make([]byte, size)))
	f, err := OS.Open(filepath.Join(dir, "segment"))
	must(t, err)
	defer f.Close()
	fd := int(OSFile(f).Fd())
	must(t, unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED))
	synctest.Test(t, func(t *testing.T) {
		var ahead ReadAhead
		cachedAfter := func(off int64) int {
			ahead.After(f, off, read, size)
			synctest.Wait()
			var st unix.Cachestat_t
			must(t, unix.Cachestat(uint(fd), &unix.CachestatRange{}, &st, 0))
			return int(st.Cache) * unix.Getpagesize()
		}
		if got := cachedAfter(read); got != 0 {
			t.Errorf("a single read has loaded %d bytes", got)
		}
		if got := cachedAfter(2 * read); got != readAheadBytesMax {
			t.Errorf("the second read has loaded %d bytes", got)
		}
	})
}
