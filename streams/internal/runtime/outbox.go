package runtime

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams/internal/produce"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/task"
)

// outbox is a task's way to the producer.
//
// All tasks share one transaction, which can be committed without a task only if it has none of
// that task's records. So a slow task's outbox holds its records until the task itself is committed.
type outbox struct {
	producer *produce.Producer
	budget   *state.Budget
	mode     atomic.Int32

	// These belong to whoever has the task.
	burst      []*kgo.Record
	burstBytes int64
	held       []*kgo.Record
	heldBytes  int64
}

// maxBurstBytes is how much a task collects before it passes it on. The producer takes a lock for each
// record, which costs more than the record's processing if tasks on several cores take turns at it.
const maxBurstBytes = 128 << 10

// The modes of an outbox.
const (
	outboxUnused  = iota // the producer has got nothing since the last commit
	outboxSending        // records go to the producer
	outboxHolding        // records wait for release
	outboxClosed         // records are dropped
)

// Send implements a part of task.Output. Each turn ends with passBurst.
func (o *outbox) Send(r *kgo.Record) {
	o.burst = append(o.burst, r)
	if o.burstBytes += int64(task.RecordBytes(r)); o.burstBytes >= maxBurstBytes {
		o.passBurst()
	}
}

// passBurst sends, holds or drops the records that were collected.
func (o *outbox) passBurst() {
	if len(o.burst) == 0 {
		return
	}
	o.mode.CompareAndSwap(outboxUnused, outboxSending)
	switch o.mode.Load() {
	case outboxSending:
		for _, r := range o.burst {
			o.producer.Send(r)
		}
	case outboxHolding:
		o.held = append(o.held, o.burst...)
		o.heldBytes += o.burstBytes
		o.budget.Charge(o.burstBytes)
	}
	clear(o.burst)
	o.burst, o.burstBytes = o.burst[:0], 0
}

// hold keeps the task's records from the producer until release, and reports true, unless it is too
// late for that. The task may be running.
func (o *outbox) hold() bool {
	return o.mode.CompareAndSwap(outboxUnused, outboxHolding) || o.mode.Load() == outboxHolding
}

// release sends the records that are held.
func (o *outbox) release() {
	if len(o.held) > 0 {
		o.mode.Store(outboxSending)
	}
	for _, r := range o.held {
		o.producer.Send(r)
	}
	o.dropHeld()
}

// stopHolding sends the records that are held, and later ones at once.
func (o *outbox) stopHolding() {
	o.mode.Store(outboxUnused)
	o.release()
}

func (o *outbox) dropHeld() {
	o.budget.Charge(-o.heldBytes)
	o.held, o.heldBytes = nil, 0
}

// sent reports whether the producer has records of the task that are not committed.
func (o *outbox) sent() bool { return o.mode.Load() == outboxSending }
