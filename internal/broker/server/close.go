package server

import (
	"context"
	"errors"
	"io"
	"os"
)

// finish writes the remaining responses before the connection is closed. If the peer has only
// closed its sending side, or the server is stopping, it waits for all outstanding responses.
// Otherwise it writes only those that are ready.
func (c *Conn) finish(err error) error {
	if c.stopListening != nil {
		c.stopListening()
	}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded) && c.stopping(), errors.Is(err, errStopped):
		c.drain()
		return &closeError{kind: causeStopped, err: errors.New("the server is shutting down")}
	case errors.Is(err, io.EOF) && c.in.buffered() == 0:
		c.drain()
	default:
		c.flush()
	}
	return ioCause(err)
}

// drain waits until every outstanding response has been written, or the connection is closed.
func (c *Conn) drain() {
	c.await(func() bool {
		return len(c.mu.inFlight) == 0 && len(c.mu.out) == 0 && !c.mu.writing
	})
}

// context returns a context that is canceled when the connection closes or the server begins to
// stop.
func (c *Conn) context() context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.ctx == nil {
		c.mu.ctx, c.mu.cancel = context.WithCancel(context.Background())
		if c.mu.closed || c.mu.stopping {
			c.mu.cancel()
		}
	}
	return c.mu.ctx
}

func (c *Conn) stopping() bool { return c.srv.stopping.Load() }

// stop makes the reader exit once the requests in progress have been responded to.
func (c *Conn) stop() {
	c.mu.Lock()
	c.mu.stopping = true
	cancel := c.mu.cancel
	lent := c.mu.lent
	c.mu.Unlock()
	if cancel != nil {
		cancel()
	}
	if lent {
		c.nc.Close() // makes Peers.Admit return
		return
	}
	c.nc.SetReadDeadline(longAgo) // wakes the reader; it fails only if already closed
}

// close closes the connection and logs the cause. Later calls do nothing.
func (c *Conn) close(cause error) {
	c.mu.Lock()
	if c.mu.closed {
		c.mu.Unlock()
		return
	}
	c.mu.closed = true
	quiet := !c.mu.writing && !c.mu.lent
	out := c.mu.out
	inFlight := c.mu.inFlight
	cancel := c.mu.cancel
	c.mu.out = nil
	c.mu.inFlight = nil
	c.mu.changed.Broadcast()
	for _, x := range inFlight {
		if x.state == stateResponded {
			c.retireLocked(x)
		}
	}
	c.mu.Unlock()
	for _, b := range out {
		c.memory.freeBuffer(b)
	}
	if cancel != nil {
		cancel()
	}
	if s := c.tlsTransport.Load(); s != nil && quiet {
		s.notifyClose()
	}
	c.nc.Close() // fails only if already closed
	c.srv.logClosed(c, cause)
}
