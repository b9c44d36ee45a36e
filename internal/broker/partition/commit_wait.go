package partition

import (
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// A CommitWait waits for several appends, to any partitions, to be committed. It is what holds back
// the response to a produce request with acks=all. The wait ends when every append is committed or
// has failed, at a deadline, or when the broker has probably been replaced as the leader (see
// Lease).
//
// The owner calls Add for each append, then Register. If Register returns false, the owner calls
// Await, and must not touch the wait until done is called. Err then returns each outcome.
//
// A CommitWait has no goroutine: it is completed by the goroutine that advances the last high
// watermark, or by its timer. It allocates nothing once it has been used and Reset. Java:
// DelayedProduce.
type CommitWait struct {
	lease Lease
	done  func()

	appends  []awaitedAppend // fixed from Register on
	timer    *time.Timer     // nil until the first Await
	armed    bool            // the timer was started; set before the wait is shared
	deadline time.Time

	mu struct { // taken before the locks of partitions
		sync.Mutex
		pending  int // appends without an outcome, plus one that Register or Await releases
		finished bool
		expired  bool // partitions may still hold pointers into appends
	}
}

// awaitedAppend is one append of a CommitWait.
type awaitedAppend struct {
	wait      *CommitWait
	partition *Partition
	end       ids.Offset // one past its last offset
	epoch     ids.LeaderEpoch
	duplicate bool

	// Guarded by wait.mu until the wait has finished.
	settled bool // the partition has reported an outcome
	err     error
}

// NewCommitWait returns an empty wait. done runs on the goroutine that ends the wait, which may be
// syncing a log or applying metadata, so it must not block.
func NewCommitWait(lease Lease, done func()) *CommitWait {
	return &CommitWait{lease: lease, done: done}
}

// Add includes an append in the wait and returns its index for Err.
func (w *CommitWait) Add(p *Partition, a log.Appended) int {
	w.appends = append(w.appends, awaitedAppend{
		wait:      w,
		partition: p,
		end:       a.LastOffset + 1,
		epoch:     a.Epoch,
		duplicate: a.Duplicate,
	})
	return len(w.appends) - 1
}

// Register adds the appends to their partitions' queues, and reports whether all of them already
// have an outcome. In that case done is not called.
func (w *CommitWait) Register() (finished bool) {
	w.mu.pending = len(w.appends) + 1
	for i := range w.appends {
		a := &w.appends[i]
		a.partition.WhenCommitted(a.end, a.epoch, a)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.finished = w.mu.pending == 1
	return w.mu.finished
}

// Await arranges for done to be called once, within timeout. The call may happen before Await
// returns.
func (w *CommitWait) Await(timeout time.Duration) {
	w.mu.Lock()
	if w.mu.pending > 1 {
		w.armed = true
		w.deadline = time.Now().Add(timeout)
		if first := min(timeout, LeaseCheckInterval); w.timer == nil {
			w.timer = time.AfterFunc(first, w.check)
		} else {
			w.timer.Reset(first)
		}
	}
	w.releaseAndUnlock()
}

// Done implements deferred.Waiter.
func (a *awaitedAppend) Done(err error) {
	if err == nil && !a.duplicate {
		err = a.partition.checkNotDiscarded(a.end, a.epoch)
	}
	w := a.wait
	w.mu.Lock()
	if w.mu.finished {
		w.mu.Unlock()
		return
	}
	a.settled = true
	a.err = err
	w.releaseAndUnlock()
}

func (w *CommitWait) releaseAndUnlock() {
	w.mu.pending--
	finished := w.mu.pending == 0
	w.mu.finished = finished
	w.mu.Unlock()
	if finished {
		w.done()
	}
}

// check runs on the timer. Appends that time out stay in their logs and may still be committed.
func (w *CommitWait) check() {
	if !w.expire() {
		return
	}
	// Remove the waiters, or the partitions would retain the wait for as long as the outage lasts.
	for i := range w.appends {
		if a := &w.appends[i]; !a.settled {
			a.partition.commitWaiters.Remove(a.end, a)
			a.partition.abandonedEnd.Store(int64(a.end))
		}
	}
	w.done()
}

// expire finishes the wait if it must end now, and otherwise restarts the timer.
func (w *CommitWait) expire() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.finished {
		return false
	}
	stranded := func(a awaitedAppend) bool { return !a.settled && a.partition.followersUnreachable() }
	err := kerr.RequestTimedOut
	left := time.Until(w.deadline)
	if !w.lease() && slices.ContainsFunc(w.appends, stranded) {
		err = kerr.NotLeaderForPartition
	} else if left > 0 {
		w.timer.Reset(min(left, LeaseCheckInterval))
		return false
	}
	w.mu.finished = true
	w.mu.expired = true
	for i := range w.appends {
		if a := &w.appends[i]; !a.settled {
			a.err = err
		}
	}
	return true
}

// Err returns the outcome of an append once the wait has finished: nil if it is committed.
func (w *CommitWait) Err(i int) error { return w.appends[i].err }

// Reset stops the timer of a finished or unused wait, and reports whether the wait can be used
// again. It cannot if a partition or the timer may still call it.
func (w *CommitWait) Reset() bool {
	if w.mu.expired || w.armed && !w.timer.Stop() {
		return false
	}
	clear(w.appends)
	w.appends = w.appends[:0]
	w.armed = false
	w.mu.finished = false
	return true
}
