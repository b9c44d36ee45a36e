//go:build !linux

package inproc

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
)

// Ports come from below the ephemeral range, which the system assigns to nobody by itself.
const (
	portMin  = 20000
	portEnd  = 32768
	attempts = 200
)

// reservePort returns a loopback address that no other cluster, in any process, gets until release.
//
// These systems cannot hold a TCP port and refuse connections to it, so the reservation is the UDP
// port of the same number.
func reservePort() (addr string, release func(), err error) {
	for range attempts {
		addr = netip.AddrPortFrom(loopback, uint16(portMin+rand.IntN(portEnd-portMin))).String()
		var claim net.PacketConn
		if claim, err = net.ListenPacket("udp4", addr); err != nil {
			continue
		}
		var l net.Listener
		if l, err = net.Listen("tcp4", addr); err == nil {
			l.Close()
			return addr, func() { claim.Close() }, nil
		}
		claim.Close()
	}
	return "", nil, fmt.Errorf("no free port from %d to %d: %w", portMin, portEnd-1, err)
}
