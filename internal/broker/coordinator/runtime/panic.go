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

// A shard that panicked, or could not be read, is loaded again after a reloadPause, the next time in the same epoch after two, and so on up to reloadPausesMax:
// what makes it panic may be in the log, or come from a client that does not give up.
const (
	reloadPause     = time.Second
	reloadPausesMax = 30
)

// panicError makes an error of what a shard panicked with. Test builds want to see it.
func panicError(p any) error {
	if invariant.Enabled {
		panic(p)
	}
	return fmt.Errorf("panic: %v\n%s", p, debug.Stack())
}

// recovered is deferred by what replays. A panic is an error like others, so that the log can be
// loaded whatever is in it.
func recovered(err *error) {
	if p := recover(); p != nil {
		*err = panicError(p)
	}
}

// replay gives a record to a shard. producer is NoProducerID outside of a transaction.
func replay(shard Shard, producer ids.ProducerID, r Record, timestamp int64) (err error) {
	defer recovered(&err)
	if producer == ids.NoProducerID {
		return shard.Replay(r.Key, r.Value, timestamp)
	}
	transactional, ok := shard.(TransactionalShard)
	if !ok {
		return fmt.Errorf("the record is part of a transaction of producer %d, which this topic cannot hold", producer)
	}
	return transactional.ReplayPending(producer, r.Key, r.Value)
}

// replayMarker gives a marker to a shard, if it takes part in transactions.
func replayMarker(shard Shard, m record.EndTxnMarker) (err error) {
	defer recovered(&err)
	if transactional, ok := shard.(TransactionalShard); ok {
		transactional.ReplayMarker(m.ProducerID, m.Commit)
	}
	return nil
}

// surviveLocked is deferred by what has the shard decide. Nobody knows what a panic leaves of a shard, so it is given up and loaded
// again; but one that panicked as soon as it was loaded would only do the same. The request of t, 0 for none, gets an
// error that nobody tries again, the others are told to look for a coordinator.
func (l *life) surviveLocked(t Ticket) {
	p := recover()
	if p == nil {
		return
	}
	l.runtime.cfg.Logger.Error("coordinator: a shard panicked", "partition", l.name, "epoch", l.epoch, "err", panicError(p))
	if c := l.calls.reply(Reply{To: t}); c != nil {
		l.calls.settle(c, fmt.Errorf("the shard of %s panicked: %w", l.name, kerr.UnknownServerError))
	}
	if l.mu.state != active {
		l.discardLocked(fmt.Errorf("the shard panicked while loading: %v", p))
		return
	}
	l.endLocked(loading)
	l.loadLaterLocked()
}

func (l *life) loadLaterLocked() {
	l.mu.reloads++
	l.runtime.background.Add(1)
	l.mu.timer = time.AfterFunc(time.Duration(min(l.mu.reloads, reloadPausesMax))*reloadPause, l.load)
}
