package runtime

import (
	"context"

	"github.com/moldau/moldau/internal/kafka/deferred"
)

// sendLocked delivers a message of the shard on a goroutine of its own, once everything that the
// shard has replayed is committed: nobody outside may act on a decision that could still be lost.
// If the commit fails, leadership is gone, and the next leader decides from what its log holds.
func (l *life) sendLocked(message any) {
	ctx, committed := l.mu.ctx, make(chan error, 1)
	l.partition.WhenCommitted(l.mu.end, l.epoch, deferred.Func(func(err error) { committed <- err }))
	l.runtime.background.Go(func() {
		select {
		case err := <-committed:
			if err == nil {
				l.deliver(ctx, l.runtime.cfg.Send(ctx, l.epoch, message))
			}
		case <-ctx.Done():
		}
	})
}

// deliver gives the result of a message to the shard that sent it, unless that shard is gone.
func (l *life) deliver(ctx context.Context, result any) {
	l.enter()
	defer l.leave()
	if ctx.Err() == nil && l.readyLocked() == nil {
		l.handleLocked(0, result)
	}
}
