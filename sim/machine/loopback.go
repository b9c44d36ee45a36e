package machine

import (
	"context"
	"net"
	"net/netip"
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
)

// firstPort is where the ports begin that a Loopback assigns, as on Linux.
const firstPort = 32768

var localhost = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// Loopback is a machine that reaches only itself. Its addresses and errors look like
// those of package net, and it assigns no port twice until all are used.
type Loopback struct {
	process *Process
	ports   atomic.Uint32 // assigned so far
}

// NewLoopback returns a machine on which nothing listens.
func NewLoopback() *Loopback {
	return &Loopback{process: NewNetwork(0).Start(localhost.String())}
}

// Close ends all connections and listeners, and allows no new ones.
func (l *Loopback) Close() { l.process.Kill() }

// SetDelay is Network.SetDelay for all connections. At first there is none.
func (l *Loopback) SetDelay(delay time.Duration) {
	l.process.net.SetDelay(localhost.String(), localhost.String(), delay)
}

// Listen is net.Listen for TCP. A listener on all addresses is reached at 127.0.0.1.
func (l *Loopback) Listen(network, address string) (net.Listener, error) {
	at, err := resolve(address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: network, Err: err}
	}
	if at.Port() == 0 {
		at = netip.AddrPortFrom(at.Addr(), l.assignPort())
	}
	addr := net.TCPAddrFromAddrPort(at)
	if !isLocal(at) {
		return nil, &net.OpError{Op: "listen", Net: network, Addr: addr, Err: os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)}
	}
	return l.process.listen(route(at).String(), addr)
}

// Dial is DialContext of a net.Dialer for TCP.
func (l *Loopback) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	at, err := resolve(address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	to := net.TCPAddrFromAddrPort(route(at))
	switch {
	case ctx.Err() != nil:
		return nil, &net.OpError{Op: "dial", Net: network, Addr: to, Err: ctx.Err()}
	case !isLocal(at):
		return nil, &net.OpError{Op: "dial", Net: network, Addr: to, Err: os.NewSyscallError("connect", syscall.ENETUNREACH)}
	}
	from := net.TCPAddrFromAddrPort(netip.AddrPortFrom(localhost, l.assignPort()))
	return l.process.dial(ctx, call{host: localhost.String(), address: to.String(), from: from, to: to})
}

func (l *Loopback) assignPort() uint16 {
	return uint16(firstPort + l.ports.Add(1)%(1<<16-firstPort))
}

// resolve knows no name but localhost.
func resolve(address string) (netip.AddrPort, error) {
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		return netip.AddrPort{}, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return netip.AddrPort{}, &net.AddrError{Err: "invalid port", Addr: portText}
	}
	ip, err := netip.ParseAddr(host)
	switch {
	case host == "":
		ip = netip.IPv6Unspecified()
	case host == "localhost":
		ip = localhost
	case err != nil:
		return netip.AddrPort{}, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return netip.AddrPortFrom(ip, uint16(port)), nil
}

func isLocal(at netip.AddrPort) bool { return route(at).Addr().IsLoopback() }

func route(at netip.AddrPort) netip.AddrPort {
	if at.Addr().IsUnspecified() {
		return netip.AddrPortFrom(localhost, at.Port())
	}
	return at
}
