package verify

import (
	"context"
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/client/kclient"
)

const pollInterval = 100 * time.Millisecond

// catchUp returns once the copy has all changes to a table that were committed before the call.
func (r *run) catchUp(ctx context.Context, t *SourceTable, topic string) error {
	mark, err := t.Mark(ctx)
	if err != nil {
		return fmt.Errorf("reading the source's position: %w", err)
	}
	err = r.await(ctx, func() (string, error) {
		offsets, err := r.Pipeline.SourceOffsets(ctx)
		if err != nil {
			return "", err
		}
		return mark(offsets)
	})
	if err != nil {
		return err
	}
	end, err := r.Pipeline.EndOffsets(ctx, topic)
	if err != nil {
		return err
	}
	return r.await(ctx, func() (string, error) {
		written, err := r.Pipeline.SinkOffsets(ctx, topic)
		for partition, offset := range end {
			if written[partition] < offset {
				return fmt.Sprintf("the sink is at offset %d of %d in partition %d of topic %s", written[partition], offset, partition, topic), err
			}
		}
		return "", err
	})
}

// await polls until nothing is pending.
func (r *run) await(ctx context.Context, poll func() (pending string, err error)) error {
	deadline := time.Now().Add(r.Patience)
	for {
		pending, err := poll()
		if pending == "" || err != nil {
			return err
		}
		if err := r.Pipeline.CheckRunning(ctx); err != nil {
			return fmt.Errorf("the copy cannot catch up: %w", err)
		}
		if r.stalled == nil && time.Now().After(deadline) {
			r.stalled = fmt.Errorf("the copy has not caught up within %v: %s; wait longer, or try again later", r.Patience, pending)
		}
		if r.stalled != nil {
			return r.stalled
		}
		if !kclient.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}
