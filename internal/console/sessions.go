package console

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/base/budget"
)

const (
	sessionIdleMax = time.Hour
	sessionAgeMax  = 12 * time.Hour
	sessionsMax    = 4096
	// userSessionsMax keeps one user from taking all. A further login ends that user's idlest session.
	userSessionsMax = 32
)

// sessions has the visitors that browsers stand for with a cookie. The zero value is empty.
type sessions struct {
	mu    sync.Mutex
	limit *budget.Limit // nil before the first session, as byID is
	byID  map[string]*session
}

type session struct {
	*visitor
	slot   *budget.Hold
	usedAt time.Time // guarded by sessions.mu
}

// start returns the secret id of a new session, which lasts until v ends, it expires, or ctx ends.
// A goroutine waits for that, so that credentials leave memory without a further request.
func (s *sessions) start(ctx context.Context, v *visitor) (id string, err error) {
	slot, err := s.makeRoom(v.principal.Name).Take(v.context(ctx), 1) // it may ask the brokers
	if err != nil {
		return "", err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limitLocked(v.principal.Name) // again, for logins at the same time
	id, started := rand.Text(), &session{visitor: v, slot: slot, usedAt: time.Now()}
	s.byID[id] = started
	go func() {
		s.awaitEnd(ctx, started)
		v.end()
		slot.Release()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.byID, id)
	}()
	return id, nil
}

// makeRoom calls limitLocked, and returns the limit on all sessions.
func (s *sessions) makeRoom(user string) *budget.Limit {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byID == nil {
		s.byID, s.limit = map[string]*session{}, budget.NewLimit(sessionsMax, "sessions", 0)
	}
	s.limitLocked(user)
	return s.limit
}

// limitLocked makes room for another session of a principal.
func (s *sessions) limitLocked(user string) {
	count, idlest := 0, ""
	for id, other := range s.byID {
		if other.principal.Name != user {
			continue
		}
		if count++; idlest == "" || other.usedAt.Before(s.byID[idlest].usedAt) {
			idlest = id
		}
	}
	if count >= userSessionsMax {
		s.byID[idlest].end()
		s.byID[idlest].slot.Release()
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
