package backup

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/storage/bucket"
)

const (
	// gateLimit is how long appends wait for a coordinator that has closed the gate.
	gateLimit = 250 * time.Millisecond
	// pollWait is how long a request waits for a job.
	pollWait = time.Second
	// pageItems is the number of entries and pieces in a response, each of which has under 400 bytes.
	pageItems = 20_000
)

// An agent does a broker's part of each attempt.
type agent struct {
	cfg    *Config
	points *pointCache
	ctx    context.Context // ends before stop is called

	uploadedBytes atomic.Int64

	mu struct {
		sync.Mutex
		current *share // nil before the first attempt
		invalid map[bucket.Partition]bool
	}

	// These belong to the job that is running. holdings has what is in the bucket as of the point after
	// follows, and is dropped with it.
	follows  bucket.PointID
	number   int64 // of the point that is being taken
	holdings map[bucket.Partition]*holding
}

// A share is an agent's part of one attempt.
type share struct {
	attempt uint64
	ctx     context.Context // ends with the next attempt
	cancel  context.CancelFunc

	// These are guarded by agent.mu.
	step    op   // the last one that has begun
	job     *job // the last one that has begun
	closure *partition.Closure

	// These belong to the job while one is running, and to agent.mu otherwise.
	parts   []*part // the partitions that this broker leads, topic by topic
	entries []entry

	pendingBytes atomic.Int64
}

// A job is a step that uploads.
type job struct {
	done chan struct{}
	err  error // set before done is closed
}

func (j *job) succeeded() bool {
	select {
	case <-j.done:
		return j.err == nil
	default:
		return false
	}
}

func newAgent(ctx context.Context, cfg *Config, points *pointCache) *agent {
	return &agent{cfg: cfg, points: points, ctx: ctx}
}

// stop waits for the jobs, and opens the gate.
func (a *agent) stop() {
	a.mu.Lock()
	var last *job
	if sh := a.mu.current; sh != nil {
		sh.end()
		last = sh.job
	}
	a.mu.Unlock()
	if last != nil {
		<-last.done
	}
}

func (sh *share) end() {
	sh.cancel()
	if sh.closure != nil {
		sh.closure.Open()
	}
}

func (a *agent) invalidate(key bucket.Partition) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.mu.invalid == nil {
		a.mu.invalid = map[bucket.Partition]bool{}
	}
	a.mu.invalid[key] = true
}

func (a *agent) takeInvalid() map[bucket.Partition]bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	invalid := a.mu.invalid
	a.mu.invalid = nil
	return invalid
}

func (a *agent) serve(ctx context.Context, req request) (response, error) {
	a.mu.Lock()
	resp, err := a.stepLocked(req)
	sh := a.mu.current
	if err != nil || req.Op != opPrepare && req.Op != opWrite {
		a.mu.Unlock()
		return resp, err
	}
	j := sh.job
	a.mu.Unlock()
	select {
	case <-j.done:
		if sh.ctx.Err() != nil {
			return response{}, errSuperseded
		}
		return response{}, j.err
	case <-time.After(pollWait):
		return response{Busy: true, PendingBytes: max(0, sh.pendingBytes.Load())}, nil
	case <-ctx.Done():
		return response{}, ctx.Err()
	}
}

var errSuperseded = voidf("it has restarted, is stopping, or has begun another attempt")

// stepLocked takes a step, or begins its job. The requests for a job are repeated until it has ended.
func (a *agent) stepLocked(req request) (response, error) {
	sh := a.mu.current
	known := sh != nil && sh.attempt == req.Attempt
	switch {
	case a.ctx.Err() != nil:
	case !known && req.Op == opPrepare:
		return response{}, a.beginLocked(req)
	case !known:
	case req.Op == sh.step && (req.Op == opPrepare || req.Op == opWrite):
		return response{}, nil
	case !sh.job.succeeded():
	case req.Op == opClose && sh.step == opPrepare:
		a.closeLocked(sh)
		return response{}, nil
	case req.Op == opCut && sh.step == opClose:
		return response{}, a.cutLocked(sh)
	case req.Op == opWrite && sh.step == opCut:
		sh.step = opWrite
		sh.job = startJob(sh.job, func() error { return a.write(sh) })
		return response{}, nil
	case req.Op == opEntries && sh.step == opWrite && req.Skip >= 0 && req.Skip <= len(sh.entries):
		return page(sh.entries[req.Skip:]), nil
	default:
		return response{}, voidf("the step %q cannot follow %q", req.Op, sh.step)
	}
	return response{}, errSuperseded
}

// beginLocked ends the current attempt, and begins another.
func (a *agent) beginLocked(req request) error {
	if img := a.cfg.Image(); img.Offset >= req.Offset && img.CoordinatingBroker() != req.From {
		return voidf("broker %d no longer coordinates the backup", req.From)
	}
	var before *job
	if old := a.mu.current; old != nil {
		old.end()
		before = old.job
	}
	sh := &share{attempt: req.Attempt, step: opPrepare}
	sh.ctx, sh.cancel = context.WithCancel(a.ctx)
	sh.job = startJob(before, func() error { return a.prepare(sh, req) })
	a.mu.current = sh
	return nil
}

// startJob runs work once the job before, which may be nil, has ended.
func startJob(before *job, work func() error) *job {
	j := &job{done: make(chan struct{})}
	go func() {
		defer close(j.done)
		if before != nil {
			<-before.done
		}
		j.err = work()
	}()
	return j
}

// closeLocked reads the start offsets first, because a deletion may depend on an append beyond the cut.
func (a *agent) closeLocked(sh *share) {
	for _, p := range sh.parts {
		p.remote = p.remoteLog()
		p.start = p.log.StartOffset()
	}
	sh.closure = a.cfg.Gate.Close(gateLimit)
	sh.step = opClose
}

func (a *agent) cutLocked(sh *share) error {
	for _, p := range sh.parts {
		p.end = p.log.EndOffset()
	}
	if !sh.closure.Open() {
		return voidf("the other brokers took more than %v to pause their appends; check their load and the network", gateLimit)
	}
	sh.step = opCut
	return nil
}

// page returns as many entries as fit in a response.
func page(entries []entry) response {
	items := 0
	for i := range entries {
		if items += 1 + len(entries[i].State.Tail); items > pageItems && i > 0 {
			return response{Entries: entries[:i], Busy: true}
		}
	}
	return response{Entries: entries}
}
