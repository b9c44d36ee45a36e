package api

import (
	"context"
	"net/http"
	"time"
)

// The API may run in a broker, so the memory of all its requests together must be bounded.
const (
	requestsMax = 128
	// A body of more than smallBodyBytes, or of unknown length, is read only with one of these slots.
	largeBodiesMax = 8
	smallBodyBytes = 64 << 10
	// slotWait is how long a request waits for a slot before it is rejected.
	slotWait = time.Second
)

// slots limits how many requests of one kind run at once.
type slots struct {
	taken chan struct{}
	kind  string
}

func newSlots(n int, kind string) slots { return slots{make(chan struct{}, n), kind} }

func (s slots) take(ctx context.Context) error {
	select {
	case s.taken <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(slotWait):
		return statusErrorf(http.StatusTooManyRequests, "%d %s are running, which is the limit; try again shortly", cap(s.taken), s.kind)
	}
}

func (s slots) release() { <-s.taken }

// slotsFor returns those that a request holds until its response is written. One without a login gets
// none, so that strangers cannot take them; its routes accept only small bodies.
func (a *API) slotsFor(r *http.Request) []slots {
	switch {
	case CallerOf(r.Context()) == nil:
		return nil
	case r.ContentLength < 0 || r.ContentLength > smallBodyBytes:
		return []slots{a.largeBodies, a.requests}
	}
	return []slots{a.requests}
}
