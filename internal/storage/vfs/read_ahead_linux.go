package vfs

import (
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// readAheadReads is how many reads of the same size are prepared, up to readAheadBytesMax.
	readAheadReads    = 8
	readAheadBytesMax = 8 << 20
	// readAheadPause is the longest time between two reads of a file that is read ahead. It limits
	// the unread pages of all files together to two seconds of reading.
	readAheadPause = 2 * time.Second / readAheadReads
	// adviceBytes is the most that Linux reads for one POSIX_FADV_WILLNEED on any disk.
	adviceBytes = 128 << 10
)

// ReadAhead loads one file into the page cache ahead of a fast reader. A fetch that waits for the
// disk delays all of its partitions, and the kernel's own read-ahead is shorter than a fetch. The
// zero value is ready for concurrent use.
type ReadAhead struct {
	lastReadMs atomic.Int64
	running    atomic.Bool
}

// After notes a read of n bytes that ended at off, in a file of the given size. It does not wait
// for the disk.
func (r *ReadAhead) After(f File, off, n, size int64) {
	if n < adviceBytes || off+n > size {
		return
	}
	nowMs := time.Now().UnixMilli()
	file := OSFile(f)
	if nowMs-r.lastReadMs.Swap(nowMs) > readAheadPause.Milliseconds() || file == nil {
		return
	}
	end := min(size, off+min(n*readAheadReads, readAheadBytesMax))
	if needsDisk(file, end-1) && !r.running.Swap(true) {
		go r.load(file, off, end)
	}
}

// load ignores errors, which the read itself reports.
func (r *ReadAhead) load(f *os.File, off, end int64) {
	defer r.running.Store(false)
	for ; off < end; off += adviceBytes {
		_ = onFD(f, func(fd int) error { return unix.Fadvise(fd, off, adviceBytes, unix.FADV_WILLNEED) })
	}
}

// needsDisk reports whether the byte at off is known not to be in the page cache.
func needsDisk(f *os.File, off int64) (needs bool) {
	_ = onFD(f, func(fd int) error {
		var b [1]byte
		_, err := unix.Preadv2(fd, [][]byte{b[:]}, off, unix.RWF_NOWAIT)
		needs = err == unix.EAGAIN
		return nil
	})
	return needs
}
