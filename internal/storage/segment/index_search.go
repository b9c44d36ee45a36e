package segment

import (
	"io"
	"sync"

	"github.com/moldau/moldau/internal/storage/fileio"
)

// windowBytes is the size of one read during an index search or a scan of batch headers.
const windowBytes = 4096

// windows pools read buffers, because a buffer that is passed to an io.ReaderAt escapes to the heap.
var windows = sync.Pool{New: func() any { return new([windowBytes]byte) }}

// rawEntry holds an encoded entry of either index. It is passed by value to avoid an allocation.
type rawEntry [max(offsetEntryBytes, timeEntryBytes)]byte

// indexQuery asks for the last entry whose key is at most target.
type indexQuery struct {
	key    func(entry []byte) int64
	target int64

	// The entry is expected at the fraction part/of of the index. The search reads there first.
	part, of int64
}

// indexSource is an offset or time index as a Reader sees it.
type indexSource interface {
	// floor runs a query. The keys of a damaged index may be out of order, so callers can rely
	// only on getting some entry whose key is at most the target, or none.
	floor(q indexQuery) (e rawEntry, found bool, err error)
}

// indexFile is a fixed number of index entries behind an io.ReaderAt.
type indexFile struct {
	file       io.ReaderAt
	entries    int
	entryBytes int
}

// floor reads one window at a time: first around the expected entry, then by bisection.
func (x *indexFile) floor(q indexQuery) (e rawEntry, found bool, err error) {
	w := windows.Get().(*[windowBytes]byte)
	defer windows.Put(w)
	perWindow := windowBytes / x.entryBytes
	guess := int(int64(x.entries) * q.part / q.of)
	lo, hi := 0, x.entries // the result is e, or an entry in [lo, hi)
	for lo < hi {
		from := max(lo, min(guess-perWindow/2, hi-perWindow))
		n := min(perWindow, hi-from)
		window := w[:n*x.entryBytes]
		if err := fileio.ReadFull(x.file, window, int64(from*x.entryBytes)); err != nil {
			return e, false, err
		}
		i := floorIn(window, x.entryBytes, q)
		if i < 0 {
			hi = from
		} else {
			copy(e[:], window[i*x.entryBytes:(i+1)*x.entryBytes])
			found = true
			lo = from + n
			if i < n-1 {
				break
			}
		}
		guess = lo + (hi-lo)/2
	}
	return e, found, nil
}

// floorIn returns the number of the entry in p that matches the query, or -1 if there is none.
func floorIn(p []byte, entryBytes int, q indexQuery) int {
	lo, hi := 0, len(p)/entryBytes
	for lo < hi {
		mid := int(uint(lo+hi) / 2)
		if q.key(p[mid*entryBytes:]) <= q.target {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo - 1
}
