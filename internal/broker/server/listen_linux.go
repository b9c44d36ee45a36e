package server

import (
	"cmp"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// disablePacing gives the connections of a loopback listener a congestion control that does not
// pace. BBR, the default of many systems, paces loopback with a timer for every 64 KiB,
// which costs three times what sending the bytes does, and there is nothing to pace for: a
// full receive window already stops the sender (ADR 0013). Reno is allowed to everybody. A
// connection must be born with it: pacing that was once on stays on.
func disablePacing(l *net.TCPListener) {
	raw, err := l.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, "reno") // slower without, no more
	})
}

// bindOnly binds the socket that is to listen at an address, and ends there with errBound.
func bindOnly(network, address string, c syscall.RawConn) error {
	at, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return err
	}
	var local unix.Sockaddr
	switch ip4, wildcard := at.IP.To4(), at.IP == nil || at.IP.IsUnspecified(); {
	case at.Zone != "":
		return errBound // Listen will tell
	case network == "tcp4" && wildcard:
		local = &unix.SockaddrInet4{Port: at.Port}
	case network == "tcp4":
		local = &unix.SockaddrInet4{Port: at.Port, Addr: [4]byte(ip4)}
	case wildcard: // of both families
		local = &unix.SockaddrInet6{Port: at.Port}
	default:
		local = &unix.SockaddrInet6{Port: at.Port, Addr: [16]byte(at.IP.To16())}
	}
	if controlled := c.Control(func(fd uintptr) { err = os.NewSyscallError("bind", unix.Bind(int(fd), local)) }); controlled != nil {
		return controlled
	}
	return cmp.Or(err, errBound)
}
