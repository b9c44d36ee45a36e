package inproc

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"

	"github.com/moldau/moldau/internal/broker/server"
)

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

var errCrashed = errors.New("the node has crashed")

// socket is a TCP listener or connection.
type socket interface {
	io.Closer
	syscall.Conn
}

// network remembers the sockets of one run of a node, so that a crash can close them all.
// Connections are not wrapped, because the server's fast paths need a *net.TCPConn.
type network struct {
	mu      sync.Mutex
	isCut   bool
	sockets []socket
}

func (n *network) listen(_, address string) (net.Listener, error) {
	l, err := server.Listen(context.Background(), address)
	if err != nil {
		return nil, err
	}
	if !n.track(l.(socket)) {
		return nil, errCrashed
	}
	return listener{l, n}, nil
}

func (n *network) dial(ctx context.Context, network, address string) (net.Conn, error) {
	n.mu.Lock()
	isCut := n.isCut
	n.mu.Unlock()
	if isCut {
		return nil, errCrashed
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if !n.track(conn.(socket)) {
		return nil, errCrashed
	}
	return conn, nil
}

// track remembers s. After cut it closes s and returns false.
func (n *network) track(s socket) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.isCut {
		s.Close()
		return false
	}
	if len(n.sockets) == cap(n.sockets) {
		n.sockets = slices.DeleteFunc(n.sockets, isClosed)
		n.sockets = slices.Grow(n.sockets, len(n.sockets)) // so that sweeps stay rare
	}
	n.sockets = append(n.sockets, s)
	return true
}

func isClosed(s socket) bool {
	raw, err := s.SyscallConn()
	return err != nil || raw.Control(func(uintptr) {}) != nil
}

// cut closes every socket, as the system does when a process dies, and allows no new ones.
// Listeners go first: they are the oldest.
func (n *network) cut() {
	n.mu.Lock()
	sockets := n.sockets
	n.isCut, n.sockets = true, nil
	n.mu.Unlock()
	for _, s := range sockets {
		s.Close()
	}
}

type listener struct {
	net.Listener
	network *network
}

func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if !l.network.track(conn.(socket)) {
		return nil, net.ErrClosed
	}
	return conn, nil
}
