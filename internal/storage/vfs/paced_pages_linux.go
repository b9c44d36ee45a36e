package vfs

import (
	"errors"
	"os"
	"strconv"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// filePages implements pages with sync_file_range. If the file has been closed or the call is not
// supported, it does nothing, and Linux writes the pages in its own time.
type filePages struct{ file *os.File }

func (p filePages) device() *device {
	id, _ := identify(p.file) // any device will do for a closed file
	return deviceFor(id.device)
}

// start ignores errors, as the kernel's own write-back does: the next sync reports lost pages.
func (p filePages) start(off, n int64) {
	_ = onFD(p.file, func(fd int) error { return unix.SyncFileRange(fd, off, n, unix.SYNC_FILE_RANGE_WRITE) })
}

func (p filePages) await(off, n int64) {
	p.reopened(os.O_RDONLY, func(fd int) error { return unix.SyncFileRange(fd, off, n, unix.SYNC_FILE_RANGE_WAIT_BEFORE) })
}

// flush uses msync, which is an fdatasync of a range. One of the whole file would write its backlog.
func (p filePages) flush(off int64) {
	p.reopened(os.O_RDWR, func(fd int) error {
		size := os.Getpagesize()
		page, err := unix.Mmap(fd, off-off%int64(size), size, unix.PROT_READ, unix.MAP_SHARED)
		if err != nil {
			return err
		}
		return errors.Join(unix.Msync(page, unix.MS_SYNC), unix.Munmap(page))
	})
}

// reopened opens the file again for a call that waits for the disk. Linux reports a failed
// write-back once to each open file, so a wait on the writer's would make its next sync succeed
// although data is lost.
func (p filePages) reopened(flag int, wait func(fd int) error) {
	var again *os.File
	err := onFD(p.file, func(fd int) (err error) {
		again, err = openFile("/proc/self/fd/"+strconv.Itoa(fd), flag)
		return err
	})
	if err != nil {
		return
	}
	defer again.Close()
	err = onFD(again, wait)
	if errors.Is(err, unix.EIO) || errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		noteLostWrite(again, err)
	}
}

// lostWrites holds the errors that filePages has seen and no sync has returned. Linux does not report
// them to a file that is opened afterwards.
var lostWrites struct {
	any    atomic.Bool
	byFile sync.Map // fileID to error
}

func noteLostWrite(f *os.File, cause error) {
	if id, err := identify(f); err == nil {
		lostWrites.byFile.Store(id, cause)
		lostWrites.any.Store(true)
	}
}

// takeLostWrite returns the error of a failed write-back of f, once.
func takeLostWrite(f *os.File) error {
	if !lostWrites.any.Load() {
		return nil
	}
	id, err := identify(f)
	if cause, lost := lostWrites.byFile.LoadAndDelete(id); lost {
		return cause.(error)
	}
	return err
}

type fileID struct{ device, inode uint64 }

func identify(f *os.File) (fileID, error) {
	st, err := fstat(f)
	return fileID{device: uint64(st.Dev), inode: st.Ino}, err
}

func fstat(f *os.File) (st unix.Stat_t, err error) {
	err = onFD(f, func(fd int) error { return unix.Fstat(fd, &st) })
	return st, err
}
