package server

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
			held += b.heldBytes()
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

// await waits until done returns true or the connection is closed, and writes the responses that
// become ready meanwhile. done is called with Conn.mu held.
func (c *Conn) await(done func() bool) {
	for {
		c.mu.Lock()
		var out []*buffer
		for !c.mu.closed && !done() {
			out = c.acquireWriterLocked()
			if out != nil {
				break
			}
			c.mu.changed.Wait()
		}
		c.mu.Unlock()
		if out == nil {
			return
		}
		c.send(out, true)
	}
}
