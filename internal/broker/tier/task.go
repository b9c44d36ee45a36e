package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

type taskState int

const (
	stateIdle taskState = iota
	stateQueued
	stateRunning
)

// A task keeps the remote log of one partition during one leader epoch.
type task struct {
	s      *Service
	p      *partition.Partition
	key    bucket.Partition
	epoch  ids.LeaderEpoch
	logger *slog.Logger

	ctx       context.Context // ends with the leadership
	cancel    context.CancelFunc
	changed   chan struct{} // has a token if the partition has changed
	suspected atomic.Bool   // see Service.SuspectLoss
	wanted    atomic.Int64  // see Service.UploadUpTo

	// These are guarded by Service.mu.
	state   taskState
	again   bool // take another step after the one that is running
	problem error
	warning string

	// The rest belongs to the step that is running, and to Service.mu while there is none.

	settings Settings  // as of the start of the step
	next     time.Time // when the next step is due
	// sealed and stable are the log's offsets at the start of the last step. They move when there
	// may be more to upload.
	sealed, stable ids.Offset
	failures       [jobCount]failure

	// comparedAt is the claim as of which the bucket has no newer commit than the metadata, or -1.
	comparedAt int64
	// skipped is a generation that the bucket has and the metadata lacks. Commits go beyond it.
	skipped int64
	// recorded is the last generation whose commit object is known to exist.
	recorded int64
	// intact is a manifest whose object this task has written or read since it last compared.
	intact metadata.ManifestID
	// began is set once this task has attached the partition, so all uploads are from its log.
	began bool

	// trimmed is the log start offset that the manifest is known to have, or -1. The segments below
	// freed are deleted, even if the manifest still lists them.
	trimmed, freed ids.Offset

	oldest   oldestSegment
	cleaning cleaning
	garbage  garbageQueue
	sweeping sweeping
}

func newTask(s *Service, p *partition.Partition, key bucket.Partition, epoch ids.LeaderEpoch) *task {
	t := &task{s: s, p: p, key: key, epoch: epoch, changed: make(chan struct{}, 1), comparedAt: -1, trimmed: -1}
	t.logger = s.cfg.Logger.With("partition", p.TopicPartition().String())
	t.ctx, t.cancel = context.WithCancel(s.ctx)
	return t
}

// due reports whether an idle task should take a step. It reads only memory.
func (t *task) due(now time.Time) bool {
	if !now.Before(t.next) {
		return true
	}
	l := t.p.Log()
	return l.SealedEnd() != t.sealed || t.stable < t.sealed && l.LastStableOffset() != t.stable
}

// wakeAt makes the next step come no later than at the given time.
func (t *task) wakeAt(at time.Time) {
	if at.Before(t.next) {
		t.next = at
	}
}

// remote returns the partition's committed remote log, which is detached if it has none.
func (t *task) remote() metadata.RemoteLog {
	if r, ok := t.p.Remote(); ok {
		return r
	}
	return metadata.RemoteLog{Detached: true}
}

// The jobs of a step, in order. Retention and deletions come before uploads, because they make space
// in a bucket that is full.
const (
	jobDetach = iota
	jobPrepare
	jobRetain
	jobTrim
	jobDelete
	jobUpload
	jobCopy
	jobClean
	jobSweep
	jobCount
)

// A job does a bounded piece of one kind of work, and reports whether there may be more. It makes no
// request to the bucket if it has nothing to do.
type job struct {
	doing string // for messages
	run   func(*task) (more bool, err error)
	// edits is set if it changes the remote log's records, which it must not do while replicas download them.
	edits bool
}

var jobs = [jobCount]job{
	jobDetach:  {doing: "turning tiering off", run: (*task).detach},
	jobPrepare: {doing: "using the bucket", run: (*task).prepare},
	jobRetain:  {doing: "applying retention", run: (*task).retain, edits: true},
	jobTrim:    {doing: "dropping deleted records", run: (*task).trim, edits: true},
	jobDelete:  {doing: "deleting objects", run: (*task).deleteGarbage},
	jobUpload:  {doing: "uploading", run: (*task).upload, edits: true},
	jobCopy:    {doing: "copying restored records from the backup", run: (*task).copyBorrowed, edits: true},
	jobClean:   {doing: "compacting", run: (*task).clean, edits: true},
	jobSweep:   {doing: "checking the objects", run: (*task).sweep},
}

// errNotReady means that a job waits for something that is reported elsewhere, if it lasts.
var errNotReady = errors.New("not ready")

// step runs every job once. Apart from jobPrepare, a job that fails does not hold up the others.
func (t *task) step() (more bool) {
	t.settings = t.s.cfg.Settings()
	t.next = time.Now().Add(t.settings.TaskInterval)
	t.sealed = t.p.Log().SealedEnd()
	t.stable = t.p.Log().LastStableOffset()
	for id := range jobs {
		if jobs[id].edits && t.remote().Download {
			continue
		}
		left, ok := t.runJob(id)
		more = more || left
		if id == jobPrepare && !ok {
			t.dropPass()
			break
		}
	}
	return more
}

// runJob runs a job, unless it is backing off. ok reports whether it has succeeded.
func (t *task) runJob(id int) (more, ok bool) {
	f := &t.failures[id]
	if time.Now().Before(f.retryAt) {
		t.wakeAt(f.retryAt)
		return false, false
	}
	if t.ctx.Err() != nil || !t.s.cfg.HasValidLease() {
		t.wakeAt(time.Now())
		return false, false
	}
	more, err := jobs[id].run(t)
	switch {
	case t.ctx.Err() != nil:
	case errors.Is(err, errNotReady):
		t.wakeAt(time.Now())
	case err != nil:
		t.fail(id, err)
	default:
		t.succeed(id)
	}
	return more && err == nil, err == nil
}

// failure is the state of a job whose last run has failed.
type failure struct {
	err     error
	count   int
	retryAt time.Time
	logged  time.Time
}

const (
	backoffFirst = 250 * time.Millisecond
	backoffMax   = 30 * time.Second
	// failureLogInterval is how often a job that keeps failing is logged.
	failureLogInterval = 10 * time.Minute
)

func backoff(failures int) time.Duration { return min(backoffMax, backoffFirst<<min(failures-1, 10)) }

func (t *task) fail(id int, err error) {
	f := &t.failures[id]
	now := time.Now()
	f.err = fmt.Errorf("%s: %w", jobs[id].doing, err)
	f.count++
	f.retryAt = now.Add(min(backoff(f.count), t.settings.TaskInterval))
	t.wakeAt(f.retryAt)
	if _, shared := errors.AsType[ownerError](err); shared {
		return // it is logged once for the broker, and not for each partition
	}
	if id == jobPrepare || id == jobUpload || id == jobCopy {
		t.s.counters.copyErrors.Add(1)
	} else {
		t.s.counters.deleteErrors.Add(1)
	}
	if now.Sub(f.logged) >= failureLogInterval {
		f.logged = now
		t.logger.Error("tiered storage has failed, and will try again", "cause", f.err)
	}
}

// succeed forgets a job's failure. It logs the end only of a failure that fail has logged: after every
// start, all partitions wait for the first check of the bucket's owner.
func (t *task) succeed(id int) {
	if !t.failures[id].logged.IsZero() {
		t.logger.Info("tiered storage has recovered", "job", jobs[id].doing)
	}
	t.failures[id] = failure{}
}

// firstProblem returns the failure that matters most, or nil.
func (t *task) firstProblem() error {
	if r := t.remote(); r.Detached && !t.p.Log().Config().Tiered && r.Generation == t.sweeping.generation {
		return nil // nothing is left in the bucket
	}
	problem := cmp.Or(t.failures[jobDetach].err, t.failures[jobPrepare].err, t.sweeping.damage, t.failures[jobUpload].err)
	for _, f := range t.failures {
		problem = cmp.Or(problem, f.err)
	}
	return problem
}
