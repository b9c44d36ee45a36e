package operator

import (
	"context"
	"errors"

	"github.com/moldau/moldau/streams/internal/task"
)

// queuePerSlot is how many records a task takes in for each call that may run. More lets calls
// overtake a slow one for longer, but a commit waits for all of them.
const queuePerSlot = 4

// Concurrent maps values through calls that run at the same time, and emits the results in the
// order of the input. A call starts when the one before it with the same key has returned.
type Concurrent[K, V, R any] struct {
	task  *task.Task
	key   Serde[K]
	fn    func(context.Context, K, V) (R, error)
	slots chan struct{}
	out   *task.Outlet[Record[K, R]]

	queue []*call[K, R]
	last  map[string]*call[K, R] // the newest call in queue of each key
}

// call belongs to its goroutine until done is closed.
type call[K, R any] struct {
	key     string
	current task.Current
	result  Record[K, R]
	err     error
	done    chan struct{}
}

// NewConcurrent returns the opening step's map. A running call holds one element of slots, which
// tasks share.
func NewConcurrent[K, V, R any](t *task.Task, key Serde[K], slots chan struct{},
	fn func(context.Context, K, V) (R, error), out *task.Outlet[Record[K, R]],
) *Concurrent[K, V, R] {
	c := &Concurrent[K, V, R]{task: t, key: key, fn: fn, slots: slots, out: out, last: map[string]*call[K, R]{}}
	t.OnFlush(func() { c.emit(0) })
	t.OnTick(func() { c.emit(len(c.queue)) })
	return c
}

// Process starts the call for r. It blocks while the queue is full.
func (c *Concurrent[K, V, R]) Process(r Record[K, V]) {
	next := &call[K, R]{current: c.task.Current, result: Tombstone[R](r), done: make(chan struct{})}
	var previous *call[K, R]
	if !r.NullKey && !r.NullValue {
		next.key = string(Encode(c.task, c.key, nil, r.Key))
		previous, c.last[next.key] = c.last[next.key], next
	}
	c.queue = append(c.queue, next)
	if r.NullValue {
		close(next.done)
	} else {
		go c.run(c.task.Context(), r, next, previous)
	}
	c.emit(queuePerSlot * cap(c.slots))
}

var errGoexit = errors.New("the function ended its goroutine without returning")

func (c *Concurrent[K, V, R]) run(ctx context.Context, r Record[K, V], this, previous *call[K, R]) {
	defer close(this.done)
	if previous != nil {
		<-previous.done
	}
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	case <-ctx.Done():
	}
	if this.err = ctx.Err(); this.err != nil {
		return
	}
	defer func() {
		if recovered := recover(); recovered != nil {
			this.err = task.PanicError(recovered)
		}
	}()
	this.err = errGoexit
	value, err := c.fn(ctx, r.Key, r.Value)
	this.result, this.err = WithValue(r, value), err
}

// emit emits the finished calls at the head of the queue, and waits until at most keep are left.
func (c *Concurrent[K, V, R]) emit(keep int) {
	current := c.task.Current
	for len(c.queue) > 0 && c.finished(c.queue[0], len(c.queue) > keep) {
		head := c.queue[0]
		c.queue[0], c.queue = nil, c.queue[1:]
		if c.last[head.key] == head {
			delete(c.last, head.key)
		}
		c.task.Current = head.current
		c.task.Try(func() {
			c.task.Check(head.err)
			c.out.Emit(head.result)
		})
	}
	c.task.Current = current
}

func (c *Concurrent[K, V, R]) finished(head *call[K, R], wait bool) bool {
	if wait {
		select {
		case <-head.done:
		case <-c.task.Context().Done():
			c.task.Check(c.task.Context().Err())
		}
	}
	select {
	case <-head.done:
		return true
	default:
		return false
	}
}
