package handler

import (
	"container/list"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// sessionUse is what one principal has of the cache of fetch sessions.
type sessionUse struct{ sessions, size int }

// weight is the number of partitions, to which names that no topic can have add by their length. That
// part does not shrink when they are forgotten.
func (s *fetchSession) weight() int { return len(s.partitions) + s.nameWeight }

// countLocked notes that the principal of s has so many sessions more, of so much more weight.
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

// excessLocked returns the least recently used session of the principal who has most of what s lacks, if
// that is over twice what the principal of s would have.
func (fs *fetchSessions) excessLocked(s *fetchSession) *list.Element {
	own := fs.mu.users[s.user]
	amount, most := func(u sessionUse) int { return u.sessions }, 2*(own.sessions+1)
	if !fs.fitsLocked(s) {
		amount, most = func(u sessionUse) int { return u.size }, 2*(own.size+s.size)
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
