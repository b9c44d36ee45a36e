package serde

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

func TestCacheForgetsFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cache[int, int]
		calls := 0
		fetch := func(context.Context, int) (int, int, error) {
			if calls++; calls == 1 {
				return 0, 0, ErrUnavailable
			}
			return calls, 0, nil
		}
		for range 2 {
			if _, err := c.get(t.Context(), 1, fetch); !errors.Is(err, ErrUnavailable) {
				t.Fatalf("error is %v", err)
			}
		}
		for _, wait := range []time.Duration{unavailableTTL, time.Hour} {
			time.Sleep(wait)
			if got, err := c.get(t.Context(), 1, fetch); got != 2 || err != nil {
				t.Fatalf("got %d, %v", got, err)
			}
		}
	})
}

func TestCacheLoadOutlivesItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cache[int, int]
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.get(ctx, 1, func(ctx context.Context, _ int) (int, int, error) {
			time.Sleep(2 * time.Second)
			return 7, 0, ctx.Err()
		})
		if got, again := c.get(t.Context(), 1, nil); !errors.Is(err, context.DeadlineExceeded) || got != 7 || again != nil {
			t.Errorf("first error is %v; then got %d, %v", err, got, again)
		}
	})
}

func TestCacheIsBoundedAndDropsFailuresFirst(t *testing.T) {
	var c cache[int, int]
	c.put(-1, 7, 0, nil)
	for key := range 2 * cacheBytesMax / entryBytesMin {
		c.put(key, 0, 0, ErrNotFound)
	}
	if got, ok := c.peek(-1); !ok || got != 7 || c.bytes > cacheBytesMax {
		t.Errorf("got %d, %v, with %d bytes", got, ok, c.bytes)
	}
	for key := range 100 {
		c.put(key, 0, 1<<20, nil)
	}
	if c.bytes > cacheBytesMax {
		t.Errorf("%d bytes", c.bytes)
	}
}

// A serde's load waits for the registry's, and runs out of time first if the registry hangs.
func TestWaitThatTimesOutIsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var outer, inner cache[int, int]
		release := make(chan struct{})
		defer close(release)
		_, err := outer.get(t.Context(), 1, func(ctx context.Context, key int) (int, int, error) {
			_, err := inner.get(ctx, key, func(context.Context, int) (int, int, error) { <-release; return 0, 0, nil })
			return 0, 0, err
		})
		if !errors.Is(err, ErrUnavailable) {
			t.Errorf("error is %v", err)
		}
	})
}
