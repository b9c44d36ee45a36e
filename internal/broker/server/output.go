package server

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

// heldBytes returns how many of the bytes are in memory.
func (b *buffer) heldBytes() int {
	n := len(b.b)
	for i := range b.parts {
		if b.parts[i].InMemory {
			n += b.parts[i].Source.Len()
		}
	}
	return n
}
