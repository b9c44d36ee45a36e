package segment

import (
	"container/list"
	"sync"
	"sync/atomic"

	"github.com/moldau/moldau/internal/storage/vfs"
)

// FileCache limits the number of open segment and index files. All logs of a store share one.
//
// A file is opened on first use, and closed when it has not been used recently: at once if the
// cache is over its limit, and otherwise by CloseIdle. Users hold references, so a file is never
// closed while it is in use. A file with unsynced writes stays open unless the cache is over its
// limit. Linux need not report a failed write-back to a descriptor that is opened later, so a sync
// through that descriptor could succeed although data was lost.
//
// Eviction uses the clock algorithm: a file that was used since the hand last passed it gets
// another round. Using an open file therefore takes no lock that is shared between files.
type FileCache struct {
	fs      vfs.FS
	openMax int          // includes lent; exceeded only while every open file is in use
	lent    atomic.Int64 // descriptors that are lent to other users

	mu struct {
		sync.Mutex           // leaf; never held during I/O
		ring       list.List // the open *cachedFile values; the hand is at the front
	}
}

// NewFileCache returns a cache that keeps at most openMax files open.
func NewFileCache(fs vfs.FS, openMax int) *FileCache {
	return &FileCache{fs: fs, openMax: max(openMax, 1)}
}

// keepMax returns the number of files that may stay open.
func (c *FileCache) keepMax() int { return max(c.openMax-int(c.lent.Load()), 1) }

// Lend lowers the limit by n descriptors, for use by others such as connections. A negative n takes
// them back.
func (c *FileCache) Lend(n int) {
	c.lent.Add(int64(n))
	if n <= 0 {
		return
	}
	c.mu.Lock()
	unused := c.takeUnusedLocked(c.keepMax(), 2*c.mu.ring.Len())
	c.mu.Unlock()
	releaseAll(unused)
}

// cachedFile is one file that may be open. The zero value is a closed file.
type cachedFile struct {
	handle atomic.Pointer[Handle] // nil while closed
	used   atomic.Bool            // since the clock hand last passed
	elem   *list.Element          // guarded by FileCache.mu; nil while not in the ring

	unsynced atomic.Bool // has writes that no sync has covered; set by the segment's writer
}

// Handle is a reference-counted open file. Users call Release, never Close.
type Handle struct {
	vfs.File
	refs  atomic.Int32 // one for each user, plus one while the cache holds it; closed at 0
	log   logFile      // reads File; used only for log files
	ahead vfs.ReadAhead
}

func (h *Handle) acquire() bool {
	for {
		n := h.refs.Load()
		if n == 0 {
			return false
		}
		if h.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// Release drops a reference. An error from closing is ignored, because everything that must be
// durable has been synced before.
func (h *Handle) Release() {
	if h.refs.Add(-1) == 0 {
		_ = h.Close()
	}
}

// cached returns a new reference to the open file, or nil if it is closed.
func (f *cachedFile) cached() *Handle {
	h := f.handle.Load()
	if h == nil || !h.acquire() {
		return nil
	}
	if !f.used.Load() {
		f.used.Store(true)
	}
	return h
}

// inUse reports whether anyone other than the cache holds the file.
func (f *cachedFile) inUse() bool {
	h := f.handle.Load()
	return h != nil && h.refs.Load() > 1
}

// put caches a newly opened file and returns a reference to it. Its first unverifiedBytes bytes are
// verified when they are read. If another goroutine has opened f in the meantime, put closes file
// and returns the other handle.
func (c *FileCache) put(f *cachedFile, file vfs.File, unverifiedBytes int64) *Handle {
	h := &Handle{File: file}
	h.refs.Store(2)
	h.log.ReaderAt = file
	h.log.unverified.add(byteRange{from: 0, to: unverifiedBytes})
	c.mu.Lock()
	if other := f.cached(); other != nil {
		c.mu.Unlock()
		_ = file.Close()
		return other
	}
	if f.elem == nil {
		f.elem = c.mu.ring.PushBack(f)
	}
	f.used.Store(true)
	f.handle.Store(h)
	unused := c.takeUnusedLocked(c.keepMax(), 2*c.mu.ring.Len())
	c.mu.Unlock()
	releaseAll(unused)
	return h
}

// CloseIdle closes the synced files that have not been used since the clock hand last passed them.
func (c *FileCache) CloseIdle() {
	c.mu.Lock()
	unused := c.takeUnusedLocked(0, c.mu.ring.Len())
	c.mu.Unlock()
	releaseAll(unused)
}

func releaseAll(handles []*Handle) {
	for _, h := range handles {
		h.Release()
	}
}

// takeUnusedLocked evicts unused files until keep files remain or the hand has moved the given
// number of steps. The caller releases the returned handles after unlocking.
func (c *FileCache) takeUnusedLocked(keep, steps int) []*Handle {
	var out []*Handle
	ring := &c.mu.ring
	keepMax := c.keepMax()
	for ; ring.Len() > keep && steps > 0; steps-- {
		e := ring.Front()
		f := e.Value.(*cachedFile)
		if f.used.Swap(false) || f.inUse() || f.unsynced.Load() && ring.Len() <= keepMax {
			ring.MoveToBack(e)
			continue
		}
		out = append(out, c.takeLocked(f))
	}
	return out
}

func (c *FileCache) takeLocked(f *cachedFile) *Handle {
	c.mu.ring.Remove(f.elem)
	f.elem = nil
	return f.handle.Swap(nil)
}

// drop closes the file as soon as no one uses it. The next use reopens it by name.
func (c *FileCache) drop(f *cachedFile) {
	c.mu.Lock()
	var h *Handle
	if f.elem != nil {
		h = c.takeLocked(f)
	}
	c.mu.Unlock()
	if h != nil {
		h.Release()
	}
}

// Len returns the number of files that the cache keeps open.
func (c *FileCache) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.ring.Len()
}
