package httpserver

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"sync"

	"github.com/moldau/moldau/internal/base/budget"
)

// connectionBytes is what a connection is taken to cost, with the headers of a request.
const connectionBytes = 512 << 10

// connections bounds those of a server that have no request behind a Gate: idle ones, and those that
// are still sending their headers or a login. Nothing says yet whose they are, and an administrator may
// be behind the same proxy as a stranger. So a new one is never refused. It replaces the one that has
// waited longest at the address that has most.
type connections struct {
	max int

	mu      sync.Mutex
	clock   uint64
	waiting map[netip.Prefix]map[net.Conn]uint64 // by address; the value is the clock when it began to wait
	count   int                                  // of waiting
	open    map[net.Conn]bool
}

func newConnections() *connections {
	return &connections{
		max:     int(budget.Memory.Size() / connectionBytes),
		waiting: map[netip.Prefix]map[net.Conn]uint64{},
		open:    map[net.Conn]bool{},
	}
}

type connectionKey struct{}

type connection struct {
	all  *connections
	conn net.Conn
}

// accepted is an http.Server's ConnContext.
func (c *connections) accepted(ctx context.Context, conn net.Conn) context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.count >= c.max {
		c.evictLocked()
	}
	c.open[conn] = true
	c.addLocked(conn)
	return context.WithValue(ctx, connectionKey{}, connection{all: c, conn: conn})
}

// changed is an http.Server's ConnState.
func (c *connections) changed(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if state == http.StateClosed || state == http.StateHijacked {
		delete(c.open, conn)
	}
	c.removeLocked(conn)
	c.addLocked(conn)
}

// protectConnection keeps the connection of a request from being replaced, until the result is called.
func protectConnection(request context.Context) (end func()) {
	own, ok := request.Value(connectionKey{}).(connection)
	if !ok {
		return func() {}
	}
	own.all.mu.Lock()
	defer own.all.mu.Unlock()
	own.all.removeLocked(own.conn)
	return func() { own.all.changed(own.conn, http.StateActive) }
}

func (c *connections) addLocked(conn net.Conn) {
	if !c.open[conn] {
		return
	}
	address := networkOf(conn.RemoteAddr().String())
	if c.waiting[address] == nil {
		c.waiting[address] = map[net.Conn]uint64{}
	}
	c.clock++
	c.count++
	c.waiting[address][conn] = c.clock
}

func (c *connections) removeLocked(conn net.Conn) {
	address := networkOf(conn.RemoteAddr().String())
	if _, ok := c.waiting[address][conn]; !ok {
		return
	}
	c.count--
	delete(c.waiting[address], conn)
	if len(c.waiting[address]) == 0 {
		delete(c.waiting, address)
	}
}

func (c *connections) evictLocked() {
	var most map[net.Conn]uint64
	for _, ofAddress := range c.waiting {
		if len(ofAddress) > len(most) {
			most = ofAddress
		}
	}
	var oldest net.Conn
	for conn, since := range most {
		if oldest == nil || since < most[oldest] {
			oldest = conn
		}
	}
	c.removeLocked(oldest)
	delete(c.open, oldest)
	if secure, ok := oldest.(*tls.Conn); ok {
		oldest = secure.NetConn() // closing TLS writes, and can wait
	}
	_ = oldest.Close() // it may be closed already
}
