package deferred

import (
	"slices"
	"sort"
	"sync"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// A Waiter is notified once, with nil if its offset was reached. Done runs on the goroutine that
// advanced or failed the queue, without the queue's lock. It must not block.
type Waiter interface {
	Done(err error)
}

// Func adapts a function to a Waiter.
type Func func(error)

// Done calls f.
func (f Func) Done(err error) { f(err) }

type entry struct {
	offset ids.Offset
	waiter Waiter
}

// A Queue holds waiters, sorted by the offset that they wait for. Its owner calls CompleteUpTo as
// the high watermark advances, Fail when it stops being the leader, and Reset when it becomes the
// leader again. It is safe for concurrent use. The zero Queue is ready, and has reached offset 0.
//
// An offset alone does not identify a write: after a change of leader, the log may have been
// truncated and the offset reused. Each waiter therefore names the leader epoch of its append, and
// fails if the queue has failed since that epoch.
//
// A Queue has no timer. A waiter with a deadline removes itself.
type Queue struct {
	mu struct {
		sync.Mutex
		reached ids.Offset // waiters for this offset or less are complete
		entries []entry    // sorted by offset; equal offsets in order of arrival
		err     error      // set by Fail, cleared by Reset

		// since is the epoch of the last Reset, and lost the error that it cleared.
		since ids.LeaderEpoch
		lost  error
	}
}

// Add calls w.Done once all offsets below offset are reached, immediately if they already are.
// epoch is the leader epoch of the append that w waits for. If the queue has failed since that
// epoch, w fails immediately.
func (q *Queue) Add(offset ids.Offset, epoch ids.LeaderEpoch, w Waiter) {
	q.mu.Lock()
	err := q.mu.err
	if err == nil && epoch < q.mu.since {
		err = q.mu.lost
	}
	if err != nil || offset <= q.mu.reached {
		q.mu.Unlock()
		w.Done(err)
		return
	}
	q.mu.entries = slices.Insert(q.mu.entries, q.behindLocked(offset), entry{offset, w})
	q.mu.Unlock()
}

// Remove removes w, a pointer that was passed to Add with offset. If w is already being notified,
// it still gets its call.
func (q *Queue) Remove(offset ids.Offset, w Waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := q.behindLocked(offset) - 1; i >= 0 && q.mu.entries[i].offset == offset; i-- {
		if q.mu.entries[i].waiter == w {
			q.mu.entries = slices.Delete(q.mu.entries, i, i+1)
			return
		}
	}
}

// RemoveAll removes, in one pass, every waiter for which gone returns true. gone is called with the
// queue locked.
func (q *Queue) RemoveAll(gone func(Waiter) bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.entries = slices.DeleteFunc(q.mu.entries, func(e entry) bool { return gone(e.waiter) })
}

// behindLocked returns the index after all waiters for offset or less.
func (q *Queue) behindLocked(offset ids.Offset) int {
	return sort.Search(len(q.mu.entries), func(i int) bool { return q.mu.entries[i].offset > offset })
}

// CompleteUpTo completes every waiter whose offset is at most hw. A lower hw than before has no
// effect.
func (q *Queue) CompleteUpTo(hw ids.Offset) {
	q.mu.Lock()
	if hw <= q.mu.reached || q.mu.err != nil {
		q.mu.Unlock()
		return
	}
	q.mu.reached = hw
	n := 0
	for n < len(q.mu.entries) && q.mu.entries[n].offset <= hw {
		n++
	}
	if n == 0 {
		q.mu.Unlock()
		return
	}
	// Usually only a few waiters are ready, so they fit in an array on the stack.
	var few [16]entry
	ready := append(few[:0], q.mu.entries[:n]...)
	rest := copy(q.mu.entries, q.mu.entries[n:])
	clear(q.mu.entries[rest:])
	q.mu.entries = q.mu.entries[:rest]
	q.mu.Unlock()
	for i := range ready {
		ready[i].waiter.Done(nil)
	}
}

// Fail fails all waiters with err, including those that are added before the next Reset.
func (q *Queue) Fail(err error) {
	q.mu.Lock()
	q.mu.err = err
	waiting := q.mu.entries
	q.mu.entries = nil
	q.mu.Unlock()
	for i := range waiting {
		waiting[i].waiter.Done(err)
	}
}

// Reset makes a failed queue usable again, for appends from epoch on. reached is the new high
// watermark, which may be lower than the old one. Reset does nothing if the queue has not failed.
func (q *Queue) Reset(reached ids.Offset, epoch ids.LeaderEpoch) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.err != nil {
		q.mu.since, q.mu.lost = epoch, q.mu.err
		q.mu.err = nil
		q.mu.reached = reached
	}
}

// Len returns the number of waiters.
func (q *Queue) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.mu.entries)
}
