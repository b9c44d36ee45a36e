package vfs

import (
	"slices"
	"sync"
	"sync/atomic"
)

const (
	// windowChunks is the number of chunks that a disk has at a time.
	windowChunks = 8
	// flushChunks is the number of chunks after which the disk's write cache is flushed. Every sync
	// waits for all of that cache, which on a virtual machine can hold gigabytes.
	flushChunks = 16
	// unflushedChunksMax is the number of chunks that may be written beside a slow flush.
	unflushedChunksMax = 64
	// backlogChunksMax is the number of chunks that may wait for a disk. Beyond it, writers are slowed
	// to the disk's rate, before Linux starts a write-back of its own.
	backlogChunksMax = 512
	// removalsMax is the number of large files that are freed at a time.
	removalsMax = 4
)

// device paces the bulk I/O of this process on one file system, so that the disk's queue stays
// short. A small sync, such as the quorum's, waits for that queue several times (ADR 0084).
//
// It has goroutines only while there is work.
type device struct {
	priority priority
	backlog  struct {
		sync.Mutex                // leaf
		files      []*writeBehind // once for each chunk, oldest first; some may be written already
		draining   bool           // the goroutine is running
	}
	window struct {
		sync.Mutex // held during I/O; ordered before writeBehind.mu
		started    []chunk
		unflushed  int // chunks that were written since the last flush began
	}
	flushing    sync.Mutex              // held by the goroutine that flushes; ordered after window
	removals    [removalsMax]sync.Mutex // held during I/O
	nextRemoval atomic.Uint32
}

// devices maps a device number to its *device.
var devices sync.Map

func deviceFor(number uint64) *device {
	d, ok := devices.Load(number)
	if !ok {
		d, _ = devices.LoadOrStore(number, new(device))
	}
	return d.(*device)
}

// enqueue adds one chunk of a file to the backlog. If that is full, the caller writes the oldest.
func (d *device) enqueue(w *writeBehind) {
	d.backlog.Lock()
	d.backlog.files = append(d.backlog.files, w)
	if !d.backlog.draining {
		d.backlog.draining = true
		go d.drain()
	}
	if len(d.backlog.files) <= backlogChunksMax {
		d.backlog.Unlock()
		return
	}
	oldest := d.dequeueLocked()
	d.backlog.Unlock()
	d.writeChunks(oldest, 1)
}

func (d *device) drain() {
	d.backlog.Lock()
	defer d.backlog.Unlock()
	for len(d.backlog.files) > 0 {
		w := d.dequeueLocked()
		d.dropLocked(w, windowChunks-1)
		d.backlog.Unlock()
		d.writeChunks(w, windowChunks) // adjacent chunks save a disk that is behind some seeks
		d.backlog.Lock()
	}
	d.backlog.draining = false
}

func (d *device) dequeueLocked() *writeBehind {
	w := d.backlog.files[0]
	d.backlog.files[0] = nil
	d.backlog.files = d.backlog.files[1:]
	return w
}

// dropLocked removes the n oldest chunks of a file from the backlog, or as many as it has. Left there
// after they are written, they would slow writers before the disk is far behind.
func (d *device) dropLocked(w *writeBehind, n int) {
	for range n {
		i := slices.Index(d.backlog.files, w)
		if i < 0 {
			return
		}
		d.backlog.files = slices.Delete(d.backlog.files, i, i+1)
	}
}

// writeChunks hands up to n chunks of a file to the disk.
func (d *device) writeChunks(w *writeBehind, n int64) {
	for n > 0 && d.writeChunk(w) {
		n--
	}
}

// writeChunk hands the next chunk of a file to the disk, once the window has room. It returns false
// if the file has none left.
func (d *device) writeChunk(w *writeBehind) bool {
	d.window.Lock()
	defer d.window.Unlock()
	c, ok := w.take()
	if !ok {
		return false
	}
	if len(d.window.started) == windowChunks {
		d.awaitOldestLocked()
	}
	d.priority.yield()
	c.pages.start(c.off, c.n)
	d.window.started = append(d.window.started, c)
	return true
}

// awaitOldestLocked makes room in the window. It starts a flush if one is due.
func (d *device) awaitOldestLocked() {
	c := d.window.started[0]
	d.window.started = d.window.started[1:]
	c.pages.await(c.off, c.n)
	d.window.unflushed++
	if d.window.unflushed < flushChunks {
		return
	}
	if d.window.unflushed == unflushedChunksMax {
		d.flushing.Lock()
	} else if !d.flushing.TryLock() {
		return
	}
	d.window.unflushed = 0
	go func() {
		defer d.flushing.Unlock()
		c.pages.flush(c.off)
	}()
}
