package inproc

import (
	"net/netip"
	"os"

	"golang.org/x/sys/unix"
)

// reservePort returns a loopback address that the system assigns to nobody else until release.
//
// The reservation is a socket that is bound but does not listen. Linux lets a listener share its
// port, as both have SO_REUSEADDR, and refuses connections while there is none. It never picks the
// port for a bind to port 0 or as the source of a connection, so a client that keeps dialing a
// stopped node cannot connect to itself.
func reservePort() (addr string, release func(), err error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return "", nil, os.NewSyscallError("socket", err)
	}
	port, err := bindShared(fd)
	if err != nil {
		unix.Close(fd)
		return "", nil, err
	}
	return netip.AddrPortFrom(loopback, port).String(), func() { unix.Close(fd) }, nil
}

func bindShared(fd int) (port uint16, err error) {
	if err := unix.Bind(fd, &unix.SockaddrInet4{Addr: loopback.As4()}); err != nil {
		return 0, os.NewSyscallError("bind", err)
	}
	// Set after bind, so that the port is not one that another such socket has.
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err != nil {
		return 0, os.NewSyscallError("setsockopt", err)
	}
	bound, err := unix.Getsockname(fd)
	if err != nil {
		return 0, os.NewSyscallError("getsockname", err)
	}
	return uint16(bound.(*unix.SockaddrInet4).Port), nil
}
