package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

func requireAside(t *testing.T) *aside {
	t.Helper()
	a, err := theAside()
	if err != nil {
		t.Skipf("this kernel does not sync aside: %v", err)
	}
	return a
}

// unsynced returns how many pages of f the disk does not have.
func unsynced(f *os.File) (uint64, error) {
	var st unix.Cachestat_t
	err := onFD(f, func(fd int) error { return unix.Cachestat(uint(fd), &unix.CachestatRange{}, &st, 0) })
	return st.Dirty + st.Writeback, err
}

func createDirty(t *testing.T, name string) *os.File {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), name))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	if _, err := f.Write(make([]byte, 1<<20)); err != nil {
		t.Fatal(err)
	}
	return f
}

// TestAsideSyncs has more files synced at a time than the kernel takes from us: when a sync returns, the disk has its file.
func TestAsideSyncs(t *testing.T) {
	a := requireAside(t)
	f := createDirty(t, "first")
	n, err := unsynced(f)
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) || errors.Is(err, unix.EOPNOTSUPP) {
		t.Skipf("this kernel does not tell what is in its cache: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	if n == 0 {
		t.Skip("the temporary directory has no disk, or wrote at once")
	}
	if err := syncData(f); err != nil {
		t.Fatal(err)
	}
	if n, err = unsynced(f); err != nil {
		t.Fatal(err)
	}
	if n > 0 {
		t.Skip("the temporary directory has no disk")
	}

	var wg sync.WaitGroup
	for range asideMax + 40 {
		f := createDirty(t, "log")
		wg.Go(func() {
			for range 3 {
				if _, err := f.Write([]byte("more")); err != nil {
					t.Error(err)
				}
				err := a.sync(f, opDataSync)
				if errors.Is(err, errNotAside) {
					continue // too many at a time
				}
				if err != nil {
					t.Error(err)
				}
				if n, err := unsynced(f); err != nil || n > 0 {
					t.Errorf("%d pages are not on the disk after a sync, %v", n, err)
				}
			}
		})
	}
	wg.Wait()
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.free) != len(a.syncs) {
		t.Errorf("%d of %d syncs are free after all have ended", len(a.free), len(a.syncs))
	}
}

// signalThread has a timer of the kernel send SIGURG to the calling thread every 50 us. It reaches system calls too short for another thread to hit.
func signalThread(t *testing.T) {
	t.Helper()
	event := struct { // struct sigevent
		_              uint64
		signal, notify int32
		thread         int32
		_              [44]byte
	}{signal: int32(unix.SIGURG), notify: 4 /* SIGEV_THREAD_ID */, thread: int32(unix.Gettid())}
	var timer int32
	if _, _, errno := unix.Syscall(unix.SYS_TIMER_CREATE, unix.CLOCK_MONOTONIC, uintptr(unsafe.Pointer(&event)), uintptr(unsafe.Pointer(&timer))); errno != 0 {
		t.Fatalf("timer_create: %v", errno)
	}
	t.Cleanup(func() { _, _, _ = unix.Syscall(unix.SYS_TIMER_DELETE, uintptr(timer), 0, 0) })
	every := unix.NsecToTimespec(50_000)
	spec := [2]unix.Timespec{every, every} // struct itimerspec
	if _, _, errno := unix.Syscall6(unix.SYS_TIMER_SETTIME, uintptr(timer), 0, uintptr(unsafe.Pointer(&spec)), 0, 0, 0); errno != 0 {
		t.Fatalf("timer_settime: %v", errno)
	}
}

// TestAsideBearsSignals collects while signals come: the kernel answers EINTR where no sync has ended.
func TestAsideBearsSignals(t *testing.T) {
	a := requireAside(t)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	signalThread(t)
	events := make([]ioEvent, 1)
	for range 300_000 {
		if _, err := a.ended(events); err != nil {
			t.Fatal(err)
		}
	}
}

// TestAsideCannot gives it files that have nothing to sync: they get the answer of fdatasync, whoever gives it.
func TestAsideCannot(t *testing.T) {
	a := requireAside(t)
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if err := a.sync(w, opDataSync); !errors.Is(err, errNotAside) {
		t.Errorf("a pipe: %v", err)
	}
	keeping.Add(1 << 20) // as if all Ps were kept: syncData tries aside first
	defer keeping.Add(-1 << 20)
	if err := syncData(w); !errors.Is(err, unix.EINVAL) {
		t.Errorf("a pipe: %v, and fdatasync says EINVAL", err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if err := syncData(w); err == nil {
		t.Error("a closed file was synced")
	}
}
