package handler

import (
	"container/list"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// sessionUse is one principal's share of the fetch session cache.
type sessionUse struct{ sessions, size int }

// weight is the session's size in partitions. Topic names that are too long to be valid add to it
// by their length, and that part does not shrink when they are removed.
func (s *fetchSession) weight() int { return len(s.partitions) + s.nameWeight }

// countLocked adds sessions and size, which may be negative, to the usage of the principal of s.
func (fs *fetchSessions) countLocked(s *fetchSession, sessions, size int) {
	if s.follower != ids.NoNode {
		return
	}
	fs.mu.size += size
	use := fs.mu.users[s.user]
	use.sessions += sessions
	use.size += size
	if use.sessions == 0 {
		delete(fs.mu.users, s.user)
	} else {
		fs.mu.users[s.user] = use
	}
}

// excessLocked returns a session to evict for fairness, or nil. It is the least recently used
// session of the principal that uses the most of what s needs, slots or partitions, provided that
// is over twice what the principal of s would use.
func (fs *fetchSessions) excessLocked(s *fetchSession) *list.Element {
	own := fs.mu.users[s.user]
	amount := func(u sessionUse) int { return u.sessions }
	most := 2 * (own.sessions + 1)
	if !fs.fitsLocked(s) {
		amount = func(u sessionUse) int { return u.size }
		most = 2 * (own.size + s.size)
	}
	largest := s.user
	for user, use := range fs.mu.users {
		if amount(use) > most {
			largest, most = user, amount(use)
		}
	}
	for e := fs.mu.clients.Front(); e != nil && largest != s.user; e = e.Next() {
		if e.Value.(*fetchSession).user == largest {
			return e
		}
	}
	return nil
}
