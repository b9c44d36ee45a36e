package s3store

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/base/s3client"
)

// pauses lie between the attempts of a request. The library adds a random pause of up to 200 ms.
var pauses = [...]time.Duration{
	50 * time.Millisecond, 400 * time.Millisecond,
	time.Second, 2 * time.Second, 4 * time.Second, 8 * time.Second, 15 * time.Second, 30 * time.Second, 30 * time.Second, 30 * time.Second,
}

// shortPauses is how many of the pauses every store takes. A broker needs no more, because it has
// its own backoff and reports the cause meanwhile.
const shortPauses = 2

// A retrier repeats the requests of one store.
type retrier struct {
	patient bool        // see Config.Patient
	reached atomic.Bool // a request has succeeded, so the endpoint is right
}

// do calls attempt until it succeeds, fails for good, or has used up the pauses.
func (r *retrier) do(ctx context.Context, attempt func() error) error {
	err := attempt()
	for retries, pause := range pauses {
		if !r.repeats(err, retries) {
			break
		}
		select {
		case <-ctx.Done():
			return interrupted(ctx, err)
		case <-time.After(pause):
		}
		err = attempt()
	}
	if err == nil {
		r.reached.Store(true)
	}
	return err
}

func (r *retrier) repeats(err error, retries int) bool {
	e, ok := errors.AsType[*s3client.Error](err)
	if !ok || !e.Temporary || e.NoCredentials || isFull(e) {
		return false
	}
	throttled := e.Status == http.StatusServiceUnavailable || e.Status == http.StatusTooManyRequests
	return retries < shortPauses || r.patient && (throttled || r.reached.Load())
}

// interrupted returns the last attempt's error in a form that matches the context's.
func interrupted(ctx context.Context, err error) error {
	if errors.Is(err, ctx.Err()) {
		return err
	}
	return fmt.Errorf("%w (%w)", err, ctx.Err())
}
