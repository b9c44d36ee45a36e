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

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/broker/server"
)

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

var errCrashed = errors.New("the node has crashed")

// network remembers the sockets of one run of a node, so that a crash can close them all.
// Connections are not wrapped, because the server's fast paths need a *net.TCPConn.
type network struct {
	mu      sync.Mutex
	isCut   bool
	sockets []io.Closer // listeners and connections
}

func (n *network) listen(_, address string) (net.Listener, error) {
	l, err := server.Listen(context.Background(), address)
	if err != nil {
		return nil, err
	}
	if !n.track(l) {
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
	conn, err := sockets.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if !n.track(conn) {
		return nil, errCrashed
	}
	return conn, nil
}

// track remembers s. After cut it closes s and returns false.
func (n *network) track(s io.Closer) bool {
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

// isClosed is false for simulated sockets, which cannot tell.
func isClosed(s io.Closer) bool {
	system, ok := s.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := system.SyscallConn()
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
	if !l.network.track(conn) {
		return nil, net.ErrClosed
	}
	return conn, nil
}
