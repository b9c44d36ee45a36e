package runtime

import (
	"fmt"
	"runtime/debug"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/invariant"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// A shard that panicked or failed to load is reloaded after reloadPause. Each further reload in the
// same epoch waits one more reloadPause, up to reloadPausesMax, because the cause may be in the log
// or come from a client that keeps retrying.
const (
	reloadPause     = time.Second
	reloadPausesMax = 30
)

// panicError converts a shard's panic value to an error. With invariants enabled, it panics
// again instead.
func panicError(p any) error {
	if invariant.Enabled {
		panic(p)
	}
	return fmt.Errorf("panic: %v\n%s", p, debug.Stack())
}

// recoverAsError is deferred around replays. It turns a panic into an ordinary error, so that no
// record can make the log impossible to load.
func recoverAsError(err *error) {
	if p := recover(); p != nil {
		*err = panicError(p)
	}
}

// replay passes a record to a shard. producer is NoProducerID outside a transaction.
func replay(shard Shard, producer ids.ProducerID, r Record, timestamp int64) (err error) {
	defer recoverAsError(&err)
	if producer == ids.NoProducerID {
		return shard.Replay(r.Key, r.Value, timestamp)
	}
	transactional, ok := shard.(TransactionalShard)
	if !ok {
		return fmt.Errorf("the record is part of a transaction of producer %d, which this topic cannot hold", producer)
	}
	return transactional.ReplayPending(producer, r.Key, r.Value)
}

// replayMarker passes a transaction marker to a shard, if the shard supports transactions.
func replayMarker(shard Shard, m record.EndTxnMarker) (err error) {
	defer recoverAsError(&err)
	if transactional, ok := shard.(TransactionalShard); ok {
		transactional.ReplayMarker(m.ProducerID, m.Commit)
	}
	return nil
}

// recoverLocked is deferred around events. After a panic the shard's state is unknown, so it is
// dropped and reloaded. If it panicked in Loaded, a reload would only repeat that, so it is
// discarded. The request with ticket t, if t is not 0, gets a non-retriable error. All others get
// NOT_COORDINATOR.
func (s *activeShard) recoverLocked(t Ticket) {
	p := recover()
	if p == nil {
		return
	}
	s.runtime.cfg.Logger.Error("coordinator: a shard panicked", "partition", s.name, "epoch", s.epoch, "err", panicError(p))
	if c := s.calls.reply(Reply{To: t}); c != nil {
		s.calls.complete(c, fmt.Errorf("the shard of %s panicked: %w", s.name, kerr.UnknownServerError))
	}
	if s.mu.state != active {
		s.discardLocked(fmt.Errorf("the shard panicked while loading: %v", p))
		return
	}
	s.unloadLocked(loading)
	s.scheduleReloadLocked()
}

func (s *activeShard) scheduleReloadLocked() {
	s.mu.reloads++
	s.runtime.background.Add(1)
	s.mu.timer = time.AfterFunc(time.Duration(min(s.mu.reloads, reloadPausesMax))*reloadPause, s.load)
}
