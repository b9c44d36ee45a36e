package server

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// A connection's principal is unknown until it has logged in. So that one user cannot take all
// connections, a server at its limit still admits a few extra ones, called guests, on listeners
// that authenticate. If a guest's principal has fewer connections than another, the guest replaces
// that principal's newest connection. Otherwise the guest is closed.
const (
	guestsMax    = 64
	guestTimeout = 10 * time.Second
)

var errReplaced = &closeError{
	kind: causeLimit,
	err:  errors.New("the broker is at its connection limit, and a user with fewer connections has connected"),
}

// acceptsGuestLocked reports whether a connection that admitLocked has rejected may try to log in
// as a guest.
func (s *Server) acceptsGuestLocked(ip netip.Addr, limits ConnectionsMax, listener string, rejection *closeError) bool {
	secure := s.tls[listener]
	hasLogin := s.sasl[listener] != nil || secure != nil && secure.Principal != nil
	return hasLogin && rejection.kind == causeLimit && s.mu.perIP[ip] < limits.PerIP
}

// addGuestLocked makes c a guest, to be closed with rejection unless it replaces another connection
// in time. If there are too many guests, it closes the oldest.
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

// settleGuest is called when a connection has logged in. If it is a guest, either it or another
// connection is closed.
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
		s.dismissLocked(c, &closeError{
			kind: causeLimit,
			err:  fmt.Errorf("%w, and %s has its share", rejection.err, own),
		})
		return
	}
	delete(s.mu.guests, c)
	s.dismissLocked(newest[most], errReplaced)
}

// countByPrincipalLocked counts the client connections that are not guests. Those that have not
// logged in count as one principal.
func (s *Server) countByPrincipalLocked() (counts map[ids.Principal]int, newest map[ids.Principal]*Conn) {
	counts = map[ids.Principal]int{}
	newest = map[ids.Principal]*Conn{}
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
