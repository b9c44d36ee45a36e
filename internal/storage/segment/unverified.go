package segment

import (
	"io"
	"slices"
	"sync"
	"sync/atomic"
)

// logFile is the readable side of an open log file.
type logFile struct {
	io.ReaderAt
	unverified unverified
}

// unverified tracks the bytes of an open log file whose checksums have not been verified.
//
// Everything that the file held when it was opened starts out unverified, because it may have
// decayed on disk. Later appends were verified in memory. The first read of a range verifies it,
// and later reads send it as it is. Idle files are closed soon, so cold data is verified again.
type unverified struct {
	end atomic.Int64 // of the last range, or 0; reads from here on take no lock

	mu struct {
		sync.Mutex             // leaf
		ranges     []byteRange // sorted, and neither overlapping nor adjacent
	}
}

// byteRange is the bytes of a file in [from, to).
type byteRange struct{ from, to int64 }

// unverifiedRangesMax limits the number of ranges. Beyond it they are merged into one, so some
// bytes are verified twice.
const unverifiedRangesMax = 64

// overlaps reports whether any byte of r is unverified.
func (u *unverified) overlaps(r byteRange) bool {
	if r.from >= u.end.Load() {
		return false
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	i := u.after(r.from)
	return i < len(u.mu.ranges) && u.mu.ranges[i].from < r.to
}

// after returns the index of the first range that ends after pos. The caller holds mu.
func (u *unverified) after(pos int64) int {
	i, _ := slices.BinarySearchFunc(u.mu.ranges, pos, func(r byteRange, pos int64) int {
		if r.to <= pos {
			return -1
		}
		return 1
	})
	return i
}

// add marks r as unverified.
func (u *unverified) add(r byteRange) {
	if r.from >= r.to {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	first := u.after(r.from - 1) // includes a range that ends where r starts
	last := first
	for ; last < len(u.mu.ranges) && u.mu.ranges[last].from <= r.to; last++ {
		r.from = min(r.from, u.mu.ranges[last].from)
		r.to = max(r.to, u.mu.ranges[last].to)
	}
	u.replaceLocked(first, last, r)
}

// remove marks r as verified.
func (u *unverified) remove(r byteRange) {
	u.mu.Lock()
	defer u.mu.Unlock()
	first := u.after(r.from)
	last := first
	var left []byteRange
	for ; last < len(u.mu.ranges) && u.mu.ranges[last].from < r.to; last++ {
		if was := u.mu.ranges[last]; was.from < r.from {
			left = append(left, byteRange{from: was.from, to: r.from})
		}
		if was := u.mu.ranges[last]; was.to > r.to {
			left = append(left, byteRange{from: r.to, to: was.to})
		}
	}
	u.replaceLocked(first, last, left...)
}

func (u *unverified) replaceLocked(first, last int, by ...byteRange) {
	ranges := slices.Replace(u.mu.ranges, first, last, by...)
	if n := len(ranges); n > unverifiedRangesMax {
		ranges = append(ranges[:0], byteRange{from: ranges[0].from, to: ranges[n-1].to})
	}
	u.mu.ranges = ranges
	var end int64
	if n := len(ranges); n > 0 {
		end = ranges[n-1].to
	}
	u.end.Store(end)
}
