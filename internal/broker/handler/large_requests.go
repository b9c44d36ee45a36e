package handler

import (
	"fmt"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/broker/server"
)

const (
	// requestExpansion is about how many times its size a request takes as decoded, with its response.
	requestExpansion = 64
	// countedRequestBytes is the size from which a request waits for that memory.
	countedRequestBytes = 32 << 10
)

// largeRequests bounds the memory for serving clients' large requests, which need no right to be sent.
// They take turns, and smaller ones pass them.
type largeRequests struct {
	bytes int64
	turns *semaphore.Weighted
	// waitingTurns are for the APIs that wait for the controller or for replicas, so that an outage of
	// those does not hold up the others.
	waitingTurns *semaphore.Weighted
}

// large returns those of the process, once its memory limit is set.
var large = sync.OnceValue(func() largeRequests {
	bytes := budget.Memory.Size()
	return largeRequests{bytes: bytes, turns: semaphore.NewWeighted(bytes), waitingTurns: semaphore.NewWeighted(bytes)}
})

// frameBytesMax lowers the limit of an API under a low memory limit, so that one request fits.
func (l largeRequests) frameBytesMax(a *API) int {
	if a.batches {
		return a.frameBytesMax
	}
	// The default budget leaves every API its own limit.
	return int(min(int64(a.frameBytesMax), l.bytes/(requestExpansion/2)+envelopeBytesMax))
}

// counts reports whether a request takes a turn.
func (largeRequests) counts(a *API, x *server.Exchange) bool {
	if len(x.Body) < countedRequestBytes || a.batches {
		return false
	}
	_, node := x.Conn.Node()
	return !node
}

// serve runs a request in its turn, which ends early if the request parks.
func (l largeRequests) serve(h *Handlers, a *API, x *server.Exchange) {
	turns := l.turns
	if a.waits {
		turns = l.waitingTurns
	}
	need := min(requestExpansion*int64(len(x.Body)), l.bytes)
	if !turns.TryAcquire(need) {
		if err := turns.Acquire(x.Context(), need); err != nil {
			x.Close(fmt.Errorf("waiting for the memory to serve a request: %w", err))
			return
		}
		x.Resume()
	}
	endTurn := sync.OnceFunc(func() { turns.Release(need) })
	defer endTurn()
	x.OnPark(endTurn)
	a.serve(h, x)
}
