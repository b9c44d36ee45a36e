package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

const (
	// restoresMax is the number of replicas that are restored concurrently.
	restoresMax = 16
	// manifestTimeout bounds the download of one manifest.
	manifestTimeout = 20 * time.Second
	// The delay between the attempts to restore one replica doubles from the first to the maximum.
	restoreBackoffFirst = 100 * time.Millisecond
	restoreBackoffMax   = 10 * time.Second
)

var errNoBucket = errors.New("this broker has no bucket; set remote.log.storage.system.enable and remote.storage.url")

// A Restorer restarts the logs of replicas at the end of their remote logs, with the leader epochs
// and the producer state from the manifest. It serves leaders that do not continue the remote log,
// and followers that are empty or too far behind. The partition decides whether it needs that: see
// partition.Partition.PendingRestore. For a restored topic that is not tiered, it downloads the records.
//
// Leaders go first, since their partitions are unavailable, and long downloads last. A failed restore is retried for as long
// as the replica waits. The workers exit when nothing is queued.
type Restorer struct {
	bucket *bucket.Bucket
	logger *slog.Logger
	ctx    context.Context
	cancel context.CancelFunc

	mu struct {
		sync.Mutex // leaf
		jobs       map[PartitionKey]*restoreJob
		leaders    []*restoreJob // the queues
		followers  []*restoreJob
		bulk       []*restoreJob // see isBulk
		workers    int
		hung       error     // of the last download that timed out, unless one has succeeded since
		hungAt     time.Time // when it timed out
		stopped    bool
	}
	workers sync.WaitGroup
}

// restoreJob is the restore of one replica. It is queued, running, or waiting for its timer. Its
// fields are guarded by Restorer.mu.
type restoreJob struct {
	key      PartitionKey
	p        *partition.Partition
	pending  partition.Restore // as of the last Schedule
	again    bool              // Schedule was called since the last attempt began
	queuedAt time.Time
	timer    *time.Timer // nil unless the job waits to be retried
	failures int
	err      error // of the last attempt
}

// NewRestorer returns a Restorer that reads from b, which is nil if the broker has no bucket.
func NewRestorer(b *bucket.Bucket, logger *slog.Logger) *Restorer {
	r := &Restorer{bucket: b, logger: logger}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.mu.jobs = make(map[PartitionKey]*restoreJob)
	return r
}

// Stop interrupts the downloads, and waits for the restarts that are under way.
func (r *Restorer) Stop() {
	r.mu.Lock()
	r.mu.stopped = true
	for _, j := range r.mu.jobs {
		if j.timer != nil {
			j.timer.Stop()
		}
	}
	r.mu.Unlock()
	r.cancel()
	r.workers.Wait()
}

// Problem returns why a replica is still waiting for its restore. It is nil if no attempt has failed,
// unless the replica downloads.
func (r *Restorer) Problem(topic ids.TopicID, number int32) error {
	r.mu.Lock()
	var last restoreJob
	if j := r.mu.jobs[PartitionKey{Topic: topic, Partition: number}]; j != nil {
		last = *j
	}
	r.mu.Unlock()
	if last.p == nil {
		return nil
	}
	pending, ok := last.p.PendingRestore()
	if !ok || last.err == nil && !pending.Downloads() {
		return nil
	}
	state := "the follower does not replicate"
	if pending.Leads {
		state = "the leader serves nothing"
	}
	if pending.Downloads() {
		return fmt.Errorf("%s until it has downloaded the restored records, and is at offset %d of %d: %w",
			state, max(pending.Remote.Start, last.p.Log().EndOffset()), pending.Remote.End, cmp.Or(last.err, errDownloading))
	}
	return fmt.Errorf("%s until it is restored from the bucket, because %s: %w", state, pending.Reason, last.err)
}

// schedule starts the restore that a partition waits for, if any. It does not block.
func (r *Restorer) schedule(p *partition.Partition) {
	pending, ok := p.PendingRestore()
	if !ok {
		return
	}
	key := keyOf(p)
	r.mu.Lock()
	defer r.mu.Unlock()
	j := r.mu.jobs[key]
	switch {
	case j == nil || j.p != p: // the job of a closed partition ends by itself
		j = &restoreJob{key: key, p: p, pending: pending}
		r.mu.jobs[key] = j
		r.enqueueLocked(j)
	case pending.Leads && pending != j.pending && j.timer != nil && j.timer.Stop():
		j.pending = pending
		r.enqueueLocked(j)
	default:
		j.pending = pending
		j.again = true
	}
}

func (r *Restorer) enqueueLocked(j *restoreJob) {
	if r.mu.stopped {
		return
	}
	j.timer = nil
	j.queuedAt = time.Now()
	switch {
	case isBulk(j.p, j.pending):
		r.mu.bulk = append(r.mu.bulk, j)
	case j.pending.Leads:
		r.mu.leaders = append(r.mu.leaders, j)
	default:
		r.mu.followers = append(r.mu.followers, j)
	}
	if r.mu.workers < restoresMax {
		r.mu.workers++
		r.workers.Go(r.work)
	}
}

func (r *Restorer) work() {
	for j := r.next(); j != nil; j = r.next() {
		r.finish(j, r.attempt(j))
	}
}

// next takes a job from the queues. If it returns nil, the worker must exit.
func (r *Restorer) next() *restoreJob {
	r.mu.Lock()
	defer r.mu.Unlock()
	queue := &r.mu.leaders
	if len(*queue) == 0 {
		queue = &r.mu.followers
	}
	if len(*queue) == 0 {
		queue = &r.mu.bulk
	}
	if len(*queue) == 0 || r.mu.stopped {
		r.mu.workers--
		return nil
	}
	j := (*queue)[0]
	(*queue)[0] = nil
	*queue = (*queue)[1:]
	j.again = false
	return j
}

// finish ends a job, or arranges its next attempt.
func (r *Restorer) finish(j *restoreJob, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.stopped || err == nil && !j.again {
		if r.mu.jobs[j.key] == j {
			delete(r.mu.jobs, j.key)
		}
		return
	}
	if errors.Is(err, errTurnEnded) {
		r.continueLocked(j)
		return
	}
	if !errors.Is(err, partition.ErrStaleRestore) {
		j.err = err
	}
	j.failures++
	delay := min(restoreBackoffMax, restoreBackoffFirst<<min(j.failures-1, 20))
	j.timer = time.AfterFunc(delay, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.enqueueLocked(j)
	})
}

// continueLocked queues a download that has made progress. A long one goes ahead of those that have not
// begun, so that partitions become available one after the other.
func (r *Restorer) continueLocked(j *restoreJob) {
	j.err = nil
	j.failures = 0
	if isBulk(j.p, j.pending) {
		r.mu.bulk = slices.Insert(r.mu.bulk, 0, j)
	} else {
		r.enqueueLocked(j)
	}
}
