package server

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Nothing says whose a connection is until it has logged in. So a server that has all the connections it
// may have lets in a few guests on listeners with a login. A guest whose principal has fewer connections
// than another takes the place of that one's newest; any other is closed.
const (
	guestsMax    = 64
	guestTimeout = 10 * time.Second
)

var errReplaced = &closeError{causeLimit, errors.New("the broker has all the connections that it may have, and another user has fewer")}

// acceptsGuestLocked reports whether a connection that admitLocked has refused may try to log in.
func (s *Server) acceptsGuestLocked(ip netip.Addr, limits ConnectionsMax, listener string, rejection *closeError) bool {
	secure := s.tls[listener]
	hasLogin := s.sasl[listener] != nil || secure != nil && secure.Principal != nil
	return hasLogin && rejection.kind == causeLimit && s.mu.perIP[ip] < limits.PerIP
}

// addGuestLocked notes why c is to be closed unless it earns a place. It replaces the oldest of too many.
func (s *Server) addGuestLocked(c *Conn, rejection *closeError) {
	var oldest *Conn
	waiting := 0
	for guest, cause := range s.mu.guests {
		if cause == nil {
			continue
		}
		waiting++
		if oldest == nil || guest.id < oldest.id {
			oldest = guest
		}
	}
	if waiting >= guestsMax {
		s.dismissLocked(oldest, s.mu.guests[oldest])
	}
	s.mu.guests[c] = rejection
	time.AfterFunc(guestTimeout, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.mu.guests[c] != nil {
			s.dismissLocked(c, rejection)
		}
	})
}

func (s *Server) dismissLocked(c *Conn, cause *closeError) {
	s.mu.guests[c] = nil
	c.closeLater(cause)
}

// settleGuest is called when a connection has logged in.
func (s *Server) settleGuest(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	rejection := s.mu.guests[c]
	if rejection == nil {
		return
	}
	own := c.Identity().Principal
	counts, newest := s.countByPrincipalLocked()
	most := own
	for principal, n := range counts {
		if n > counts[most] {
			most = principal
		}
	}
	if counts[most] <= counts[own]+1 {
		s.dismissLocked(c, &closeError{causeLimit, fmt.Errorf("%w, and %s has its share", rejection.err, own)})
		return
	}
	delete(s.mu.guests, c)
	s.dismissLocked(newest[most], errReplaced)
}

// countByPrincipalLocked counts the connections of clients that are not guests. Those that have not
// logged in count as one principal.
func (s *Server) countByPrincipalLocked() (counts map[ids.Principal]int, newest map[ids.Principal]*Conn) {
	counts, newest = map[ids.Principal]int{}, map[ids.Principal]*Conn{}
	for c := range s.mu.conns {
		_, guest := s.mu.guests[c]
		if _, node := c.Node(); guest || node || c.nodeListener {
			continue
		}
		principal := c.Identity().Principal
		counts[principal]++
		if newest[principal] == nil || c.id > newest[principal].id {
			newest[principal] = c
		}
	}
	return counts, newest
}
