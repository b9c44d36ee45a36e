package connecttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/connect"
)

type sinkTask struct {
	id         int
	partitions []*partition
	plugin     connect.Sink // nil once it is closed
	ctx        context.Context
	cancel     context.CancelFunc
	unflushed  bool

	putting []*entry // those of the Put in progress
	refused bool     // Reject has failed in it
}

var errNotTolerated = errors.New("errors.tolerance does not allow the record to be left out")

// retry repeats a call while its error is retriable.
func (r *sinkRun) retry(ctx context.Context, name string, f func() error) error {
	for {
		err := call(ctx, name, f)
		if !connect.IsRetriable(err) || ctx.Err() != nil || !r.tolerate(err) {
			return err
		}
	}
}

// rebalance replaces all tasks, and moves partitions between them.
func (r *sinkRun) rebalance() error {
	if err := r.closeAll(); err != nil {
		return err
	}
	r.tasks = make([]*sinkTask, r.nextCount(max(len(r.tasks), 1)))
	for id := range r.tasks {
		r.tasks[id] = &sinkTask{id: id}
	}
	for i, p := range r.partitions {
		t := r.tasks[(i+r.faults)%len(r.tasks)]
		t.partitions = append(t.partitions, p)
	}
	for _, t := range r.tasks {
		if err := r.restart(t); err != nil {
			return err
		}
	}
	return nil
}

func (r *sinkRun) restart(old *sinkTask) error {
	for {
		if err := r.close(r.tasks[old.id]); err != nil {
			return err
		}
		t := &sinkTask{id: old.id, partitions: old.partitions}
		r.tasks[t.id] = t
		if err := r.open(t); err == nil || !r.tolerate(err) {
			return err
		}
	}
}

func (r *sinkRun) open(t *sinkTask) error {
	t.ctx, t.cancel = context.WithCancel(r.ctx)
	task := &connect.SinkTask{Task: r.task(t.id, len(r.tasks)), Topics: r.topics(),
		Reject: func(_ context.Context, record *connect.Record, cause error) error { return r.reject(t, record, cause) }}
	for _, p := range t.partitions {
		task.Partitions, p.next = append(task.Partitions, p.TopicPartition), p.committed
	}
	r.log.Info("opening a task", "task", t.id, "count", task.Count, "partitions", task.Partitions)
	var plugin connect.Sink
	if err := r.retry(t.ctx, "NewSink", func() (err error) { plugin, err = r.plugin.NewSink(t.ctx, task); return err }); err != nil {
		t.cancel()
		return err
	}
	t.plugin = plugin
	resumer, ok := plugin.(connect.Resumer)
	if !ok {
		return nil
	}
	var offsets map[connect.TopicPartition]int64
	if err := r.retry(t.ctx, "Resume", func() (err error) { offsets, err = resumer.Resume(t.ctx); return err }); err != nil {
		return err
	}
	r.log.Info("resumed", "task", t.id, "offsets", offsets)
	for _, p := range t.partitions {
		if at, known := offsets[p.TopicPartition]; known && at >= 0 {
			p.next, p.durable = at, max(p.durable, at)
		}
	}
	t.unflushed = true
	return r.verify()
}

func (r *sinkRun) put(ctx context.Context, t *sinkTask, entries []*entry) error {
	records, items := make([]connect.Record, len(entries)), make([]int, len(entries))
	for i, e := range entries {
		records[i], items[i] = e.record, e.item
	}
	r.log.Info("putting", "task", t.id, "items", items)
	r.mu.Lock()
	t.putting, t.refused, t.unflushed = entries, false, true
	r.mu.Unlock()
	plugin := t.plugin
	err := r.retry(ctx, "Put", func() error { return plugin.Put(ctx, records) })
	r.mu.Lock()
	defer r.mu.Unlock()
	switch t.putting = nil; {
	case isViolation(err):
		return err
	case t.refused && err == nil:
		return violation{errors.New("the sink's Put returned nil although Reject had failed; it must return that error")}
	case t.refused:
		return errNotTolerated
	case err != nil:
		return err
	}
	clear(records) // a worker reuses the slice
	for _, e := range entries {
		r.partitions[e.record.Origin.Partition].next = e.record.Origin.Offset + 1
	}
	return nil
}

// reject fails at most once for each record, as if a user had then changed errors.tolerance.
func (r *sinkRun) reject(t *sinkTask, record *connect.Record, cause error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(t.putting, func(e *entry) bool { return e.record.Origin == record.Origin })
	if i < 0 {
		r.badReject = cmp.Or(r.badReject, fmt.Errorf("the sink rejected a record outside the Put that had it: %v", cause))
		return r.badReject
	}
	e := t.putting[i]
	r.log.Info("rejected", "item", e.item, "cause", cause, "tolerated", e.tolerated)
	switch {
	case !e.invalid:
		r.badReject = cmp.Or(r.badReject, fmt.Errorf("the sink rejected item %d, which is valid: %v", e.item, cause))
		return r.badReject
	case !e.tolerated:
		e.tolerated, t.refused = true, true
		return errNotTolerated
	}
	e.rejected = true
	return nil
}

// commit flushes a task and checks the offsets that a worker would commit. It stores them if the
// commit is to succeed.
func (r *sinkRun) commit(ctx context.Context, t *sinkTask, succeed bool) error {
	plugin := t.plugin
	if err := r.retry(ctx, "Flush", func() error { return plugin.Flush(ctx) }); err != nil {
		return err
	}
	var held map[connect.TopicPartition]int64
	if holder, ok := plugin.(connect.Holder); ok {
		if err := call(r.ctx, "Held", func() error { held = holder.Held(); return nil }); err != nil {
			return err
		}
	}
	changed := t.unflushed
	for _, p := range t.partitions {
		at := p.next
		if first, ok := held[p.TopicPartition]; ok {
			at = min(at, first)
		}
		if at > p.durable {
			p.durable, r.progressed, changed = at, time.Now(), true
		}
		if succeed {
			p.committed = at
		}
	}
	if t.unflushed = false; !changed {
		return nil
	}
	r.log.Info("flushed", "task", t.id, "held", held, "committed", succeed)
	return r.verify()
}

func (r *sinkRun) close(t *sinkTask) error {
	plugin := t.plugin
	if plugin == nil {
		return nil
	}
	r.log.Info("closing a task", "task", t.id)
	t.plugin = nil
	defer t.cancel()
	return onlyViolation(call(r.ctx, "Close", plugin.Close))
}

func (r *sinkRun) closeAll() (err error) {
	for _, t := range r.tasks {
		err = cmp.Or(err, r.close(t))
	}
	return err
}
