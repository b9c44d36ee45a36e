package server

import (
	"errors"
	"fmt"
	"io"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// input holds the bytes that have been read but not yet served. It is owned by the reader
// goroutine.
//
// An idle connection has no chunk: the reader releases it before it waits (park), and gets one
// again when bytes arrive (unpark). A deferred request pins the chunk that holds its body. The
// waiting reader leaves a pinned chunk to those requests, and takes it back if it is still pinned
// when bytes arrive, so that many small deferred requests share one chunk.
type input struct {
	chunk        *chunk
	r, w         int    // chunk.b[r:w] is unread
	stash        []byte // the start of a frame, held while there is no chunk
	pinned       bool   // exchanges may pin the chunk
	left         bool   // the chunk may be in Conn.mu.left; its free space starts at r
	wanted       int    // the number of unread bytes that fill waits for
	largestFrame int    // size of the largest complete frame so far
	ready        bool   // the last read did not wait, so the peer is not waiting for a response

	sums *checksum.Sums // of the frame that is being read or served, or nil
}

func (in *input) buffered() int  { return in.w - in.r + len(in.stash) }
func (in *input) unread() []byte { return in.chunk.b[in.r:in.w] }

// freeSpace returns the destination of the next read. A frame that is checksummed is read in pieces
// that stay in the CPU cache. Read-ahead into a large chunk is limited to what fits in a small one,
// so that Conn.shrink can release the large one.
func (in *input) freeSpace() []byte {
	p := in.chunk.b[in.w:]
	if len(in.chunk.b) > chunkBytes[0] {
		p = p[:min(len(p), in.wanted-(in.w-in.r)+readAheadBytesMax)]
	}
	if in.sums != nil {
		p = p[:min(len(p), checksum.PieceBytes)]
	}
	return p
}

// take consumes the next n bytes, which must be buffered.
func (in *input) take(n int) []byte {
	p := in.chunk.b[in.r : in.r+n : in.r+n]
	in.r += n
	return p
}

// startChecksums makes fill checksum the next frame, of n bytes, as it arrives. It does nothing if
// the frame is already buffered.
func (c *Conn) startChecksums(n int) {
	if c.in.buffered() < n {
		c.in.sums = c.memory.takeSums()
	}
}

func (c *Conn) dropChecksums() {
	if c.in.sums != nil {
		c.memory.freeSums(c.in.sums)
		c.in.sums = nil
	}
}

// fill reads until n bytes are unread. It flushes ready responses before it waits for anything, or
// once it has read aheadBytesMax since the first of them. Responses to pipelined requests thus
// share a write.
func (c *Conn) fill(n int) error {
	if c.in.chunk == nil && len(c.in.stash) > 0 && !c.unpark() { // after Exchange.Park
		if err := c.waitChunk(); err != nil {
			return err
		}
	}
	for c.in.chunk == nil || c.in.w-c.in.r < n {
		if !c.in.ready || c.ahead >= aheadBytesMax {
			c.flushIfUnsent()
		}
		if c.in.chunk != nil {
			if err := c.ensureSpace(n); err != nil {
				return err
			}
		}
		c.in.wanted = n
		err := c.io.read(c)
		switch {
		case err == nil:
			if c.in.sums != nil {
				c.in.sums.Extend(c.in.unread()[:min(c.in.w-c.in.r, n)])
			}
		case errors.Is(err, errUnsent):
			c.flushIfUnsent()
		case errors.Is(err, errNoMemory):
			if err := c.waitChunk(); err != nil {
				return err
			}
		case errors.Is(err, io.EOF) && c.in.buffered() > 0:
			return &closeError{
				kind: causeTruncated,
				err:  fmt.Errorf("the peer closed in the middle of a frame, after %d bytes of it", c.in.buffered()),
			}
		default:
			return err
		}
	}
	return nil
}

// ensureSpace makes sure that there is free space after the unread bytes. It moves them to the
// front, or to a larger chunk, as a frame of n bytes requires.
func (c *Conn) ensureSpace(n int) error {
	in := &c.in
	pinned := c.isPinned()
	if in.r == in.w && !pinned {
		in.r, in.w = 0, 0
	}
	size := len(in.chunk.b)
	switch {
	case in.r+n <= size: // the frame fits in place
		return nil
	case !pinned && in.r > 0: // move it to the front
		in.w = copy(in.chunk.b, in.unread())
		in.r = 0
		if n <= size {
			return nil
		}
		fallthrough
	case n > size && in.r == 0 && in.w < size: // fill the chunk before growing it
		return nil
	}
	have := in.w - in.r
	old := in.chunk
	if n > in.largestFrame {
		n = grownBytes(have, n)
	}
	// Flush, since growing may wait for memory. If the flush waited for the peer, it may have
	// released the chunk.
	c.flushIfUnsent()
	if in.chunk == nil {
		return nil
	}
	grown, err := c.memory.growChunk(old, chunkSize(n), c.context().Done())
	if err != nil {
		return err
	}
	w := copy(grown.b, in.unread())
	c.dropChunk()
	in.chunk = grown
	in.r = 0
	in.w = w
	return nil
}

// grownBytes returns the next chunk size for a frame of n bytes, of which have bytes have arrived.
// The length prefix is not trusted: memory grows only in proportion to the bytes received. Since
// growing copies part of the frame, ensureSpace skips these steps if the peer has already sent a
// frame as large.
func grownBytes(have, n int) int {
	if size := chunkSize(min(n, 2*have)); size <= chunkBytes[len(chunkBytes)-1] {
		return size
	}
	return min(n, 4*have)
}

// isPinned reports whether any exchange pins the chunk.
func (c *Conn) isPinned() bool {
	if c.in.pinned {
		c.mu.Lock()
		c.in.pinned = c.in.chunk.pins > 0
		c.mu.Unlock()
	}
	return c.in.pinned
}

// dropChunk releases the reader's chunk. If exchanges pin it, the last of them frees it.
func (c *Conn) dropChunk() {
	k := c.in.chunk
	c.in.chunk = nil
	if c.in.pinned {
		c.in.pinned = false
		c.mu.Lock()
		k.detached = k.pins > 0
		kept := k.detached
		c.mu.Unlock()
		if kept {
			return
		}
	}
	c.memory.freeChunk(k)
}

// park releases what memory it can before the reader waits for the peer.
func (c *Conn) park() {
	if c.spare != nil {
		c.memory.freeExchange(c.spare)
		c.spare = nil
	}
	in := &c.in
	if in.chunk == nil {
		return
	}
	switch have := in.w - in.r; {
	case c.isPinned() && have == 0 && len(in.chunk.b)-in.w >= stashBytesMax:
		c.leaveChunk()
	case in.pinned && have == 0:
		c.dropChunk()
	case in.pinned: // keep the partial frame where it is
	case have == 0:
		c.dropChunk()
		in.r, in.w = 0, 0
	case have <= stashBytesMax:
		in.stash = append(make([]byte, 0, have), in.unread()...)
		c.dropChunk()
		in.r, in.w = 0, 0
	}
}

// shrink moves the unread bytes to a chunk of the given size, if they fit and the current chunk is
// larger.
func (c *Conn) shrink(size int) {
	in := &c.in
	if in.chunk == nil || len(in.chunk.b) <= size || in.w-in.r > size {
		return
	}
	k := c.memory.swapChunk(size)
	w := copy(k.b, in.unread())
	c.dropChunk()
	in.chunk = k
	in.r = 0
	in.w = w
}

// leaveChunk leaves the chunk to the exchanges that pin it, so that unpark can take it back.
func (c *Conn) leaveChunk() {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.in.chunk
	if k.pins == 0 { // the last exchange has just ended
		c.in.pinned = false
		c.in.r, c.in.w = 0, 0
		c.memory.freeChunk(k)
	} else {
		k.detached = true
		c.mu.left = k
		c.in.left = true
	}
	c.in.chunk = nil
}

// unpark gets a chunk without waiting. It returns false if the budget is exhausted.
func (c *Conn) unpark() bool {
	if c.in.left {
		c.in.left = false
		c.mu.Lock()
		k := c.mu.left
		c.mu.left = nil
		if k != nil {
			k.detached = false
		}
		c.mu.Unlock()
		if k != nil {
			c.in.chunk = k
			c.in.pinned = true
			return true
		}
	}
	k := c.memory.tryChunk()
	if k == nil {
		return false
	}
	c.useChunk(k)
	return true
}

// waitChunk gets a chunk, waiting for the budget if necessary.
func (c *Conn) waitChunk() error {
	c.flushIfUnsent()
	c.phase.Store(phaseBusy)
	k, err := c.memory.waitChunk(c.context().Done())
	if err != nil {
		return err
	}
	c.useChunk(k)
	return nil
}

// useChunk continues reading in a new chunk, starting with the stash.
func (c *Conn) useChunk(k *chunk) {
	c.in.chunk = k
	c.in.pinned = false
	c.in.r = 0
	c.in.w = copy(k.b, c.in.stash)
	c.in.stash = nil
}

// dropInput releases all of the reader's memory.
func (c *Conn) dropInput() {
	c.dropChecksums()
	if c.in.chunk != nil {
		c.dropChunk()
	}
}

// beforeReadWait releases memory and sets the phase before the reader waits for input.
func (c *Conn) beforeReadWait() {
	c.park()
	if c.in.buffered() > 0 {
		held := 0
		if c.in.chunk != nil {
			held = len(c.in.chunk.b)
		}
		c.readHeld.Store(uint64(held))
		c.phase.Store(phaseFrame)
	} else {
		c.phase.Store(phaseIdle)
	}
}

// recordRead accounts for n bytes that were read into the chunk.
func (c *Conn) recordRead(n int) {
	c.in.w += n
	c.reads.Add(uint64(n))
	c.in.ready = c.phase.Load() == phaseBusy
	if !c.in.ready {
		c.phase.Store(phaseBusy)
	}
	if c.unsent > 0 {
		c.ahead += n
	}
}

// framePrefixBytes is how much of a frame is inspected before memory is allocated for the rest.
const framePrefixBytes = wire.LengthBytes + wire.FixedHeaderBytes
