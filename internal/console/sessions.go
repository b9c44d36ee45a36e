package console

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"time"
)

const (
	sessionIdleMax = time.Hour
	sessionAgeMax  = 12 * time.Hour
	sessionsMax    = 4096
	// userSessionsMax keeps one user from taking all. A further login ends that user's idlest session.
	userSessionsMax = 32
)

var errTooManySessions = fmt.Errorf("the console has %d sessions, which is its limit; try again later", sessionsMax)

// sessions has the visitors that browsers stand for with a cookie. The zero value is empty.
type sessions struct {
	mu   sync.Mutex
	byID map[string]*session
}

type session struct {
	*visitor
	usedAt time.Time // guarded by sessions.mu
}

// start returns the secret id of a new session, which lasts until v ends, it expires, or ctx ends.
// A goroutine waits for that, so that credentials leave memory without a further request.
func (s *sessions) start(ctx context.Context, v *visitor) (id string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limitLocked(v.name)
	if len(s.byID) >= sessionsMax {
		return "", errTooManySessions
	}
	if s.byID == nil {
		s.byID = map[string]*session{}
	}
	id, started := rand.Text(), &session{v, time.Now()}
	s.byID[id] = started
	go func() {
		s.awaitEnd(ctx, started)
		v.end()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.byID, id)
	}()
	return id, nil
}

// limitLocked makes room for another session of a user.
func (s *sessions) limitLocked(user string) {
	count, idlest := 0, ""
	for id, other := range s.byID {
		if other.name != user {
			continue
		}
		if count++; idlest == "" || other.usedAt.Before(s.byID[idlest].usedAt) {
			idlest = id
		}
	}
	if count >= userSessionsMax {
		s.byID[idlest].end()
		delete(s.byID, idlest)
	}
}

func (s *sessions) awaitEnd(ctx context.Context, of *session) {
	ctx, cancel := context.WithTimeout(ctx, sessionAgeMax)
	defer cancel()
	for {
		s.mu.Lock()
		left := sessionIdleMax - time.Since(of.usedAt)
		s.mu.Unlock()
		if left <= 0 {
			return
		}
		select {
		case <-time.After(left):
		case <-of.ended:
			return
		case <-ctx.Done():
			return
		}
	}
}

// use returns the visitor of a session that has not ended, or nil.
func (s *sessions) use(id string) *visitor {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.byID[id]
	if found == nil || found.hasEnded() {
		return nil
	}
	found.usedAt = time.Now()
	return found.visitor
}
