package server

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/moldau/moldau/internal/base/checksum"
)

// errStopped ends a wait because the connection is closed or the server is stopping.
var errStopped = errors.New("connection ended while it waited for memory")

// chunkBytes lists the size classes of pooled chunks. Each fits a batch of a round size (64 KiB, 1
// MiB, 8 MiB) with its request around it. The first class is called small, and the others large.
var chunkBytes = [...]int{80 << 10, 1<<20 + 64<<10, 8<<20 + 64<<10}

// A chunk is a buffer that request frames are read into. It belongs to one connection at a time.
type chunk struct {
	b     []byte
	class int // index in chunkBytes, or -1 for a custom size that is not pooled

	pins      int  // exchanges whose Body is in it; guarded by Conn.mu
	detached  bool // released by the reader, so the last unpin frees it; guarded by Conn.mu
	overdrawn bool // granted beyond the budget; owned by the chunk's holder
}

// A buffer holds one encoded response, or several that were merged.
type buffer struct {
	b     []byte
	parts []Part // in ascending order of At
}

// bufferBytesMax is the largest buffer that goes back to the pool.
const bufferBytesMax = 128 << 10

// A memoryPool is a memory budget, and the buffer pools, shared by many connections. A server has
// one for clients and one for nodes. Java: MemoryPool, for queued.max.request.bytes.
//
// The budget counts chunks in use, responses that are being written, and what handlers charge. Only
// chunks wait for it; the others already exist, and are counted without waiting.
//
// Small and large chunks wait in separate FIFO lanes, and a share of the budget is reserved for
// small ones. Requests of ordinary size are therefore served however many large requests or
// responses are in transit on slow links. While any connection waits, the others release their
// large chunks at the end of each frame.
//
// Connections that hold part of a frame and need a larger chunk could deadlock, each waiting for
// the others' memory. So one of them at a time may overdraw the budget. It either completes its
// frame, or is closed because it stalls.
type memoryPool struct {
	limitBytes int64
	usedBytes  atomic.Int64
	largeBytes atomic.Int64        // the part of usedBytes in pieces larger than a small chunk
	waiting    [lanes]atomic.Int32 // len(mu.queues) and those about to join them

	chunks  [len(chunkBytes)]sync.Pool // *chunk
	buffers sync.Pool                  // *buffer
	stages  sync.Pool                  // *[]byte of stageBytes
	spares  sync.Pool                  // *Exchange
	sums    sync.Pool                  // *checksum.Sums

	mu struct {
		sync.Mutex
		queues    [lanes][]*memoryWaiter
		overdrawn bool // some chunk is overdrawn
	}
}

// The lanes in which connections wait for memory.
const (
	smallLane = iota
	largeLane
	lanes
)

func laneOf(n int64) int {
	if n <= int64(chunkBytes[0]) {
		return smallLane
	}
	return largeLane
}

type memoryWaiter struct {
	bytes     int64
	growth    bool          // it holds part of a frame
	granted   chan struct{} // closed under memory.mu
	overdrawn bool          // set before granted is closed
}

// reserve takes n bytes of the budget, and reports whether they were available.
func (m *memoryPool) reserve(n int64) bool {
	limit := m.limitBytes
	shared := m.limitBytes - m.limitBytes/smallChunksShare
	if laneOf(n) == largeLane {
		limit = shared
	} else {
		// Large responses can exceed their share, since they do not wait. Keep the small chunks'
		// share.
		limit += max(0, m.largeBytes.Load()-shared)
	}
	for {
		used := m.usedBytes.Load()
		if used+n > limit {
			return false
		}
		if m.usedBytes.CompareAndSwap(used, used+n) {
			m.countLarge(n)
			return true
		}
	}
}

// use counts a piece of n bytes, or releases one if n is negative.
func (m *memoryPool) use(n int64) {
	m.usedBytes.Add(n)
	m.countLarge(n)
}

func (m *memoryPool) countLarge(n int64) {
	if laneOf(max(n, -n)) == largeLane {
		m.largeBytes.Add(n)
	}
}

// charge counts a piece of n bytes that is already allocated.
func (m *memoryPool) charge(n int) { m.use(int64(n)) }

// discharge releases a piece of n bytes, and grants memory to waiters.
func (m *memoryPool) discharge(n int) {
	m.use(-int64(n))
	if m.underPressure() {
		m.mu.Lock()
		m.dispatchLocked()
		m.mu.Unlock()
	}
}

// underPressure reports whether any connection is waiting for memory.
func (m *memoryPool) underPressure() bool {
	return m.waiting[smallLane].Load() > 0 || m.waiting[largeLane].Load() > 0
}

// halfUsed reports whether more than half of the budget is in use. From then on, a reader releases
// its chunk before it blocks in a write. Below that it keeps the chunk for its next request, and
// the sweeper does not count that memory against it.
func (m *memoryPool) halfUsed() bool { return m.usedBytes.Load() > m.limitBytes/2 }

// needed returns the size from which a blocked response counts as holding memory that others need,
// or 0 if none are waiting. small is the total held by blocked responses that each hold less than a
// small chunk.
func (m *memoryPool) needed(small uint64) uint64 {
	switch {
	case !m.underPressure():
		return 0
	case small > uint64(m.limitBytes/smallResponsesShare):
		return stashBytesMax
	}
	return uint64(chunkBytes[0])
}

// tryChunk returns a small chunk, or nil if the budget is exhausted.
func (m *memoryPool) tryChunk() *chunk {
	if m.waiting[smallLane].Load() > 0 || !m.reserve(int64(chunkBytes[0])) {
		return nil
	}
	return m.takeChunk(chunkBytes[0])
}

// waitChunk waits for a small chunk. It returns errStopped if stop is closed first.
func (m *memoryPool) waitChunk(stop <-chan struct{}) (*chunk, error) {
	overdrawn, err := m.wait(chunkBytes[0], false, stop)
	if err != nil {
		return nil, err
	}
	k := m.takeChunk(chunkBytes[0])
	k.overdrawn = overdrawn
	return k, nil
}

// swapChunk returns a chunk of n bytes without waiting. The caller must then release a larger one.
func (m *memoryPool) swapChunk(n int) *chunk {
	m.charge(n)
	return m.takeChunk(n)
}

// growChunk returns a chunk of n bytes for the partial frame in old. It may wait.
func (m *memoryPool) growChunk(old *chunk, n int, stop <-chan struct{}) (*chunk, error) {
	overdrawn := old.overdrawn
	if overdrawn {
		m.charge(n)
		old.overdrawn = false
	} else if m.waiting[laneOf(int64(n))].Load() > 0 || !m.reserve(int64(n)) {
		var err error
		overdrawn, err = m.wait(n, true, stop)
		if err != nil {
			return nil, err
		}
	}
	k := m.takeChunk(n)
	k.overdrawn = overdrawn
	return k, nil
}

// chunkSize rounds n up to a size class. It returns n if that exceeds the largest class.
func chunkSize(n int) int {
	for _, size := range chunkBytes {
		if n <= size {
			return size
		}
	}
	return n
}

// takeChunk allocates or reuses a chunk. Its bytes must already be counted.
func (m *memoryPool) takeChunk(n int) *chunk {
	for class, size := range chunkBytes {
		if n == size {
			if k, ok := m.chunks[class].Get().(*chunk); ok {
				return k
			}
			return &chunk{b: make([]byte, n), class: class}
		}
	}
	return &chunk{b: make([]byte, n), class: -1}
}

// freeChunk releases a chunk. There must be no remaining references to its bytes.
func (m *memoryPool) freeChunk(k *chunk) {
	n := len(k.b)
	overdrawn := k.overdrawn
	k.overdrawn = false
	k.detached = false
	if k.class >= 0 {
		m.chunks[k.class].Put(k)
	}
	if overdrawn {
		m.mu.Lock()
		m.mu.overdrawn = false
		m.use(-int64(n))
		m.dispatchLocked()
		m.mu.Unlock()
		return
	}
	m.discharge(n)
}

// wait queues for n bytes, and reports whether they were granted beyond the budget.
func (m *memoryPool) wait(n int, growth bool, stop <-chan struct{}) (overdrawn bool, err error) {
	w := &memoryWaiter{bytes: int64(n), growth: growth, granted: make(chan struct{})}
	lane := laneOf(w.bytes)
	m.mu.Lock()
	// Register before checking the budget again, so that no release is missed.
	m.waiting[lane].Add(1)
	m.mu.queues[lane] = append(m.mu.queues[lane], w)
	m.dispatchLocked()
	m.mu.Unlock()
	select {
	case <-w.granted:
		return w.overdrawn, nil
	case <-stop:
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	select {
	case <-w.granted: // granted concurrently, so give it back
		if w.overdrawn {
			m.mu.overdrawn = false
		}
		m.use(-w.bytes)
	default:
		m.removeLocked(w)
	}
	m.dispatchLocked()
	return false, errStopped
}

// dispatchLocked grants the requests that fit, in FIFO order. It then grants the overdraft, if that
// is free, to the first waiter that holds part of a frame.
func (m *memoryPool) dispatchLocked() {
	for lane := range m.mu.queues {
		for len(m.mu.queues[lane]) > 0 && m.reserve(m.mu.queues[lane][0].bytes) {
			m.grantLocked(m.mu.queues[lane][0])
		}
	}
	if m.mu.overdrawn {
		return
	}
	for _, queue := range m.mu.queues {
		if i := slices.IndexFunc(queue, func(w *memoryWaiter) bool { return w.growth }); i >= 0 {
			m.use(queue[i].bytes)
			m.mu.overdrawn = true
			queue[i].overdrawn = true
			m.grantLocked(queue[i])
			return
		}
	}
}

func (m *memoryPool) grantLocked(w *memoryWaiter) {
	m.removeLocked(w)
	close(w.granted)
}

func (m *memoryPool) removeLocked(w *memoryWaiter) {
	lane := laneOf(w.bytes)
	if i := slices.Index(m.mu.queues[lane], w); i >= 0 {
		m.mu.queues[lane] = slices.Delete(m.mu.queues[lane], i, i+1)
		m.waiting[lane].Add(-1)
	}
}

// takeBuffer returns an empty buffer.
func (m *memoryPool) takeBuffer() *buffer {
	if b, ok := m.buffers.Get().(*buffer); ok {
		return b
	}
	return &buffer{b: make([]byte, 0, 1024)}
}

// freeBuffer releases a response's sources, and returns its buffer to the pool.
func (m *memoryPool) freeBuffer(b *buffer) {
	for i := range b.parts {
		b.parts[i].Source.Release()
	}
	clear(b.parts)
	b.b = b.b[:0]
	b.parts = b.parts[:0]
	if cap(b.b) <= bufferBytesMax {
		m.buffers.Put(b)
	}
}

// stageBytes is the size of a staging buffer, in which the small pieces of responses are coalesced.
const stageBytes = 64 << 10

func (m *memoryPool) takeStage() *[]byte {
	if s, ok := m.stages.Get().(*[]byte); ok {
		return s
	}
	s := make([]byte, 0, stageBytes)
	return &s
}

func (m *memoryPool) freeStage(s *[]byte) {
	*s = (*s)[:0]
	m.stages.Put(s)
}

func (m *memoryPool) takeSums() *checksum.Sums {
	if s, ok := m.sums.Get().(*checksum.Sums); ok {
		return s
	}
	return new(checksum.Sums)
}

func (m *memoryPool) freeSums(s *checksum.Sums) {
	s.Reset()
	m.sums.Put(s)
}

func (m *memoryPool) takeExchange() *Exchange {
	if x, ok := m.spares.Get().(*Exchange); ok {
		return x
	}
	return new(Exchange)
}

func (m *memoryPool) freeExchange(x *Exchange) {
	if x.buf != nil {
		m.freeBuffer(x.buf)
	}
	*x = Exchange{}
	m.spares.Put(x)
}
