//go:build !linux

package peer

import "net"

// boundUnconfirmed leaves it to the system how long bytes that were sent wait to be confirmed.
func boundUnconfirmed(*net.TCPConn) {}
