package log

import (
	"container/list"
	"sync"
	"sync/atomic"

	"github.com/moldau/moldau/internal/storage/vfs"
)

// fileCache bounds how many segment and index files are open at once. A file is opened by
// whoever needs it first and closed when it has not been used lately: soon where the cache is over
// its bound, else after a minute or two. A file in use is never closed under its user: users hold references.
// One with unsynced bytes stays open within the bound: Linux need not report a failed write-back to a handle
// that is opened later, and a sync through it would vouch for what is lost.
//
// Using an open file takes no lock that is shared between files. The order of closing is that
// of a clock: a file used since the hand last passed gets another round.
type fileCache struct {
	fs      vfs.FS
	openMax int          // with those lent; more only while every open file is in use
	lent    atomic.Int64 // descriptors that others have of openMax

	mu struct {
		sync.Mutex           // leaf; never held across a call of fs
		ring       list.List // of *cachedFile, those that have a handle; the hand is at the front
	}
}

func newFileCache(fs vfs.FS, openMax int) *fileCache {
	return &fileCache{fs: fs, openMax: max(openMax, 1)}
}

// keepMax is how many files may stay open.
func (c *fileCache) keepMax() int { return max(c.openMax-int(c.lent.Load()), 1) }

// lend leaves n descriptors more to others; below 0 it takes them back.
func (c *fileCache) lend(n int) {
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
	handle atomic.Pointer[fileHandle] // nil while closed
	used   atomic.Bool                // since the hand of the cache last passed
	elem   *list.Element              // guarded by fileCache.mu; nil while not in the ring

	unsynced atomic.Bool // bytes were written that no sync has made durable; set with Log.mu held
}

// fileHandle is an open file and those who use it.
type fileHandle struct {
	vfs.File
	refs      atomic.Int32 // users, and one for the cache while it keeps the file; closed at 0
	unchecked unchecked
}

func (h *fileHandle) acquire() bool {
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

// release gives a reference back. Nothing can be done about a failed close: what must be
// durable has been synced before.
func (h *fileHandle) release() {
	if h.refs.Add(-1) == 0 {
		_ = h.Close()
	}
}

// cached returns the open file with a reference for the caller, or nil where it is closed.
func (f *cachedFile) cached() *fileHandle {
	h := f.handle.Load()
	if h == nil || !h.acquire() {
		return nil
	}
	if !f.used.Load() {
		f.used.Store(true)
	}
	return h
}

// inUse tells whether somebody other than the cache holds the file.
func (f *cachedFile) inUse() bool {
	h := f.handle.Load()
	return h != nil && h.refs.Load() > 1
}

// put makes file the open file of f, for which it must have none, and returns a reference. The first bytes of it are to be checked
// when they are read, as many as unchecked says. Where another caller was faster its file stays and this one is closed.
func (c *fileCache) put(f *cachedFile, file vfs.File, unchecked int64) *fileHandle {
	h := &fileHandle{File: file}
	h.refs.Store(2)
	h.unchecked.add(byteRange{0, unchecked})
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

// closeIdle closes the synced files that nobody has used since the hand last passed them.
func (c *fileCache) closeIdle() {
	c.mu.Lock()
	unused := c.takeUnusedLocked(0, c.mu.ring.Len())
	c.mu.Unlock()
	releaseAll(unused)
}

func releaseAll(handles []*fileHandle) {
	for _, h := range handles {
		h.release()
	}
}

// takeUnusedLocked takes files that nobody uses out of the ring until keep are left or the hand has
// passed so many, and returns their handles for release.
func (c *fileCache) takeUnusedLocked(keep, passed int) []*fileHandle {
	var out []*fileHandle
	ring, keepMax := &c.mu.ring, c.keepMax()
	for ; ring.Len() > keep && passed > 0; passed-- {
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

func (c *fileCache) takeLocked(f *cachedFile) *fileHandle {
	c.mu.ring.Remove(f.elem)
	f.elem = nil
	return f.handle.Swap(nil)
}

// drop closes the file as soon as nobody uses it. The next use opens it by name again.
func (c *fileCache) drop(f *cachedFile) {
	c.mu.Lock()
	var h *fileHandle
	if f.elem != nil {
		h = c.takeLocked(f)
	}
	c.mu.Unlock()
	if h != nil {
		h.release()
	}
}

// open returns how many files the cache keeps open.
func (c *fileCache) open() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.ring.Len()
}
