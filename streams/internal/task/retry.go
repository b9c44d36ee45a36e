package task

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/streams/internal/state"
)

// Failure is what a Decider is asked about.
type Failure struct {
	RecordError
	Attempt  int
	CanRetry bool
}

// Decider chooses the policy for a failure. It must be safe for concurrent use.
type Decider struct{ Decide func(Failure) Policy }

// decide returns the policy, without a Decider, that p gives to f. It is a retry only if f allows
// one. With an error, which replaces that of f, it is the policy that stops the task.
func (p Policy) decide(f Failure) (_ Policy, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%w; and the function of its error policy failed: %w", f.Err, PanicError(r))
		}
	}()
	for p.Decider != nil {
		p = p.Decider.Decide(f)
	}
	if p.RetryAfter > 0 && !f.CanRetry {
		return Policy{}, fmt.Errorf("%w; its error policy asks for a retry, which this failure does not allow (see Failure.CanRetry)", f.Err)
	}
	return p, nil
}

// decided is a failure whose policy has been chosen.
type decided struct {
	error
	policy Policy
}

// Retrier repeats the failed calls of one step, as its policy decides. It is safe for concurrent use.
type Retrier struct {
	task    *Task
	node    string
	policy  Policy
	retried *atomic.Int64
}

// Retrier returns that of the running step, or nil if its policy never retries.
func (t *Task) Retrier() *Retrier {
	policy := t.policy()
	if policy.Decider == nil && policy.RetryAfter == 0 {
		return nil
	}
	return &Retrier{task: t, node: t.step.Name, policy: policy, retried: t.Counter(Retried)}
}

// Call calls fn, which works on the record of origin and does not use the task, until it succeeds or
// is not to be retried. The error is for Task.Check. On a nil Retrier it calls fn once.
func (r *Retrier) Call(origin Origin, fn func() error) error {
	if r == nil {
		return fn()
	}
	return r.loop(origin, func() (canRetry bool, err error) {
		defer func() {
			if recovered := recover(); recovered != nil {
				canRetry, err = true, PanicError(recovered)
			}
		}()
		return true, fn()
	})
}

func (r *Retrier) loop(origin Origin, try func() (canRetry bool, err error)) error {
	for attempt := 1; ; attempt++ {
		canRetry, cause := try()
		if cause == nil || isSerdeFailure(cause) || r.task.ctx.Err() != nil {
			return cause
		}
		failure := Failure{RecordError: r.task.recordError(origin, r.node, cause), Attempt: attempt, CanRetry: canRetry}
		policy, err := r.policy.decide(failure)
		if err != nil {
			return decided{error: err}
		}
		if policy.RetryAfter == 0 {
			return decided{error: cause, policy: policy}
		}
		r.wait(failure, policy.RetryAfter)
		if err := r.task.ctx.Err(); err != nil {
			return err
		}
	}
}

// wait returns after delay, or when the task is closed. It logs the 1st, 2nd, 4th... retry of the step.
func (r *Retrier) wait(f Failure, delay time.Duration) {
	if n := r.retried.Add(1); n&(n-1) == 0 {
		r.task.cfg.Logger.Warn("a step failed; retrying", "node", f.Node, "topic", f.Topic, "partition", f.Partition, "offset", f.Offset,
			"attempt", f.Attempt, "delay", delay, "count", n, "err", f.Err)
	}
	if r.task.cfg.FakeClock {
		return
	}
	select {
	case <-time.After(delay):
	case <-r.task.ctx.Done():
	}
}

// Retryable returns fn with the retries of the running step, or fn itself if its policy has none.
// A call is repeated only if it has neither emitted nor written to a store, and fn must have no other
// effect on the task before it fails.
//
//go:noinline
func Retryable[T any](t *Task, fn func(T)) func(T) {
	r := t.Retrier()
	if r == nil {
		return fn
	}
	return func(v T) { t.retry(r, func() { fn(v) }) }
}

//go:noinline
func (t *Task) retry(r *Retrier, fn func()) {
	t.Check(r.loop(t.Current.Origin, func() (canRetry bool, err error) {
		before := t.effects()
		if err := t.catch(fn); err != nil {
			return t.effects() == before, err
		}
		return false, nil
	}))
}

// effects returns a number that grows whenever a step is called or a store is written.
func (t *Task) effects() uint64 {
	n := t.entered
	for _, s := range t.cfg.Stores {
		n += s.Writes()
	}
	return n
}

// catch returns the failure of fn, unless that stops the task whatever the policy.
func (t *Task) catch(fn func()) (err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case stop, state.Failure:
			panic(r)
		default:
			err = errorOf(r)
		}
	}()
	fn()
	return nil
}
