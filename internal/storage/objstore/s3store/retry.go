package s3store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/base/s3client"
)

// pauses lie between the attempts of a request. They are short, because callers have their own
// backoff and report the cause meanwhile. The library adds a random pause of up to 200 ms.
var pauses = [...]time.Duration{50 * time.Millisecond, 400 * time.Millisecond}

// retry calls attempt until it succeeds, fails for good, or has used up the pauses.
func retry(ctx context.Context, attempt func() error) error {
	err := attempt()
	for _, pause := range pauses {
		if e, ok := errors.AsType[*s3client.Error](err); !ok || !e.Temporary || e.NoCredentials || isFull(e) {
			break
		}
		select {
		case <-ctx.Done():
			return interrupted(ctx, err)
		case <-time.After(pause):
		}
		err = attempt()
	}
	return err
}

// interrupted returns the last attempt's error in a form that matches the context's.
func interrupted(ctx context.Context, err error) error {
	if errors.Is(err, ctx.Err()) {
		return err
	}
	return fmt.Errorf("%w (%w)", err, ctx.Err())
}
