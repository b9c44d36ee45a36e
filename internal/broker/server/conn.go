package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/moldau/moldau/internal/base/invariant"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// Conn is one connection.
type Conn struct {
	// HandlerState belongs to the Handler, on the connection's goroutine.
	HandlerState any

	srv          *Server
	nc           net.Conn
	io           transport
	memory       *memoryPool // the clients' or the nodes'
	id           uint64
	nodeListener bool                          // the listener is for nodes alone
	node         atomic.Pointer[peer.Identity] // set once, by the reader
	identity     atomic.Pointer[Identity]      // replaced by the reader
	tlsTransport atomic.Pointer[tlsTransport]  // io, after a TLS handshake

	mutedUntil atomic.Int64 // Server.uptime before which no request starts; 0 if it never was muted
	meter      Meter        // the reader's

	// Of the reader goroutine.
	in          input
	sasl        *saslSession // nil on a listener without SASL
	spare       *Exchange    // of the last request, for the next one
	clientID    string       // the last one seen: it hardly ever changes
	begun       bool         // a request or a hello was taken
	serving     bool         // a request, which is in the chunk
	current     *Exchange    // in Handler.Serve
	overlaps    bool         // an answer may be outstanding
	unsent      int          // bytes answered inline and not yet sent, about
	ahead       int          // bytes that have come since then
	unpipelined int          // requests in a row with which nothing else had come and no answer was outstanding

	// Written by the reader or the writer, read by the sweeper.
	phase      atomic.Int32  // connPhase
	reads      atomic.Uint64 // bytes that have come
	writes     atomic.Uint64 // bytes that have left
	readHeld   atomic.Uint64 // bytes of the chunk with a begun frame, as of when it last waited for more
	writeHeld  atomic.Uint64 // bytes of memory that a begun answer keeps while it waits for the peer
	sweepState sweepState    // the sweeper's

	sending struct { // of whoever has the write turn
		bytes  int  // of encoded answers
		reader bool // it is the reader
	}

	mu struct {
		sync.Mutex
		changed  sync.Cond   // with Mutex: anything below has changed that the reader may wait for
		inFlight []*Exchange // Later was called, or answered behind such a one; in request order
		out      []*buffer   // answers ready to be sent, in order
		outSpare []*buffer   // backing array for the next out
		outBytes int         // of answers given and not yet sent
		writing  bool        // somebody has the write turn: nobody else sends
		left     *chunk      // the reader left it to the exchanges that pin it, and may take it back
		closed   bool
		stopping bool
		lent     bool            // Peers has the connection
		ctx      context.Context // made when it is first asked for
		cancel   context.CancelFunc
	}
}

// connPhase says what the reader does, for the sweeper.
type connPhase = int32

const (
	phaseBusy  connPhase = iota // serves, sends, or waits for something else than the peer's bytes
	phaseIdle                   // waits for a frame
	phaseFrame                  // waits for the rest of a frame
)

// RemoteAddr returns the address of the peer.
func (c *Conn) RemoteAddr() net.Addr { return c.nc.RemoteAddr() }

// RemoteIP returns the IP address of the peer, or the zero Addr if it has none.
func (c *Conn) RemoteIP() netip.Addr { return peerIP(c.nc) }

// LocalAddr returns the address that the peer has connected to.
func (c *Conn) LocalAddr() net.Addr { return c.nc.LocalAddr() }

// ID returns a number that no other connection of this server has.
func (c *Conn) ID() uint64 { return c.id }

// AfterClose calls f on a goroutine of its own when the connection is closed or the server begins
// to stop, unless stop is called first.
func (c *Conn) AfterClose(f func()) (stop func() bool) { return context.AfterFunc(c.context(), f) }

func newConn(srv *Server, nc net.Conn, id uint64, listener string, nodeListener bool) *Conn {
	c := &Conn{srv: srv, nc: nc, memory: &srv.memory, id: id, nodeListener: nodeListener}
	c.identity.Store(&Identity{Principal: ids.Anonymous, Listener: listener})
	if nodeListener {
		c.memory = &srv.nodeMemory
	}
	c.mu.changed.L = &c.mu.Mutex
	c.io = newTransport(c, nc)
	return c
}

// run is the reader goroutine.
func (c *Conn) run() {
	defer c.srv.forget(c)
	defer c.reportNodeGone()
	defer c.dropInput()
	defer func() {
		if p := recover(); p != nil {
			c.handlePanic(p)
		}
	}()
	c.close(c.serve())
}

// handlePanic keeps a bug that one request has met from ending all others. Test builds want to see it.
func (c *Conn) handlePanic(p any) {
	if invariant.Enabled {
		panic(p)
	}
	if x := c.current; x != nil && !x.deferred && x.state == statePending {
		x.complete(true)
	}
	c.close(&closeError{causeBug, fmt.Errorf("panic: %v\n%s", p, debug.Stack())})
}

// serve takes request after request. Its error is why the connection ends.
func (c *Conn) serve() error {
	if err := c.startTLS(); err != nil {
		return c.finish(err)
	}
	c.requireLogin()
	defer c.stopLoginDeadline()
	if c.nodeListener {
		if err := c.nodeHandshake(); err != nil {
			return c.finish(err)
		}
	}
	for {
		frame, policy, err := c.nextFrame()
		if err != nil {
			if !errors.Is(err, errHello) {
				return c.finish(err)
			}
			c.stopLoginDeadline() // greet has its own, and admits only nodes
			if err := c.nodeHandshake(); err != nil {
				return c.finish(err)
			}
			continue
		}
		c.serving = true
		err = c.serveFrame(frame, policy)
		c.serving = false
		if err != nil {
			c.flush()
			return err
		}
		if c.sasl != nil {
			if err := c.afterLoginRequest(); err != nil {
				return c.finish(err)
			}
		}
		if c.unsent >= flushBytes {
			c.flush()
		}
	}
}

// finish sends what is still owed where the peer has only stopped asking, or the server
// is stopping, and otherwise what is ready.
func (c *Conn) finish(err error) error {
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded) && c.stopping(), errors.Is(err, errStopped):
		c.drain()
		return &closeError{causeStopped, errors.New("the server is shutting down")}
	case errors.Is(err, io.EOF) && c.in.buffered() == 0:
		c.drain()
	default:
		c.flush()
	}
	return ioCause(err)
}

// nextFrame returns the next request without its length, once it may start. It aliases the chunk.
func (c *Conn) nextFrame() ([]byte, Policy, error) {
	n, policy, err := c.peekUnmuted()
	if err == nil {
		err = c.readFrame(wire.LengthBytes+n, policy)
	}
	if err != nil {
		return nil, Policy{}, err
	}
	return c.in.take(wire.LengthBytes + n)[wire.LengthBytes:], policy, nil
}

// peekFrame reads the beginning of the next frame and returns its length and the policy of its API.
func (c *Conn) peekFrame() (int, Policy, error) {
	if c.stopping() {
		return 0, Policy{}, errStopped
	}
	if c.memory.underPressure() {
		c.shrink(chunkBytes[0]) // or a peer that never stops sending would keep its chunk for ever
	}
	if err := c.fill(wire.LengthBytes); err != nil {
		return 0, Policy{}, err
	}
	n, err := wire.FrameLength(c.in.unread(), c.srv.config.RequestBytesMax)
	if err != nil {
		return 0, Policy{}, frameCause(err)
	}
	if err := c.fill(framePrefixBytes); err != nil {
		return 0, Policy{}, err
	}
	key, version, _ := wire.FixedHeader(c.in.unread()[wire.LengthBytes:])
	policy, served := c.srv.handler.Policy(key, version, c.node.Load() != nil)
	if !served {
		return 0, Policy{}, c.unservedError(key, version)
	}
	if c.sasl != nil {
		if err := c.checkLogin(key, n); err != nil {
			return 0, Policy{}, err
		}
	}
	if limit := policy.FrameBytesMax; n > limit {
		return 0, Policy{}, &closeError{causeFrame, fmt.Errorf("%w: %s of %d bytes, the limit is %d", wire.ErrFrameSize, apiName(key), n, limit)}
	}
	return n, policy, nil
}

// readFrame returns when the next size bytes are buffered and their request may start.
func (c *Conn) readFrame(size int, policy Policy) error {
	if policy.Batches { // of others the rest is not read before their turn
		if size-wire.LengthBytes >= checksumBytesMin {
			c.startChecksums(size)
		}
		if err := c.fill(size); err != nil {
			return err
		}
	}
	if c.overlaps {
		if err := c.admit(policy); err != nil {
			return err
		}
	}
	if err := c.fill(size); err != nil { // also where memory was given back meanwhile
		return err
	}
	c.in.largestFrame = max(c.in.largestFrame, size)
	return nil
}

// serveFrame serves one request.
func (c *Conn) serveFrame(frame []byte, policy Policy) error {
	h, err := wire.ReadRequestHeader(frame)
	if err != nil {
		return &closeError{causeHeader, err}
	}
	x := c.spare
	if x == nil {
		x = c.memory.takeExchange()
	}
	c.spare = nil
	if string(h.ClientID) != c.clientID {
		c.clientID = string(h.ClientID)
	}
	x.Key, x.Version, x.CorrelationID, x.ClientID, x.Body, x.Conn = h.Key, h.Version, h.CorrelationID, c.clientID, h.Body, c
	x.state, x.cause, x.overlap, x.requestBytes = statePending, nil, policy.Overlap, wire.LengthBytes+len(frame)
	if c.srv.completed != nil {
		x.started = c.srv.uptime()
	}
	c.begun = true
	if c.unpipelined++; c.overlaps || c.unsent > 0 || c.in.buffered() > 0 {
		c.unpipelined = 0
	}
	c.current = x
	c.srv.handler.Serve(x)
	c.current = nil
	c.dropChecksums()
	if x.deferred {
		c.afterServe(x)
		return nil
	}
	if err := x.checkResponded(); err != nil {
		return &closeError{causeBug, err}
	}
	c.spare = x
	return x.cause
}

// admit waits until the answers that are outstanding let a request of this API start. That may take as long as a group takes to gather, and
// only a Produce, which waits for its like, keeps its memory meanwhile.
func (c *Conn) admit(policy Policy) error {
	for {
		if admitted, err := c.tryAdmit(policy.Overlap); admitted || err != nil {
			return err
		}
		if !policy.Batches {
			c.park()
			if unread := c.in.w - c.in.r; c.in.chunk != nil && len(c.in.chunk.b) >= 2*unread && !c.isPinned() { // else each of many requests would copy the others
				c.shrink(unread)
			}
		}
		c.await(func() bool { return c.admitsLocked(policy.Overlap) })
	}
}

func (c *Conn) tryAdmit(overlap Overlap) (bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.closed {
		return false, errStopped
	}
	if !c.admitsLocked(overlap) {
		return false, nil
	}
	c.overlaps = len(c.mu.inFlight) > 0 || c.mu.writing
	return true, nil
}

func (c *Conn) admitsLocked(overlap Overlap) bool {
	full := len(c.mu.inFlight) >= waitingRequestsMax || c.mu.outBytes >= unsentBytesMax
	return !full && c.mayOverlapLocked(overlap)
}

// drain waits until every answer has been given and sent, or the connection is closed.
func (c *Conn) drain() {
	c.await(func() bool {
		return len(c.mu.inFlight) == 0 && len(c.mu.out) == 0 && !c.mu.writing
	})
}

// await returns once done does, which it calls with Conn.mu held, or the connection is
// closed. It sends what becomes ready meanwhile.
func (c *Conn) await(done func() bool) {
	for {
		c.mu.Lock()
		var out []*buffer
		for !c.mu.closed && !done() {
			if out = c.acquireWriterLocked(); out != nil {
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

// context returns what ends with the connection or when the server begins to stop.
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

// stop has the reader end as soon as the request in progress is answered.
func (c *Conn) stop() {
	c.mu.Lock()
	c.mu.stopping = true
	cancel, lent := c.mu.cancel, c.mu.lent
	c.mu.Unlock()
	if cancel != nil {
		cancel()
	}
	if lent {
		c.nc.Close() // Peers gives it back
		return
	}
	c.nc.SetReadDeadline(longAgo) // wakes the reader; an error means that it is awake
}

// close ends the connection, once, and logs the cause of it.
func (c *Conn) close(cause error) {
	c.mu.Lock()
	if c.mu.closed {
		c.mu.Unlock()
		return
	}
	c.mu.closed = true
	quiet := !c.mu.writing && !c.mu.lent
	out, inFlight, cancel := c.mu.out, c.mu.inFlight, c.mu.cancel
	c.mu.out, c.mu.inFlight = nil, nil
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
	c.nc.Close() // an error says that it is closed
	c.srv.logClosed(c, cause)
}
