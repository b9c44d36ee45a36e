package kclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Transient reports whether err comes from the network, or is one that Kafka calls retriable.
func Transient(err error) bool {
	_, network := errors.AsType[net.Error](err)
	return network || errors.Is(err, io.EOF) || kgo.IsRetryableBrokerErr(err) || kerr.IsRetriable(err)
}

// Retry calls try until it succeeds, fails with an error that again rejects, or ctx ends. The pauses
// grow from 20 ms to a second.
func Retry(ctx context.Context, again func(error) bool, try func() error) error {
	backoff := Backoff{First: 20 * time.Millisecond, Max: time.Second}
	for {
		err := try()
		if err == nil || !again(err) {
			return err
		}
		pause := backoff.Next()
		if !Sleep(ctx, pause/2+rand.N(pause/2)) {
			if errors.Is(err, ctx.Err()) {
				return err
			}
			return fmt.Errorf("%w; the last attempt: %w", ctx.Err(), err)
		}
	}
}

// A Backoff yields pauses that double from First up to Max. It adds no jitter.
type Backoff struct {
	First, Max time.Duration

	last time.Duration // 0 before the first pause
}

// Next returns the next pause.
func (b *Backoff) Next() time.Duration {
	b.last = min(cmp.Or(2*b.last, b.First), b.Max)
	return b.last
}

// Reset makes the next pause the first again.
func (b *Backoff) Reset() { b.last = 0 }

// Sleep waits for d and reports whether ctx has not ended meanwhile.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
	return ctx.Err() == nil
}
