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

// An ending is what becomes of a task's uncommitted batches when it stops.
type ending int

const (
	clean       ending = iota // they are stored, unless the last is partial
	lost                      // they are not stored
	unconfirmed               // they are stored, but the task is told of a failure
	endings     = 3
)

func (e ending) String() string {
	return [endings]string{"clean stop", "crash", "crash after a commit that is reported as failed"}[e]
}

var errCrash = errors.New("the worker has given up on the batch")

type sourceTask struct {
	id     int
	plugin connect.Source // nil once it is closed
	ctx    context.Context
	cancel context.CancelFunc

	// batch and err belong to the poll while polling is set.
	polling bool
	batch   connect.Batch
	err     error
	idle    bool

	batches    []*batch // all that it has returned
	pending    []*batch // those without a receipt
	partitions map[string]bool
}

func (r *sourceRun) open(id, count int, dryRun bool) (*sourceTask, error) {
	for {
		t := &sourceTask{id: id, partitions: map[string]bool{}}
		t.ctx, t.cancel = context.WithCancel(r.ctx)
		task := &connect.SourceTask{Task: r.task(id, count), Transactional: !r.atLeastOnce && !dryRun, DryRun: dryRun}
		if !dryRun {
			task.Offsets = r.topics.storedOffsets()
		}
		r.log.Info("opening a task", "task", id, "count", count, "offsets", task.Offsets, "dryRun", dryRun)
		err := call(t.ctx, "NewSource", func() (err error) {
			t.plugin, err = r.plugin.NewSource(t.ctx, task)
			return err
		})
		if err == nil {
			return t, nil
		}
		if t.cancel(); !r.tolerate(err) {
			return nil, err
		}
	}
}

func (t *sourceTask) pollOnce() (connect.Batch, error) {
	var batch connect.Batch
	plugin := t.plugin
	err := call(t.ctx, "Poll", func() (err error) {
		batch, err = plugin.Poll(t.ctx)
		return err
	})
	if err != nil {
		return connect.Batch{}, err
	}
	return batch, nil
}

func (r *sourceRun) poll(t *sourceTask) {
	t.polling = true
	go func() {
		t.batch, t.err = t.pollOnce()
		r.polled <- t
	}()
}

// accept checks the batch that a task has returned, and adds it to those pending.
func (r *sourceRun) accept(t *sourceTask) error {
	if len(t.batch.Records) == 0 && len(t.batch.Offsets) == 0 && t.batch.Done == nil {
		return nil
	}
	b, err := r.newBatch(t.batch)
	if err != nil {
		return err
	}
	r.log.Info("polled", "task", t.id, "items", b.items, "offsets", t.batch.Offsets, "partial", b.Partial)
	t.batches, t.pending = append(t.batches, b), append(t.pending, b)
	for partition := range b.offsets {
		shared := slices.ContainsFunc(r.tasks, func(o *sourceTask) bool { return o != t && o.partitions[partition] })
		if shared && r.plugin.ExactlyOnce {
			return fmt.Errorf("two tasks read source partition %s; divide the work by Task.ID, or set MaxTasks to 1", partition)
		}
		t.partitions[partition] = true
	}
	return nil
}

// commit stores a task's pending batches, if it can, and reports outcome to it.
func (r *sourceRun) commit(t *sourceTask, outcome error) error {
	if n := len(t.pending); n == 0 || t.pending[n-1].Partial && !r.atLeastOnce {
		return nil
	}
	r.log.Info("committing", "task", t.id, "batches", len(t.pending))
	before := len(r.topics.missing())
	for _, b := range t.pending {
		if err := r.topics.store(b, r.plugin.ExactlyOnce && !r.atLeastOnce && !r.repeats); err != nil {
			return err
		}
	}
	if len(r.topics.missing()) < before {
		r.progressed = time.Now()
	}
	return r.settle(t, outcome)
}

func (r *sourceRun) settle(t *sourceTask, outcome error) error {
	pending := t.pending
	t.pending = nil
	for _, b := range pending {
		if b.Done == nil {
			continue
		}
		receipt := connect.Receipt{Err: outcome}
		if outcome == nil {
			receipt.Offsets = b.written
		}
		if err := call(r.ctx, "Done", func() error { b.Done(receipt); return nil }); err != nil {
			return err
		}
	}
	return nil
}

// stop ends a task as a worker does: its context, its poll, its batches, and then the plugin.
func (r *sourceRun) stop(t *sourceTask, how ending) (err error) {
	if t == nil || t.plugin == nil {
		return nil
	}
	r.log.Info("stopping a task", "task", t.id, "by", how)
	if t.cancel(); t.polling {
		r.await(t)
		err = cmp.Or(onlyViolation(t.err), r.accept(t))
	}
	if how == clean {
		err = cmp.Or(err, r.commit(t, nil))
	} else if how == unconfirmed {
		err = cmp.Or(err, r.commit(t, errCrash))
	}
	err = cmp.Or(err, r.settle(t, errCrash), onlyViolation(call(r.ctx, "Close", t.plugin.Close)))
	t.plugin = nil
	for _, b := range t.batches {
		err = cmp.Or(err, b.checkUnchanged())
	}
	return err
}

// await waits for one task's poll, and leaves the results of the others where they were.
func (r *sourceRun) await(t *sourceTask) {
	var others []*sourceTask
	for next := <-r.polled; next != t; next = <-r.polled {
		others = append(others, next)
	}
	for _, other := range others {
		r.polled <- other
	}
	t.polling = false
}

func (r *sourceRun) stopAll(how ending) (err error) {
	for _, t := range r.tasks {
		err = cmp.Or(err, r.stop(t, how))
	}
	return err
}

func (r *sourceRun) restart(t *sourceTask, how ending) error {
	if err := r.stop(t, how); err != nil {
		return err
	}
	next, err := r.open(t.id, len(r.tasks), false)
	if err == nil {
		r.tasks[t.id] = next
		r.poll(next)
	}
	return err
}

// rebalance replaces all tasks.
func (r *sourceRun) rebalance(how ending) error {
	if err := r.stopAll(how); err != nil {
		return err
	}
	count := r.nextCount(max(len(r.tasks), 1))
	r.tasks = nil
	for id := range count {
		t, err := r.open(id, count, false)
		if err != nil {
			return err
		}
		r.tasks = append(r.tasks, t)
		r.poll(t)
	}
	return nil
}

// preview polls a task of a dry run, which must take nothing from the tasks after it.
func (r *sourceRun) preview() error {
	t, err := r.open(0, 1, true)
	if err != nil {
		return err
	}
	for range 2 {
		polled, pollErr := t.pollOnce()
		t.pending = append(t.pending, &batch{Batch: polled})
		if !connect.IsRetriable(pollErr) {
			err = cmp.Or(err, pollErr)
		}
	}
	return cmp.Or(err, r.stop(t, lost))
}
