package broker

import (
	"context"
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/storage/objstore"
)

const (
	// bucketProbeTimeoutMax bounds a probe, whatever its client asks for.
	bucketProbeTimeoutMax = 15 * time.Second
	// bucketProbePause is the least time between two probes that clients have asked for.
	bucketProbePause = time.Second
)

// bucketProbe tests the broker's access to its bucket for clients. Requests that overlap share a probe,
// so that clients cannot make the broker send more than a few requests to the bucket each second.
type bucketProbe struct {
	store objstore.Store
	turn  chan struct{} // a lock that a context can give up on; it guards the rest

	ended time.Time // when the last probe ended
	found []string  // by that probe
}

func newBucketProbe(store objstore.Store) *bucketProbe {
	return &bucketProbe{store: store, turn: make(chan struct{}, 1)}
}

// problems returns the result of a probe that has ended after the call, or just before it.
func (p *bucketProbe) problems(ctx context.Context, timeoutMs int64) []string {
	timeout := time.Duration(min(timeoutMs, bucketProbeTimeoutMax.Milliseconds())) * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	hung := []string{fmt.Sprintf("a test of the bucket has not ended within %v; check that its server responds, and that the broker can reach it",
		timeout.Round(100*time.Millisecond))}
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return hung
	}
	if time.Since(p.ended) < bucketProbePause {
		return p.found
	}
	var found []string
	for _, problem := range objstore.Probe(ctx, p.store) {
		found = append(found, problem.String())
	}
	if ctx.Err() != nil {
		return hung // another client may be willing to wait longer, so this is not kept
	}
	p.ended = time.Now()
	p.found = found
	return found
}
