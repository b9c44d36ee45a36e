package server

import (
	"net"
	"net/netip"
	"time"
)

// ConnectionQuotas limits new connections to the listeners that serve clients.
type ConnectionQuotas interface {
	// ListenerMax returns how many connections a listener may have at once.
	ListenerMax(listener string) int
	// Connect counts a new connection. If ok is set, the listener pauses for the delay and then
	// serves it. Otherwise its address is over its quota, and it is closed after the delay.
	Connect(listener string, ip netip.Addr) (delay time.Duration, ok bool)
}

// heldMax bounds the rejected connections that wait to be closed. Further ones are closed at once.
const heldMax = 64

// withinRate applies the connection rate quotas, on the accepting goroutine. It reports whether nc
// should be served, and otherwise arranges to close it.
func (s *Server) withinRate(nc net.Conn, listener string) bool {
	if s.quotas == nil {
		return true
	}
	delay, ok := s.quotas.Connect(listener, peerIP(nc))
	if ok {
		if delay > 0 {
			s.pause(delay) // if the server stops meanwhile, admitLocked rejects the connection
		}
		return true
	}
	s.log.write(causeLimit, "peer", nc.RemoteAddr().String(), "listener", listener,
		"cause", "this address exceeds its connection_creation_rate")
	if s.held.Add(1) > heldMax {
		delay = 0
	}
	// A client that reconnects as soon as it is closed is slowed down by the delay.
	s.running.Go(func() {
		s.pause(delay)
		nc.Close()
		s.held.Add(-1)
	})
	return false
}
