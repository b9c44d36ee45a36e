package server

import (
	"cmp"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// disablePacing gives the connections of a loopback listener a congestion control that does not
// pace. BBR, the default on many systems, paces loopback traffic with a timer for every 64 KiB,
// which costs three times as much as sending the bytes. It gains nothing, since a full receive
// window already stops the sender (ADR 0013). Reno needs no privileges. It is set on the listener
// because pacing stays on for a connection that ever had it.
func disablePacing(l *net.TCPListener) {
	raw, err := l.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		// A failure only costs speed.
		_ = unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, "reno")
	})
}

// bindOnly binds the socket to address, and returns errBound on success so that it never listens.
func bindOnly(network, address string, c syscall.RawConn) error {
	at, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return err
	}
	var local unix.Sockaddr
	switch ip4, wildcard := at.IP.To4(), at.IP == nil || at.IP.IsUnspecified(); {
	case at.Zone != "":
		return errBound // leave the check to Listen
	case network == "tcp4" && wildcard:
		local = &unix.SockaddrInet4{Port: at.Port}
	case network == "tcp4":
		local = &unix.SockaddrInet4{Port: at.Port, Addr: [4]byte(ip4)}
	case wildcard: // IPv4 and IPv6
		local = &unix.SockaddrInet6{Port: at.Port}
	default:
		local = &unix.SockaddrInet6{Port: at.Port, Addr: [16]byte(at.IP.To16())}
	}
	if controlled := c.Control(func(fd uintptr) { err = os.NewSyscallError("bind", unix.Bind(int(fd), local)) }); controlled != nil {
		return controlled
	}
	return cmp.Or(err, errBound)
}
