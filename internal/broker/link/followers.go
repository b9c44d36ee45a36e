package link

import (
	"context"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/broker/link/acls"
	"github.com/moldau/moldau/internal/broker/link/groups"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/broker/link/schemas"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// A follower keeps something besides records the same as on the source. Sync is never called concurrently with
// itself, but Check and Verify may run beside it.
type follower interface {
	// Sync runs one round, after the source's identity has been checked. It sets Count and Held. An error means
	// that the round has failed as a whole.
	Sync(context.Context) (linkapi.Following, error)
	// Check says what will not follow for the given topics. It changes nothing, and the link may not exist yet.
	Check(context.Context, []pair.SourceTopic) []linkapi.Finding
	// Verify lists the differences between the sides, each as a whole sentence.
	Verify(context.Context) []string
}

// An ender is a follower that has something to undo once the link ends or is removed. End may be repeated.
type ender interface {
	End(context.Context) error
}

// A releaser is an ender that also has something to undo for single topics, once they are writable.
type releaser interface {
	ender
	Release(context.Context) error
}

// following is a follower and the result of its last round.
type following struct {
	follower
	what     string // in messages
	interval time.Duration
	// field returns the follower's place in a status.
	field func(*linkapi.Status) **linkapi.Following

	mu   sync.Mutex // leaf
	last linkapi.Following
}

// newFollowers returns those that the link's definition does not leave out.
func newFollowers(p *pair.Pair) (all []*following, err error) {
	if len(p.Spec.Groups.Include) > 0 {
		offsets, err := groups.New(p)
		if err != nil {
			return nil, err
		}
		field := func(s *linkapi.Status) **linkapi.Following { return &s.Groups }
		all = append(all, &following{follower: offsets, what: "groups", interval: groups.Interval, field: field})
	}
	if len(p.Spec.ACLs.Include) > 0 {
		field := func(s *linkapi.Status) **linkapi.Following { return &s.ACLs }
		all = append(all, &following{follower: acls.New(p), what: "ACLs", interval: acls.Interval, field: field})
	}
	if p.Spec.SourceRegistry != "" && len(p.Spec.Subjects.Include) > 0 {
		f, err := schemas.New(p)
		if err != nil {
			return nil, err
		}
		field := func(s *linkapi.Status) **linkapi.Following { return &s.Schemas }
		all = append(all, &following{follower: f, what: "schemas", interval: schemas.Interval, field: field})
	}
	return all, nil
}

func (f *following) sync(ctx context.Context, p *pair.Pair) linkapi.Following {
	began := time.Now()
	var result linkapi.Following
	err := p.CheckSource(ctx)
	if err == nil {
		result, err = f.Sync(ctx)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case ctx.Err() != nil:
		return linkapi.Following{Problem: "the round was canceled"}
	case err != nil:
		if f.last.Problem == "" {
			p.Logger.Warn("a link cannot follow the source's "+f.what+"; retrying", "cause", err)
		}
		f.last.Problem = err.Error()
	default:
		f.last = result
		f.last.Time = began.UTC()
	}
	return f.last
}

func (f *following) status() *linkapi.Following {
	f.mu.Lock()
	defer f.mu.Unlock()
	return new(f.last)
}
