package peer

import (
	"net"

	"golang.org/x/sys/unix"
)

// boundUnconfirmed bounds how long bytes that were sent wait to be confirmed (RFC 5482).
func boundUnconfirmed(tcp *net.TCPConn) {
	raw, err := tcp.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(silenceMax.Milliseconds()))
	})
}
