package server

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/moldau/moldau/internal/base/checksum"
)

// errStopped ends a wait for memory whose connection has ended.
var errStopped = errors.New("connection ended while it waited for memory")

// chunkBytes are the sizes of pooled chunks. Each has room for a batch of a round size
// (64 KiB, 1 MiB, 8 MiB) with what surrounds it.
var chunkBytes = [...]int{80 << 10, 1<<20 + 64<<10, 8<<20 + 64<<10}

// chunk holds frames as they came from the peer. It has one connection at a time.
type chunk struct {
	b     []byte
	class int // index in chunkBytes; -1 is a size of its own, not pooled

	pins      int  // exchanges whose Body is in it; guarded by Conn.mu
	detached  bool // the reader has given it up, the last unpin frees it; guarded by Conn.mu
	overdrawn bool // it was granted beyond the budget; owner: whoever holds the chunk
}

// buffer holds one encoded answer, or several that were merged.
type buffer struct {
	b     []byte
	parts []Part // in ascending order of At
}

// bufferBytesMax is the largest buffer that goes back to the pool.
const bufferBytesMax = 128 << 10

// memoryPool is the budget and the pools that connections share: those of clients one, those of nodes another.
//
// The budget counts chunks in use, answers that are being sent and what handlers charge. Chunks wait for it
// in turn, but those of the first class not behind larger ones, which have to leave them
// a part, as large answers have to: requests of ordinary size are served however many large ones are on their way
// over slow links, or answers. A connection that is in the middle of a frame and needs a larger chunk could
// wait for others that do the same, so one at a time may exceed the budget: it finishes
// its frame, or is closed because it stalls. Whoever has a larger chunk gives it up behind the frame while others wait.
type memoryPool struct {
	limitBytes int64
	usedBytes  atomic.Int64
	largeBytes atomic.Int64        // those of usedBytes that are in pieces above the first class
	waiting    [lanes]atomic.Int32 // len(mu.queues) and those about to join them

	chunks  [len(chunkBytes)]sync.Pool // *chunk
	buffers sync.Pool                  // *buffer
	stages  sync.Pool                  // *[]byte of stageBytes
	spares  sync.Pool                  // *Exchange
	sums    sync.Pool                  // *checksum.Sums

	mu struct {
		sync.Mutex
		queues    [lanes][]*memoryWaiter
		overdrawn bool // some chunk is
	}
}

// Who waits for memory waits in one of two lanes.
const (
	smallLane = iota // for a chunk of the first class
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
	growth    bool          // in the middle of a frame
	granted   chan struct{} // closed under memory.mu
	overdrawn bool          // set before granted is closed
}

// reserve takes n bytes of the budget if they are there.
func (m *memoryPool) reserve(n int64) bool {
	limit, shared := m.limitBytes, m.limitBytes-m.limitBytes/smallChunksShare
	if laneOf(n) == largeLane {
		limit = shared
	} else {
		limit += max(0, m.largeBytes.Load()-shared) // answers do not wait until there is room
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

// use counts a piece of n bytes, or one that is given back where n is negative.
func (m *memoryPool) use(n int64) {
	m.usedBytes.Add(n)
	m.countLarge(n)
}

func (m *memoryPool) countLarge(n int64) {
	if laneOf(max(n, -n)) == largeLane {
		m.largeBytes.Add(n)
	}
}

// charge counts a piece of n bytes that exists already.
func (m *memoryPool) charge(n int) { m.use(int64(n)) }

// discharge gives a piece of n bytes back and serves who waits.
func (m *memoryPool) discharge(n int) {
	m.use(-int64(n))
	if m.underPressure() {
		m.mu.Lock()
		m.dispatchLocked()
		m.mu.Unlock()
	}
}

// underPressure tells whether somebody waits.
func (m *memoryPool) underPressure() bool {
	return m.waiting[smallLane].Load() > 0 || m.waiting[largeLane].Load() > 0
}

// halfUsed tells whether who is about to wait for its peer has to give its chunk back, which it then has to get again for its next request. Those
// who keep theirs have at most half of the budget together, and nobody hurries them for it.
func (m *memoryPool) halfUsed() bool { return m.usedBytes.Load() > m.limitBytes/2 }

// needed returns from how many bytes on others need what a begun answer keeps; 0 while nobody waits. small is what those keep
// together that are each less than a waiter needs.
func (m *memoryPool) needed(small uint64) uint64 {
	switch {
	case !m.underPressure():
		return 0
	case small > uint64(m.limitBytes/smallResponsesShare):
		return stashBytesMax
	}
	return uint64(chunkBytes[0])
}

// tryChunk returns a chunk of the first class, or nil where the budget is used up.
func (m *memoryPool) tryChunk() *chunk {
	if m.waiting[smallLane].Load() > 0 || !m.reserve(int64(chunkBytes[0])) {
		return nil
	}
	return m.takeChunk(chunkBytes[0])
}

// waitChunk returns a chunk of the first class, or errStopped once stop is closed.
func (m *memoryPool) waitChunk(stop <-chan struct{}) (*chunk, error) {
	overdrawn, err := m.wait(chunkBytes[0], false, stop)
	if err != nil {
		return nil, err
	}
	k := m.takeChunk(chunkBytes[0])
	k.overdrawn = overdrawn
	return k, nil
}

// swapChunk returns a chunk of n bytes to who is about to give a larger one up, and so need not wait for it.
func (m *memoryPool) swapChunk(n int) *chunk {
	m.charge(n)
	return m.takeChunk(n)
}

// growChunk returns a chunk of n bytes for a frame of which a part is in old.
func (m *memoryPool) growChunk(old *chunk, n int, stop <-chan struct{}) (*chunk, error) {
	overdrawn := old.overdrawn
	if overdrawn {
		m.charge(n)
		old.overdrawn = false
	} else if m.waiting[laneOf(int64(n))].Load() > 0 || !m.reserve(int64(n)) {
		var err error
		if overdrawn, err = m.wait(n, true, stop); err != nil {
			return nil, err
		}
	}
	k := m.takeChunk(n)
	k.overdrawn = overdrawn
	return k, nil
}

// chunkSize rounds n up to a class, where one is large enough.
func chunkSize(n int) int {
	for _, size := range chunkBytes {
		if n <= size {
			return size
		}
	}
	return n
}

// takeChunk makes or reuses a chunk whose bytes are reserved already.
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

// freeChunk gives a chunk back. Nobody has a part of it any more.
func (m *memoryPool) freeChunk(k *chunk) {
	n, overdrawn := len(k.b), k.overdrawn
	k.overdrawn, k.detached = false, false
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

// wait takes n bytes when it is their turn and tells whether they exceed the budget.
func (m *memoryPool) wait(n int, growth bool, stop <-chan struct{}) (overdrawn bool, err error) {
	w := &memoryWaiter{bytes: int64(n), growth: growth, granted: make(chan struct{})}
	lane := laneOf(w.bytes)
	m.mu.Lock()
	m.waiting[lane].Add(1) // before the budget is looked at again, so that no release is missed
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
	case <-w.granted: // at the same time: give it back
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

// dispatchLocked grants in turn what fits, then the overdraft to the first in line who may have it.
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
			m.mu.overdrawn, queue[i].overdrawn = true, true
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

// freeBuffer releases the slices of an answer and gives its buffer back.
func (m *memoryPool) freeBuffer(b *buffer) {
	for i := range b.parts {
		b.parts[i].Source.Release()
	}
	clear(b.parts)
	b.b, b.parts = b.b[:0], b.parts[:0]
	if cap(b.b) <= bufferBytesMax {
		m.buffers.Put(b)
	}
}

// stageBytes is the size of a stage, in which an answer of many pieces is put together.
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
