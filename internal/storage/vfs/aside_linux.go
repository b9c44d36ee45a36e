package vfs

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The records of Linux's asynchronous I/O, as linux/aio_abi.h has them.
type (
	ioRequest struct {
		data     uint64 // comes back in the event
		_        uint64
		op       uint16
		_        int16
		fd       uint32
		_        [3]uint64
		_        uint64
		flags    uint32
		notifyFD uint32
	}
	ioEvent struct {
		data   uint64
		_      uint64
		result int64 // 0, or an errno below it
		_      int64
	}
)

const (
	opSync       = 2 // IOCB_CMD_FSYNC
	opDataSync   = 3 // IOCB_CMD_FDSYNC, since Linux 4.18
	flagNotifyFD = 1 // IOCB_FLAG_RESFD

	// asideMax is how many files the kernel's threads sync at a time for us: two data directories full of package log's. Each of
	// them keeps a descriptor, of the sixteenth of all that a broker leaves free.
	asideMax = 32
)

// errNotAside says that the kernel's threads do not sync a file, or not now.
var errNotAside = errors.New("the kernel cannot sync this file asynchronously")

// aside has threads of the kernel sync files, while who wants it waits as for a socket. A goroutine in fdatasync(2) keeps its P
// until Go's monitor thread takes it away: where all Ps are kept so, every other goroutine waits.
type aside struct {
	context uintptr // of io_setup(2)

	// mu is a leaf.
	mu    sync.Mutex
	syncs []*asideSync // by their numbers
	free  []*asideSync
}

// asideSync is one sync at a time, of whoever has taken it.
type asideSync struct {
	request ioRequest
	done    *os.File // an eventfd, readable once the sync has ended
	result  int64    // guarded by the aside's mu, since whoever collects first sets it
}

// theAside is made when it is first asked for. It fails where the kernel has no such thing, or does not let us have it.
var theAside = sync.OnceValues(func() (*aside, error) {
	a := &aside{}
	if _, _, errno := unix.Syscall(unix.SYS_IO_SETUP, asideMax, uintptr(unsafe.Pointer(&a.context)), 0); errno != 0 {
		return nil, fmt.Errorf("io_setup: %w", errno)
	}
	fd, err := unix.MemfdCreate("sync", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("memfd_create: %w", err)
	}
	probe := os.NewFile(uintptr(fd), "sync")
	defer probe.Close()
	return a, a.sync(probe, opDataSync)
})

// SyncsAside tells whether some Ps are left to other goroutines while files are synced, however slow their disk is.
func SyncsAside() bool {
	_, err := theAside()
	return err == nil
}

// sync is fsync or fdatasync. After an error that is errNotAside nothing has happened.
func (a *aside) sync(f *os.File, op uint16) error {
	s, err := a.take()
	if err != nil {
		return err
	}
	err = onFD(f, func(fd int) error {
		s.request.fd = uint32(fd)
		s.request.op = op
		request := &s.request
		// The kernel has read the request, and holds the file, when this returns.
		if _, _, errno := unix.RawSyscall(unix.SYS_IO_SUBMIT, a.context, 1, uintptr(unsafe.Pointer(&request))); errno != 0 {
			return errno
		}
		return nil
	})
	if err != nil {
		a.give(s)
		return fmt.Errorf("%w: %w", errNotAside, err)
	}
	var ended [8]byte
	if _, err := s.done.Read(ended[:]); err != nil {
		return fmt.Errorf("eventfd: %w", err)
	}
	return a.collect(s)
}

func (a *aside) take() (*asideSync, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if n := len(a.free); n > 0 {
		s := a.free[n-1]
		a.free = a.free[:n-1]
		return s, nil
	}
	if len(a.syncs) == asideMax {
		return nil, errNotAside
	}
	fd, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("%w: eventfd: %w", errNotAside, err)
	}
	s := &asideSync{
		request: ioRequest{data: uint64(len(a.syncs)), flags: flagNotifyFD, notifyFD: uint32(fd)},
		done:    os.NewFile(uintptr(fd), "eventfd"),
	}
	a.syncs = append(a.syncs, s)
	return s, nil
}

func (a *aside) give(s *asideSync) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.free = append(a.free, s)
}

// collect notes how all syncs went that have ended. That of s is among them, or somebody has noted it before.
func (a *aside) collect(s *asideSync) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	events := make([]ioEvent, 16)
	for n := len(events); n == len(events); {
		var err error
		if n, err = a.ended(events); err != nil {
			return err
		}
		for _, e := range events[:n] {
			a.syncs[e.data].result = e.result
		}
	}
	a.free = append(a.free, s)
	if s.result < 0 {
		return unix.Errno(-s.result)
	}
	return nil
}

// ended fills events with syncs that have ended, and returns how many there were.
func (a *aside) ended(events []ioEvent) (int, error) {
	for {
		n, _, errno := unix.RawSyscall6(unix.SYS_IO_GETEVENTS, a.context, 0, uintptr(len(events)), uintptr(unsafe.Pointer(&events[0])), 0, 0)
		switch errno {
		case 0:
			return int(n), nil
		case unix.EINTR: // none had ended, and a signal is pending, of which Go's scheduler sends many
		default:
			return 0, fmt.Errorf("io_getevents: %w", errno)
		}
	}
}

// keeping counts the syncs that keep a P.
var keeping atomic.Int32

func syncData(f *os.File) error { return syncHereOrAside(f, unix.Fdatasync, opDataSync) }

func syncNames(dir *os.File) error {
	if err := syncHereOrAside(dir, unix.Fsync, opSync); err != nil {
		return &os.PathError{Op: "sync", Path: dir.Name(), Err: err}
	}
	return nil
}

// syncHereOrAside makes the call itself as long as half the Ps are left to others, because a kernel
// thread takes two more wake-ups.
func syncHereOrAside(f *os.File, call func(fd int) error, op uint16) error {
	if keeping.Add(1) > int32(runtime.GOMAXPROCS(0)/2) {
		keeping.Add(-1)
		if a, err := theAside(); err == nil {
			if err := a.sync(f, op); !errors.Is(err, errNotAside) {
				return err
			}
		}
		keeping.Add(1)
	}
	defer keeping.Add(-1)
	return onFD(f, call)
}
