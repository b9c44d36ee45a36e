package group

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/streams/internal/cluster"
)

// ErrLost is the cause with which a Term ends when the group has gone on without the member.
var ErrLost = errors.New("the instance has lost its membership in the group")

// Term is a stretch of membership without a gap. When it ends, its tasks may already run
// elsewhere, and nothing of them may be committed. It is safe for concurrent use.
type Term struct {
	ctx     context.Context
	end     context.CancelCauseFunc
	changed chan struct{}
	rejoin  chan<- struct{}

	mu          sync.Mutex
	credentials Credentials
	lease       time.Time // the coordinator does not expire the member before it
	assignment  *Assignment
	// claims has the tasks that were assigned and have not been released since.
	claims []TaskID
}

// Credentials identify a member in a commit.
type Credentials struct {
	MemberID, InstanceID string
	Generation           int32
}

// Context ends with the term.
func (t *Term) Context() context.Context { return t.ctx }

// Changed has a value when there may be a new Assignment.
func (t *Term) Changed() <-chan struct{} { return t.changed }

// Assignment returns the latest assignment, which nobody may change, or nil before the first.
func (t *Term) Assignment() *Assignment {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.assignment
}

// Release gives up the tasks that are neither in held nor in the latest assignment, so that other
// members can get them. The caller has committed and closed all tasks but those in held.
func (t *Term) Release(held []TaskID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := len(t.claims)
	t.claims = slices.DeleteFunc(t.claims, func(id TaskID) bool {
		return !slices.Contains(held, id) && !slices.Contains(t.assignment.Active, id)
	})
	if len(t.claims) < before {
		signal(t.rejoin)
	}
}

// Credentials returns the member's credentials. It waits while the coordinator has not confirmed
// the membership for a session timeout, as after a pause of the process.
func (t *Term) Credentials(ctx context.Context) (Credentials, error) {
	for t.ctx.Err() == nil {
		t.mu.Lock()
		credentials, valid := t.credentials, time.Now().Before(t.lease)
		t.mu.Unlock()
		if valid {
			return credentials, nil
		}
		if err := cluster.Sleep(ctx, 10*time.Millisecond); err != nil {
			return Credentials{}, err
		}
	}
	return Credentials{}, context.Cause(t.ctx)
}

func (t *Term) setCredentials(c Credentials) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.credentials = c
}

func (t *Term) extendLease(until time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lease = until
}

func (t *Term) assign(a *Assignment) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.assignment = a
	for _, id := range a.Active {
		if !slices.Contains(t.claims, id) {
			t.claims = append(t.claims, id)
		}
	}
	signal(t.changed)
}

// tasks returns what the member reports when it joins.
func (t *Term) tasks() (active, standby []TaskID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.assignment != nil {
		standby = t.assignment.Standby
	}
	return slices.Clone(t.claims), standby
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
