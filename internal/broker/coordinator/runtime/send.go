package runtime

import (
	"context"

	"github.com/moldau/moldau/internal/kafka/deferred"
)

// sendLocked delivers one of the shard's messages on a new goroutine, once everything that the
// shard has replayed is committed. No other broker may act on a decision that could still be lost.
// If the commit fails, leadership has moved, and the next leader decides from its own log.
func (s *activeShard) sendLocked(message any) {
	ctx := s.mu.ctx
	committed := make(chan error, 1)
	s.partition.WhenCommitted(s.mu.end, s.epoch, deferred.Func(func(err error) { committed <- err }))
	s.runtime.background.Go(func() {
		select {
		case err := <-committed:
			if err == nil {
				s.deliver(ctx, s.runtime.cfg.Send(ctx, s.epoch, message))
			}
		case <-ctx.Done():
		}
	})
}

// deliver passes the result of a send back to the shard, unless that shard has been unloaded.
func (s *activeShard) deliver(ctx context.Context, result any) {
	s.enter()
	defer s.leave()
	if ctx.Err() == nil && s.readyLocked() == nil {
		s.handleLocked(0, result)
	}
}
