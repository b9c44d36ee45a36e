package task

import (
	"context"
	"log/slog"
	"time"

	"github.com/moldau/moldau/streams/internal/cluster"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/watermark"
)

// Step is a node of a topology, as a task runs it.
type Step struct {
	Name string
	// Open creates the step's state in a task, and subscribes to the outlets of its parents.
	Open func(*Task)
	// Policy takes the place of the task's, unless it is nil.
	Policy *Policy
}

// Topic names a topic of a topology.
type Topic struct {
	Name     string
	Internal bool // the application owns it
}

// In returns the name that the topic has on the brokers when application app uses it.
func (t Topic) In(app string) string {
	if t.Internal {
		return app + "-" + t.Name
	}
	return t.Name
}

// Config is what a task is made of.
type Config struct {
	App       string
	Partition int32
	Steps     []*Step // parents before their children
	Stores    map[string]*state.Store
	Globals   map[string]state.Reader
	Budget    *state.Budget
	Output    Output
	Policy    Policy
	// FindRoute describes a topic that a step has chosen, or says why it cannot be written. It may
	// block. If it is nil, as for a global table, the task skips records in place of sending dead letters.
	FindRoute func(context.Context, Route) (TopicInfo, error)
	Tracer    Tracer // or nil
	// Coalesce lets tables hold their updates until Flush, and emit only the last of each key.
	Coalesce bool
	// Replaying is the first value of Task.Replaying.
	Replaying bool
	// FlushTime is about how long Flush may wait for work in flight, or 0 for no limit.
	FlushTime time.Duration
	// StreamTime is Task.StreamTime at the last commit, or state.NoTime.
	StreamTime int64
	// Sent is Task.Sent at the last commit.
	Sent watermark.SentTopics
	// Upstream has the steps that wait for a watermark, and Channels the names of the repartition
	// topics that have one.
	Upstream map[*Step]Upstream
	Channels map[string]bool
	// MaxFuture is the user's bound on event times, or 0.
	MaxFuture time.Duration
	Now       time.Time
	// FakeClock says that Now and Tick do not tell the real time.
	FakeClock bool
	// TestTime, which the tasks of a test driver share, is the highest event time that they have
	// believed, or state.NoTime. It is nil in an application.
	TestTime *int64
	Counters *Counters
	Logger   *slog.Logger
}

// Task is one sub-topology on one partition.
type Task struct {
	cfg    Config
	ctx    context.Context
	cancel context.CancelFunc
	locals map[localKey]*any

	inputs       []*Input
	destinations []*Destination
	sender       sender
	routes       map[Route]*routed

	flushers []func()
	tickers  []func()
	byStream []*schedule
	byClock  []*schedule

	streamClocks []*Clock
	clocks       []*Clock // those with a watermark, parents first
	watermarks   []*stepWatermark
	senderClocks []*senderClock
	sent         watermark.SentTopics
	catchingUp   bool // a clock may be behind its watermark

	streamTime int64
	horizon    int64 // no time up to it is in the future
	now        time.Time
	caughtUp   bool

	serdeWarned time.Time     // when AwaitSerde last logged
	serdeWait   *cluster.Wait // while a serde is retried

	entered uint64 // counts the calls of steps
	step    *Step  // the one that is running
	// Current is the input record behind what the steps are processing. A step that defers work
	// saves it, and puts it back when it carries on.
	Current Current
	err     error
}

// New opens the steps. The task's Context has the values of ctx and ends with it or with Close.
func New(ctx context.Context, cfg Config) (*Task, error) {
	t := &Task{cfg: cfg, locals: map[localKey]*any{}, streamTime: cfg.StreamTime, now: cfg.Now, Current: noRecord}
	t.ctx, t.cancel = context.WithCancel(ctx)
	t.routes = map[Route]*routed{}
	t.sent = watermark.SentTopics{}
	if t.IsFuture(t.streamTime) {
		t.streamTime = state.NoTime // an earlier version has believed a record from the future
	}
	for _, step := range cfg.Steps {
		if err := t.open(step); err != nil {
			t.Close()
			return nil, err
		}
	}
	return t, nil
}

// Close ends the task's Context. It leaves the stores to their owner.
func (t *Task) Close() { t.cancel() }

// Flush emits everything that steps hold back. Afterwards the output and the stores reflect
// exactly the records before the inputs' positions, and the owner commits or closes the stores
// before it calls the task again.
func (t *Task) Flush() error {
	return t.run(func() {
		for _, flush := range t.flushers {
			flush()
		}
		for _, d := range t.destinations {
			d.refresh()
		}
		t.publishSent()
	})
}

// StreamTime returns the highest event time that the task has processed, except those from the
// future, or state.NoTime.
func (t *Task) StreamTime() int64 { return t.streamTime }

// Context is for the calls that steps make.
func (t *Task) Context() context.Context { return t.ctx }

// Partition returns the partition of the task's inputs and stores.
func (t *Task) Partition() int32 { return t.cfg.Partition }

// Store returns the task's partition of the named store.
func (t *Task) Store(name string) *state.Store { return t.cfg.Stores[name] }

// Global returns the named global store.
func (t *Task) Global(name string) state.Reader { return t.cfg.Globals[name] }

// Coalesce reports whether tables may hold their updates until Flush.
func (t *Task) Coalesce() bool { return t.cfg.Coalesce }

// FlushTime returns about how long a step may keep Flush waiting, or 0 for no limit.
func (t *Task) FlushTime() time.Duration { return t.cfg.FlushTime }

// OnFlush adds a function to Flush, after those of the opening step's parents.
func (t *Task) OnFlush(flush func()) { t.flushers = append(t.flushers, t.bind(flush)) }

// bind returns a function that runs fn as the step that is running now.
func (t *Task) bind(fn func()) func() {
	step := t.step
	return func() {
		defer t.leave(t.enter(step))
		t.Current = noRecord
		fn()
	}
}

// Local returns the task's value for key, which create makes on first use. Steps use it while they
// open, to find what they share.
func Local[T any](t *Task, key any, create func() T) T {
	value := t.local(key, (*T)(nil))
	if *value == nil {
		*value = create()
	}
	return (*value).(T)
}

type localKey struct {
	key any
	typ any // a nil pointer to the type of the value
}

// local returns the place of a value of Local, which is nil at first.
//
//go:noinline
func (t *Task) local(key, typ any) *any {
	value := t.locals[localKey{key, typ}]
	if value == nil {
		value = new(any)
		t.locals[localKey{key, typ}] = value
	}
	return value
}
