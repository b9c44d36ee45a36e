package vfs

import "sync"

// chunkBytes is the size and alignment of the pieces in which a file is handed to its disk. The
// piece that is still growing stays behind, so appends do not wait for a page that is being written.
const chunkBytes = 1 << 20

// syncChunksMax is the number of chunks that a sync writes by itself, past the device's window.
const syncChunksMax = 2

// writeBehind starts the write-back of a file while it is appended to. Left alone, Linux collects
// gigabytes and writes them in one burst. Only a sync guarantees that data is durable.
type writeBehind struct {
	pages pages

	mu struct {
		sync.Mutex       // leaf
		from, to   int64 // written, and neither handed to the disk nor left to a sync
		enqueued   int64 // the chunks below this offset are in the backlog, or were
	}
}

// pages is a file in the page cache.
type pages interface {
	// start begins the write-back of a range.
	start(off, n int64)
	// await waits until that has ended.
	await(off, n int64)
	// flush syncs the page at off, and with it the disk's write cache.
	flush(off int64)
	device() *device
}

type chunk struct {
	pages  pages
	off, n int64
}

// chunksBetween returns the number of chunks that end in (from, to].
func chunksBetween(from, to int64) int64 { return to/chunkBytes - from/chunkBytes }

// wrote records a write of n bytes at off. It blocks if the disk is far behind.
func (w *writeBehind) wrote(off int64, n int) {
	w.mu.Lock()
	if off != w.mu.to {
		w.mu.from = off
		w.mu.enqueued = off
	}
	w.mu.to = off + int64(n)
	// This write counts only with the next one, so a file that is synced after each never waits.
	due := chunksBetween(w.mu.enqueued, off)
	w.mu.enqueued = off
	w.mu.Unlock()
	for range due {
		w.pages.device().enqueue(w)
	}
}

// take removes the first chunk from the pending bytes, if it is complete.
func (w *writeBehind) take() (c chunk, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	off := w.mu.from
	end := (off/chunkBytes + 1) * chunkBytes
	if end > w.mu.to {
		return chunk{}, false
	}
	w.mu.from = end
	return chunk{pages: w.pages, off: off, n: end - off}, true
}

// beforeSync writes most of a long backlog through the device's window, and leaves the rest to the
// sync.
func (w *writeBehind) beforeSync() {
	w.mu.Lock()
	pending := chunksBetween(w.mu.from, w.mu.to)
	w.mu.Unlock()
	if pending > syncChunksMax {
		w.pages.device().writeChunks(w, pending-syncChunksMax)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.from = w.mu.to
	w.mu.enqueued = w.mu.to
}
