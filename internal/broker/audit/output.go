package audit

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// queuedMax is how many changes may wait for an output, and how many rejections.
	queuedMax = 10_000
	// batchMax keeps a batch of the largest events, every byte of them escaped, below 1 MB.
	batchMax = 20
)

// WriteFunc stores events. It retries by itself: if it returns an error they count as dropped.
type WriteFunc func(ctx context.Context, events []Event) error

// output is one destination of events, with those that wait for it.
type output struct {
	write   WriteFunc
	node    ids.NodeID
	dropped atomic.Int64
	running sync.WaitGroup

	mu         sync.Mutex
	queue      []Event // those that are being written first
	rejections int     // in queue
	unmarked   int64   // events that were dropped, and that no event in this output stands for yet
}

// add queues an event or drops it, and reports whether that starts a gap. Calls do not overlap with
// each other or with running.Wait.
func (o *output) add(ctx context.Context, e Event) (startsGap bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	alike := len(o.queue) - o.rejections
	if e.rejected() {
		alike = o.rejections
	}
	if alike >= queuedMax {
		o.dropped.Add(1)
		o.unmarked++
		return o.unmarked == 1
	}
	if e.rejected() {
		o.rejections++
	}
	if o.queue = append(o.queue, e); len(o.queue) == 1 {
		o.running.Go(func() { o.run(ctx) })
	}
	return false
}

func (o *output) run(ctx context.Context) {
	for batch := o.next(0); len(batch) > 0; batch = o.next(len(batch)) {
		if o.write(ctx, batch) == nil {
			o.markGap()
		} else {
			o.drop(batch)
		}
	}
}

func (o *output) drop(batch []Event) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, e := range batch {
		if e.Operation == dropOperation {
			o.unmarked += e.Repeats
		} else {
			o.dropped.Add(1)
			o.unmarked++
		}
	}
}

// markGap queues an event that stands for those that were dropped, if any were. The queue is not empty.
func (o *output) markGap() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.unmarked > 0 {
		o.queue = append(o.queue, o.gapEvent("events that came before this one are missing", o.unmarked))
		o.rejections++
		o.unmarked = 0
	}
}

// takeUnmarked returns the number of dropped events that no event stands for, and forgets it.
func (o *output) takeUnmarked() (count int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	count, o.unmarked = o.unmarked, 0
	return count
}

// dropOperation is the operation of an event that reports dropped ones.
const dropOperation = "drop"

func (o *output) gapEvent(detail string, count int64) Event {
	return Event{
		Time: time.Now().UTC(), Node: o.node, Type: Change, Outcome: Failed,
		Operation: dropOperation, Resource: fmt.Sprint("node:", o.node), Detail: detail, Repeats: count,
	}
}

// next removes the first done events from the queue and returns those to write next.
func (o *output) next(done int) []Event {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range done {
		if o.queue[i].rejected() {
			o.rejections--
		}
	}
	if o.queue = o.queue[done:]; len(o.queue) == 0 {
		o.queue = nil
	}
	return o.queue[:min(len(o.queue), batchMax)]
}
