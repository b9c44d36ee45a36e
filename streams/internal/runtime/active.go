package runtime

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams/internal/cluster"
	"github.com/moldau/moldau/streams/internal/fetch"
	"github.com/moldau/moldau/streams/internal/group"
	"github.com/moldau/moldau/streams/internal/lineage"
	"github.com/moldau/moldau/streams/internal/restore"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
	"github.com/moldau/moldau/streams/internal/watermark"
)

// active is a running task with its inputs and stores. It belongs to the worker that gives it a
// turn, and to the processor from its flush until the pool resumes.
type active struct {
	*layout
	outbox
	id     group.TaskID
	log    *slog.Logger
	gaps   *Gaps
	meters *Meters
	labels context.Context // for the profiler

	task    *task.Task
	inputs  []*input
	stores  []*store
	lineage *lineage.Task
	closed  atomic.Bool

	newestMark *atomic.Pointer[watermark.Mark]
	marks      watermark.Queue
	watermark  atomic.Pointer[watermarkStatus]
	published  string // the fields of task.Sent at the last commit

	reported time.Time // when the processor last looked where it is stuck

	schedule
}

// input feeds a task from a partition.
type input struct {
	*task.Input
	cursor   *fetch.Cursor
	internal bool
	// before is where the cursor was before it read the records that are queued.
	before kgo.EpochOffset
	// These are of the record that was next when the turn began.
	headOffset int64
	headTime   time.Time

	committed atomic.Int64
	purged    int64
	replayEnd int64 // see checkReplay; -1 until it is known
}

type store struct {
	*restore.Store
	cache *state.Store

	// These are set during a commit.
	writes    []state.Pair
	last      *kgo.Record // of the changelog
	lastEpoch cluster.Epoch
}

// openActive runs on the slot's goroutine, because it calls users' functions. Tasks open one at a
// time, so those functions need no locks.
func (p *processor) openActive(ctx context.Context, s *slot) (_ *active, err error) {
	select {
	case p.opening <- struct{}{}:
		defer func() { <-p.opening }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	name := fmt.Sprintf("%s/%d", s.id.Subtopology, s.id.Partition)
	a := &active{layout: p.layout, id: s.id, log: p.log, gaps: &p.Gaps, meters: &p.Meters, labels: p.label(p.ctx, name), newestMark: &p.mark}
	a.producer, a.budget = p.producer, p.budget
	a.hold() // A commit may be under way.
	a.lineage = s.lineage
	defer func() {
		if err != nil {
			a.close()
		}
	}()
	sub := p.layout.subtopologies[s.id.Subtopology]
	cfg := p.taskConfig(sub, a)
	cfg.Partition, cfg.Budget, cfg.Coalesce = s.id.Partition, p.budget, true
	cfg.FindRoute, cfg.Tracer = p.findRoute, p.cfg.Topology.Tracer
	cfg.Replaying = !p.cfg.ExactlyOnce
	cfg.FlushTime = p.flushTime()
	for _, restored := range s.replica.Stores {
		cache, err := state.Open(fenced{Backend: restored.Backend, closed: &a.closed}, p.budget)
		if err != nil {
			return nil, fmt.Errorf("opening store %q, partition %d: %w", restored.Name, s.id.Partition, err)
		}
		a.stores, cfg.Stores[restored.Name] = append(a.stores, &store{Store: restored, cache: cache}), cache
	}
	for _, position := range s.committed {
		cfg.StreamTime = max(cfg.StreamTime, decodeMetadata(position.Metadata))
	}
	cfg.Sent = sentOf(s.committed)
	a.published = cfg.Sent.Fields()
	if a.task, err = p.openTask(ctx, name, cfg); err != nil {
		a.abandoned = errors.Is(err, errAbandoned)
		return nil, err
	}
	for _, in := range a.task.Inputs() {
		// A source with fewer partitions than there are tasks has nothing for this one.
		if position, ok := s.committed[cluster.Partition{Topic: in.Topic, Number: s.id.Partition}]; ok {
			a.inputs = append(a.inputs, p.openInput(a, sub, in, position))
		}
	}
	return a, nil
}

func (s *session) openTask(ctx context.Context, name string, cfg task.Config) (*task.Task, error) {
	var t *task.Task
	err := s.guard(ctx, "open task "+name, func() (err error) {
		t, err = task.New(ctx, cfg)
		return err
	})
	if err != nil {
		return nil, err
	}
	return t, nil
}

func (s *session) taskConfig(sub *topology.Subtopology, output task.Output) task.Config {
	cfg := task.Config{
		App: s.cfg.App, Steps: sub.Steps(), Stores: map[string]*state.Store{}, Globals: map[string]state.Reader{},
		Output: output, Policy: s.cfg.Topology.Policy, StreamTime: state.NoTime, Now: time.Now(), Counters: &s.Counters, Logger: s.log,
	}
	cfg.MaxFuture = s.cfg.Topology.MaxFuture
	s.layout.watermarks.Configure(&cfg)
	for name, backend := range s.globals {
		cfg.Globals[name] = state.View{Backend: backend}
	}
	return cfg
}

func (p *processor) openInput(a *active, sub *topology.Subtopology, queue *task.Input, from cluster.Position) *input {
	offset := max(from.Offset, 0)
	in := &input{Input: queue, purged: offset, replayEnd: -1}
	in.committed.Store(offset)
	in.internal = slices.ContainsFunc(sub.Sources, func(t *topology.Topic) bool { return t.Internal && t.In(p.cfg.App) == in.Topic })
	if in.internal {
		// Its start moves only behind a commit.
		from.Offset = offset
	}
	in.cursor = p.fetcher.Open(from, p.layout.Topics[in.Topic].ID, func() { p.pool.wake(a) })
	return in
}

// close is called after the task has left the pool.
func (a *active) close() {
	a.closed.Store(true)
	a.mode.Store(outboxClosed)
	if a.task != nil {
		a.task.Close()
	}
	for _, in := range a.inputs {
		in.cursor.Close()
	}
	if a.abandoned {
		a.log.Warn("gave up a stuck task; what it has not committed is discarded, and processed again",
			"task", a.id.Subtopology, "partition", a.id.Partition)
		return
	}
	a.freeMemory()
}

func (a *active) freeMemory() {
	a.dropHeld()
	for _, s := range a.stores {
		s.cache.Close()
	}
}

// turn processes the next records, and reports whether there may be more.
func (a *active) turn(interrupt *atomic.Bool, tick bool) (more bool, err error) {
	for _, in := range a.inputs {
		if err := a.refill(in); err != nil {
			return false, err
		}
	}
	a.noteHeads()
	began := time.Now()
	taken, err := a.task.Process(interrupt)
	if taken > 0 {
		a.observeLatency(began, taken)
	}
	if err == nil && tick {
		err = a.task.Tick(time.Now())
	}
	a.passBurst()
	return taken > 0, err
}

// refill decodes more records once the queue is empty, so few are decoded at any time.
func (a *active) refill(in *input) error {
	for queued, _ := in.Buffered(); queued == 0; {
		in.before = kgo.EpochOffset{Offset: in.cursor.Position(), Epoch: in.cursor.Epoch().Number()}
		records, err := in.cursor.Read()
		if err == nil {
			in.Add(records...)
			break
		}
		if err := a.passOver(in, err); err != nil {
			return err
		}
	}
	in.Behind = in.cursor.Behind()
	return nil
}

// reached returns the position to commit. After the last record it is the cursor's, which is past
// markers and aborted records.
func (in *input) reached() cluster.Position {
	at := cluster.Position{Partition: in.cursor.Partition, Offset: in.cursor.Position(), Epoch: in.cursor.Epoch()}
	if queued, _ := in.Buffered(); queued > 0 {
		done := in.Position()
		if done.Offset <= in.before.Offset {
			done = in.before
		}
		at.Offset, at.Epoch = done.Offset, cluster.EpochOf(done.Epoch)
	}
	return at
}

func (in *input) position() int64 { return in.reached().Offset }

// lag returns the offsets that are not committed yet, or -1 if that is not known. It is safe for
// concurrent use.
func (a *active) lag() (lag int64) {
	for _, in := range a.inputs {
		end := in.cursor.End()
		if end < 0 {
			return -1
		}
		lag += max(end-in.committed.Load(), 0)
	}
	return lag
}
