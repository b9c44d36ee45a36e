package server

import (
	"errors"
	"fmt"
	"io"

	"github.com/moldau/moldau/internal/storage/vfs"
)

// reserveSlot gives a deferred request its place in the response order, and pins the chunk that
// holds its body.
func (c *Conn) reserveSlot(x *Exchange) {
	c.overlaps = true
	c.mu.Lock()
	defer c.mu.Unlock()
	if x.Body != nil && c.in.chunk != nil {
		x.chunk = c.in.chunk
		x.chunk.pins++
		c.in.pinned = true
	}
	c.mu.inFlight = append(c.mu.inFlight, x)
}

// unpinLocked releases the reference of x to the chunk that holds its body.
func (c *Conn) unpinLocked(x *Exchange) {
	k := x.chunk
	if k == nil {
		return
	}
	x.chunk = nil
	k.pins--
	if k.pins > 0 || !k.detached {
		return
	}
	if c.mu.left == k {
		c.mu.left = nil
	}
	c.memory.freeChunk(k)
}

// respond takes the response in x.buf, if any, and queues it in request order. It never blocks: it
// writes only what the socket accepts at once.
func (c *Conn) respond(x *Exchange) {
	if !x.deferred {
		c.respondInline(x)
		return
	}
	c.mu.Lock()
	c.unpinLocked(x)
	if c.mu.closed {
		c.retireLocked(x)
		c.mu.Unlock()
		return
	}
	x.state = stateResponded
	c.mu.outBytes += x.responseBytes()
	serving := x.serving // if so, the reader writes after Serve returns
	c.advanceLocked()
	var out []*buffer
	if !serving {
		out = c.acquireWriterLocked()
	}
	if out != nil {
		c.srv.running.Add(1)
	}
	last := len(c.mu.inFlight) == 0 // otherwise later responses may share the write
	c.mu.changed.Broadcast()
	c.mu.Unlock()
	if out != nil && last {
		out = c.trySend(out)
		if out == nil {
			c.srv.running.Done()
		}
	}
	if out != nil {
		go c.sendAsync(out)
	}
}

// trySend writes a single small response if the socket accepts it without blocking. The goroutine
// that completed it must not block, and starting another costs more than the write. trySend returns
// what remains to be written. The caller is still the writer unless that is nil.
func (c *Conn) trySend(out []*buffer) []*buffer {
	b := out[0]
	if len(out) > 1 || len(b.parts) > 0 || len(b.b) > mergeBytesMax {
		return out
	}
	n := c.io.offer(b.b)
	if n < len(b.b) {
		b.b = append(b.b[:0], b.b[n:]...)
		c.mu.Lock()
		c.mu.outBytes -= n
		c.mu.Unlock()
		return out
	}
	return c.finishSend(out, n)
}

// respondInline queues a response that was completed on the reader goroutine, without Defer.
func (c *Conn) respondInline(x *Exchange) {
	n := x.responseBytes()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.outBytes += n
	switch {
	case c.mu.closed:
		if x.buf != nil {
			c.memory.freeBuffer(x.buf)
			x.buf = nil
		}
		x.state = stateDone
	case len(c.mu.inFlight) > 0: // it must wait for earlier responses
		x.deferred = true
		x.serving = true
		x.state = stateResponded
		c.mu.inFlight = append(c.mu.inFlight, x)
	default:
		if n > 0 && c.enqueueLocked(x.buf) {
			x.buf = nil
		}
		x.state = stateDone
		c.unsent += n
	}
}

// afterServe runs when Serve returns for an exchange that has a slot in the response order.
func (c *Conn) afterServe(x *Exchange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	x.serving = false
	if x.state == stateDone {
		c.retireLocked(x)
	}
	c.unsent += len(c.mu.out) // not a byte count, but nonzero if there is anything to flush
}

// advanceLocked moves the completed responses at the head of inFlight to the output queue.
func (c *Conn) advanceLocked() {
	n := 0
	for n < len(c.mu.inFlight) && c.mu.inFlight[n].state == stateResponded {
		x := c.mu.inFlight[n]
		if x.responseBytes() > 0 && c.enqueueLocked(x.buf) {
			x.buf = nil
		}
		c.retireLocked(x)
		n++
	}
	if n > 0 {
		rest := copy(c.mu.inFlight, c.mu.inFlight[n:])
		clear(c.mu.inFlight[rest:])
		c.mu.inFlight = c.mu.inFlight[:rest]
	}
}

// retireLocked frees an exchange whose response has been taken. If Serve has not returned yet,
// afterServe frees it instead.
func (c *Conn) retireLocked(x *Exchange) {
	x.state = stateDone
	if !x.serving {
		c.memory.freeExchange(x)
	}
}

// enqueueLocked adds an encoded response to the output queue. It returns false if it appended the
// bytes to the previous buffer, in which case the caller keeps b.
func (c *Conn) enqueueLocked(b *buffer) bool {
	if last := len(c.mu.out) - 1; last >= 0 && len(b.parts) == 0 && len(b.b) <= mergeBytesMax {
		before := c.mu.out[last]
		if len(before.parts) == 0 && len(before.b)+len(b.b) <= flushBytes {
			before.b = append(before.b, b.b...)
			b.b = b.b[:0]
			return false
		}
	}
	c.mu.out = append(c.mu.out, b)
	return true
}

// responseBytes returns the size of the response including its parts, or 0 if there is none.
func (x *Exchange) responseBytes() int {
	if x.buf == nil {
		return 0
	}
	return x.buf.bytes()
}

func (b *buffer) bytes() int {
	n := len(b.b)
	for i := range b.parts {
		n += b.parts[i].Source.Len()
	}
	return n
}

// acquireWriterLocked makes the caller the writer, and returns the queued responses, which the
// caller must send. It returns nil if there are none, or if another writer will send them.
func (c *Conn) acquireWriterLocked() []*buffer {
	if c.mu.writing || len(c.mu.out) == 0 {
		return nil
	}
	c.mu.writing = true
	return c.takeOutLocked()
}

func (c *Conn) takeOutLocked() []*buffer {
	out := c.mu.out
	c.mu.out = c.mu.outSpare
	c.mu.outSpare = nil
	return out
}

// flushIfUnsent calls flush if there may be responses to write.
func (c *Conn) flushIfUnsent() {
	if c.unsent > 0 {
		c.flush()
	}
}

// flush writes the queued responses. It runs on the reader goroutine.
func (c *Conn) flush() {
	c.unsent = 0
	c.ahead = 0
	c.mu.Lock()
	out := c.acquireWriterLocked()
	c.mu.Unlock()
	if out != nil {
		c.send(out, true)
	}
}

// sendAsync is the short-lived goroutine that writes deferred responses.
func (c *Conn) sendAsync(out []*buffer) {
	defer c.srv.running.Done()
	c.send(out, false)
}

// send writes out and any responses that are queued meanwhile, and then stops being the writer.
// reader is set if it runs on the reader goroutine.
func (c *Conn) send(out []*buffer, reader bool) {
	for out != nil {
		n := 0
		held := 0
		for _, b := range out {
			n += b.bytes()
			held += len(b.b)
		}
		c.memory.charge(held)
		c.sending.bytes = held
		c.sending.reader = reader
		if err := c.writeResponses(out); err != nil {
			c.close(ioCause(err))
		}
		c.memory.discharge(held)
		out = c.finishSend(out, n)
	}
}

// beforeWriteWait runs before a write blocks on the peer. It releases the reader's chunk if memory
// is scarce, and records how much memory stays held.
func (c *Conn) beforeWriteWait() {
	kept := c.sending.bytes
	if c.sending.reader && (c.serving || c.memory.halfUsed()) {
		if !c.serving {
			c.park()
		}
		if c.in.chunk != nil {
			kept += len(c.in.chunk.b)
		}
	}
	c.writeHeld.Store(uint64(kept))
}

// afterWriteWait records that the write no longer waits for the peer, which is then not to blame
// for any delay.
func (c *Conn) afterWriteWait() {
	if c.writeHeld.Load() > 0 {
		c.writeHeld.Store(0)
	}
}

// finishSend frees out, which had n bytes. It returns the responses that were queued meanwhile. If
// there are none, the caller is no longer the writer.
func (c *Conn) finishSend(out []*buffer, n int) (next []*buffer) {
	for i, b := range out {
		c.memory.freeBuffer(b)
		out[i] = nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.outBytes -= n
	c.mu.outSpare = out[:0]
	if len(c.mu.out) > 0 && !c.mu.closed {
		next = c.takeOutLocked()
	} else {
		c.mu.writing = false
	}
	c.mu.changed.Broadcast()
	return next
}

// writeResponses writes responses to the transport, in order.
func (c *Conn) writeResponses(out []*buffer) error {
	if len(out) == 1 && len(out[0].parts) == 0 {
		return c.io.write(out[0].b, false)
	}
	a := writeCoalescer{io: c.io, stage: c.memory.takeStage()}
	defer c.memory.freeStage(a.stage)
	for _, b := range out {
		at := 0
		for i := range b.parts {
			p := &b.parts[i]
			if err := a.bytes(b.b[at:p.At]); err != nil {
				return err
			}
			if err := a.source(p.Source); err != nil {
				return err
			}
			at = p.At
		}
		if err := a.bytes(b.b[at:]); err != nil {
			return err
		}
	}
	return a.flush(false)
}

// A writeCoalescer writes a sequence of pieces so that small ones share a write, and large ones are
// not copied.
type writeCoalescer struct {
	io    transport
	stage *[]byte
}

// flush writes the staged bytes. more promises that further bytes follow immediately.
func (a *writeCoalescer) flush(more bool) error {
	if len(*a.stage) == 0 {
		return nil
	}
	err := a.io.write(*a.stage, more)
	*a.stage = (*a.stage)[:0]
	return err
}

// bytes stages p, or writes it directly if it is large. A direct write never sets more: nothing may
// follow, and the kernel would hold the bytes back.
func (a *writeCoalescer) bytes(p []byte) error {
	if direct := len(p) > mergeBytesMax; direct || len(p) > cap(*a.stage)-len(*a.stage) {
		if err := a.flush(true); err != nil {
			return err
		}
		if direct {
			return a.io.write(p, false)
		}
	}
	*a.stage = append(*a.stage, p...)
	return nil
}

// source writes s, directly from its file if it is large enough, and through the staging buffer
// otherwise.
func (a *writeCoalescer) source(s Source) error {
	n := s.Len()
	if n >= pagesBytesMin && a.io.sendsFiles() {
		file, pos := s.File()
		if f := vfs.OSFile(file); f != nil {
			if err := a.flush(true); err != nil {
				return err
			}
			err := a.io.sendFile(f, pos, n)
			if c := (*closeError)(nil); errors.As(err, &c) && c.kind == causeSource {
				s.Suspect()
			}
			return err
		}
	}
	for off := 0; off < n; {
		used := len(*a.stage)
		if used == cap(*a.stage) {
			if err := a.flush(true); err != nil {
				return err
			}
			continue
		}
		end := min(cap(*a.stage), used+n-off)
		p := (*a.stage)[used:end]
		if got, err := s.ReadAt(p, int64(off)); got < len(p) {
			if err == nil {
				err = io.ErrUnexpectedEOF
			}
			s.Suspect()
			return &closeError{
				kind: causeSource,
				err:  fmt.Errorf("reading bytes %d to %d of %d of a response: %w", off, off+len(p), n, err),
			}
		}
		*a.stage = (*a.stage)[:end]
		off += len(p)
	}
	return nil
}
