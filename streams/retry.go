package streams

import (
	"errors"
	"fmt"
	"time"

	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// Failure is a failure of a step, as the function of [Decide] sees it.
type Failure struct {
	RecordError
	// Attempt is 1 for the first failure of a call, and grows with each retry. It starts again when
	// the task does, as after a rollback or a rebalance.
	Attempt int
	// CanRetry says that the failed function can be called again without repeating anything else.
	// That holds for stateless steps, ForEach, MapConcurrent, the serdes and time functions of
	// sources, sinks, and a processor, punctuator or timer that has neither emitted nor written to a store
	// in the failed call. It does not hold for steps on tables, aggregations and joins.
	CanRetry bool
}

// Decide has fn choose the policy for each failure: [RetryAfter], [Skip], [DeadLetter], [Stop] or
// any other. Tasks and the calls of [MapConcurrent] call it concurrently.
//
// A dead-letter topic that fn chooses is looked up then, as by [Stream.ToEach]. If it cannot be
// written, the application stops.
func Decide(fn func(Failure) ErrorPolicy) ErrorPolicy {
	if fn == nil {
		return ErrorPolicy{err: errors.New("the function of Decide is nil")}
	}
	return ErrorPolicy{policy: task.Policy{Decider: &task.Decider{Decide: func(f task.Failure) task.Policy {
		chosen := fn(Failure{RecordError: RecordError(f.RecordError), Attempt: f.Attempt, CanRetry: f.CanRetry})
		if chosen.err != nil {
			panic(chosen.err)
		}
		return chosen.policy
	}}}}
}

// RetryAfter calls the failed function again after delay, at least a millisecond, until it succeeds
// or the task is closed. The record's task waits; the other tasks go on. If the failure allows no
// retry (see [Failure]), the application stops.
func RetryAfter(delay time.Duration) ErrorPolicy {
	return ErrorPolicy{policy: task.Policy{RetryAfter: max(delay, time.Millisecond)}}
}

// maxBackoff is where the delays of Retry stop growing.
const maxBackoff = time.Minute

// Retry calls a failed function again up to retries times: after delay, and then after twice as
// long each time, up to a minute. When those calls have failed too, or if the failure allows no
// retry, then applies.
func Retry(retries int, delay time.Duration, then ErrorPolicy) ErrorPolicy {
	if retries < 1 || delay < time.Millisecond || delay > maxBackoff {
		return ErrorPolicy{err: fmt.Errorf("Retry has %d retries after %v; use at least 1, and 1ms to %v", retries, delay, maxBackoff)}
	}
	p := Decide(func(f Failure) ErrorPolicy {
		if !f.CanRetry || f.Attempt > retries {
			return then
		}
		return RetryAfter(min(delay<<min(f.Attempt-1, 16), maxBackoff))
	})
	p.policy.DeadLetter, p.err = then.policy.DeadLetter, then.err
	return p
}

// OnError sets the policy of the step that has returned s, in place of the topology's, and returns
// s. For a source that covers decoding and event time.
//
//go:noinline
func (s Stream[K, V]) OnError(p ErrorPolicy) Stream[K, V] {
	setPolicy(s.b, s.node, &p)
	return s
}

// OnError sets the policy of the step that has returned t, in place of the topology's, and returns t.
//
//go:noinline
func (t Table[K, V]) OnError(p ErrorPolicy) Table[K, V] {
	setPolicy(t.b, t.node, &p)
	return t
}

// OnErrorIn sets the policy of the steps that define adds, but for those with one of their own. It
// is the way to give one to [Stream.To] and [Stream.ForEach], which return nothing.
func (b *Builder) OnErrorIn(p ErrorPolicy, define func()) {
	b.graph().WithPolicy(p.checked(b, "OnErrorIn"), define)
}

// checked returns the policy for the topology, and fails the named node if it cannot work.
func (p ErrorPolicy) checked(b *Builder, node string) task.Policy {
	if p.err != nil {
		b.graph().Fail(node, "%w", p.err)
	}
	return p.policy
}

func setPolicy(b *Builder, node *topology.Node, p *ErrorPolicy) {
	b.graph().SetStepPolicy(node, p.checked(b, node.Name))
}
