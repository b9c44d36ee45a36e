package server

import (
	"errors"
	"fmt"
	"io"

	"github.com/moldau/moldau/internal/storage/vfs"
)

// reserveSlot takes the place of x in the order of answers and pins the chunk that its body is in.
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

// unpinLocked lets go of the chunk that the body of x is in.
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

// respond takes the answer of x, in x.buf where there is one. It does not wait; it writes what leaves without a wait.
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
	serving := x.serving // then the reader sends, as soon as Serve returns
	c.advanceLocked()
	var out []*buffer
	if !serving {
		out = c.acquireWriterLocked()
	}
	if out != nil {
		c.srv.running.Add(1)
	}
	last := len(c.mu.inFlight) == 0 // others would leave in the same write
	c.mu.changed.Broadcast()
	c.mu.Unlock()
	if out != nil && last {
		if out = c.trySend(out); out == nil {
			c.srv.running.Done()
		}
	}
	if out != nil {
		go c.sendAsync(out)
	}
}

// trySend sends a small answer if the peer takes it without a wait, and gives the write turn back: whoever completes an answer must not
// be kept, and a goroutine for it costs more than the write. It returns what is left to send, with the turn.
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

// respondInline is answer on the reader goroutine, before Serve returns.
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
	case len(c.mu.inFlight) > 0: // behind answers to come
		x.deferred, x.serving, x.state = true, true, stateResponded
		c.mu.inFlight = append(c.mu.inFlight, x)
	default:
		if n > 0 && c.enqueueLocked(x.buf) {
			x.buf = nil
		}
		x.state = stateDone
		c.unsent += n
	}
}

// afterServe ends Serve for an exchange that took a place in the order of answers.
func (c *Conn) afterServe(x *Exchange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	x.serving = false
	if x.state == stateDone {
		c.retireLocked(x)
	}
	c.unsent += len(c.mu.out) // not bytes, but more than none
}

// advanceLocked queues the answers that nothing is awaited before.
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

// retireLocked ends an exchange whose answer has been taken; the reader does it for one
// that it still serves.
func (c *Conn) retireLocked(x *Exchange) {
	x.state = stateDone
	if !x.serving {
		c.memory.freeExchange(x)
	}
}

// enqueueLocked queues an encoded answer. It returns false where the bytes were copied
// behind the one before and the buffer stays with the caller.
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

// responseBytes returns the size of the answer, slices included; 0 is none.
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

// acquireWriterLocked takes the write turn and what is ready; nil where nothing is, or
// somebody else has the turn and will send it. Who gets something calls send.
func (c *Conn) acquireWriterLocked() []*buffer {
	if c.mu.writing || len(c.mu.out) == 0 {
		return nil
	}
	c.mu.writing = true
	return c.takeOutLocked()
}

func (c *Conn) takeOutLocked() []*buffer {
	out := c.mu.out
	c.mu.out, c.mu.outSpare = c.mu.outSpare, nil
	return out
}

// flushIfUnsent is flush where there may be something.
func (c *Conn) flushIfUnsent() {
	if c.unsent > 0 {
		c.flush()
	}
}

// flush sends what is ready, on the reader goroutine.
func (c *Conn) flush() {
	c.unsent, c.ahead = 0, 0
	c.mu.Lock()
	out := c.acquireWriterLocked()
	c.mu.Unlock()
	if out != nil {
		c.send(out, true)
	}
}

// sendAsync is the short-lived goroutine that sends answers which were completed by others.
func (c *Conn) sendAsync(out []*buffer) {
	defer c.srv.running.Done()
	c.send(out, false)
}

// send sends out, and what becomes ready meanwhile, and gives the write turn back. reader tells whose goroutine it is on.
func (c *Conn) send(out []*buffer, reader bool) {
	for out != nil {
		n, held := 0, 0
		for _, b := range out {
			n += b.bytes()
			held += len(b.b)
		}
		c.memory.charge(held)
		c.sending.bytes, c.sending.reader = held, reader
		if err := c.writeResponses(out); err != nil {
			c.close(ioCause(err))
		}
		c.memory.discharge(held)
		out = c.finishSend(out, n)
	}
}

// beforeWriteWait gives memory back before a write waits for the peer, where there is not plenty, and notes what is kept.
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

// afterWriteWait notes that the peer is not waited for any more: what takes long now is somebody else's fault.
func (c *Conn) afterWriteWait() {
	if c.writeHeld.Load() > 0 {
		c.writeHeld.Store(0)
	}
}

// finishSend ends the sending of out, of n bytes. It returns what has become ready meanwhile, or gives the write turn back.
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

// writeResponses sends answers in order.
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

// writeCoalescer puts pieces together, so that small ones share a write and large ones are
// not copied.
type writeCoalescer struct {
	io    transport
	stage *[]byte
}

// flush writes what has been gathered; more says that something follows for certain.
func (a *writeCoalescer) flush(more bool) error {
	if len(*a.stage) == 0 {
		return nil
	}
	err := a.io.write(*a.stage, more)
	*a.stage = (*a.stage)[:0]
	return err
}

// bytes gathers or sends p. A write without more ends each direct one: what follows it
// may be nothing, and the system would hold the bytes back.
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

// source sends a slice: from its file where that pays, else through the stage.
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
			return &closeError{causeSource, fmt.Errorf("reading bytes %d to %d of %d of a response: %w", off, off+len(p), n, err)}
		}
		*a.stage = (*a.stage)[:end]
		off += len(p)
	}
	return nil
}
