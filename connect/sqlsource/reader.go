package sqlsource

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
	"github.com/moldau/moldau/connect/sqlsource/internal/db"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/connect/plugins"
)

const (
	// timeoutMax is how far the time for an answer grows, since a slow query looks like a server that hangs.
	timeoutMax = time.Hour
	// noticeInterval is the time before a notice is repeated. The status shows one for three days.
	noticeInterval = 24 * time.Hour
)

// A reader polls the tables of one task. All its state belongs to the goroutine of run.
type reader struct {
	cfg     *config
	task    *connect.SourceTask
	results chan<- result // unbuffered: what is sent is with the worker
	metrics metrics

	session      db.Session // nil after an error
	timeout      time.Duration
	started, now time.Time // the server's clock at the first round and at this one

	tables   []*table
	known    map[string]*table // also those that are gone, whose positions are newer than the task's Offsets
	nextList time.Time

	// pending is a batch that a position includes already. It waits for the end of the transaction.
	pending         *connect.Batch
	partial, failed bool // of the last result
	noticed         map[string]time.Time
}

func (r *reader) run(ctx context.Context) {
	defer r.disconnect()
	for ctx.Err() == nil {
		err := plugins.Guard(func() error { return r.round(ctx) })
		if err == nil {
			r.metrics.rounds.Inc()
			kclient.Sleep(ctx, time.Until(r.nextRound()))
			continue
		}
		if !r.recoverFrom(ctx, err) {
			return
		}
	}
}

// recoverFrom tells the worker of the error of a round, and reports whether the task goes on.
func (r *reader) recoverFrom(ctx context.Context, err error) bool {
	r.disconnect()
	if errors.Is(err, errNotTaken) {
		return r.flush(ctx) == nil
	}
	if errors.Is(err, db.ErrSilent) && r.timeout < timeoutMax {
		r.timeout *= 2
	}
	if r.flushDurably(ctx) != nil {
		return false
	}
	if r.partial { // not retriable, so that the worker takes those rows back
		err = fmt.Errorf("the task must start again, since it was among rows that no key tells apart: %v", err)
	}
	return r.send(ctx, result{err: err}) == nil && connect.IsRetriable(err)
}

func (r *reader) disconnect() {
	if r.session != nil {
		r.session.Close()
		r.session = nil
	}
}

func (r *reader) nextRound() time.Time {
	next := r.nextList
	for _, t := range r.tables {
		if t.due.Before(next) {
			next = t.due
		}
	}
	return next
}

func (r *reader) round(ctx context.Context) error {
	if err := r.prepare(ctx); err != nil {
		return err
	}
	due := slices.DeleteFunc(slices.Clone(r.tables), func(t *table) bool { return time.Now().Before(t.due) })
	toRead := due
	if !r.cfg.bulk() {
		if err := r.visitAll(ctx, due, (*visit).survey); err != nil {
			return err
		}
		toRead = slices.DeleteFunc(slices.Clone(due), func(t *table) bool { return t.mark == nil })
		if len(toRead) > 0 {
			if err := r.fence(ctx); err != nil {
				return err
			}
		}
	}
	if err := r.visitAll(ctx, toRead, (*visit).read); err != nil {
		return err
	}
	next := time.Now().Add(r.cfg.pollInterval) // one time for all, so that they share the next fence
	for _, t := range due {
		if !t.locked {
			t.due = next
		}
	}
	return r.reportRecovery(ctx)
}

// prepare connects, reads the server's clock, and looks for tables if it is time.
func (r *reader) prepare(ctx context.Context) (err error) {
	if r.session == nil {
		if r.session, err = db.Open(ctx, r.cfg.Address, r.timeout); err != nil {
			return err
		}
	}
	if r.now, err = r.session.Now(ctx); err != nil {
		return err
	}
	if r.started.IsZero() {
		r.started = r.now
	}
	if time.Now().Before(r.nextList) {
		return nil
	}
	return r.listTables(ctx)
}

func (r *reader) listTables(ctx context.Context) error {
	var found findings.Findings
	all, err := r.cfg.list(ctx, r.session, &found)
	if err = errors.Join(err, found.Err()); err != nil {
		return err
	}
	r.report(found)
	r.tables = nil
	for _, name := range all {
		if !r.owns(name) {
			continue
		}
		t, err := r.tableNamed(name)
		if err != nil {
			return fmt.Errorf("%s: %w", title(name), err)
		}
		r.tables = append(r.tables, t)
	}
	r.nextList = time.Now().Add(r.cfg.listInterval)
	return nil
}

// owns depends on no other table, since tasks list them at different times. The query goes to task 0.
func (r *reader) owns(t db.Table) bool {
	return crc32.ChecksumIEEE([]byte(t.Name))%uint32(r.task.Count) == uint32(r.task.ID)
}

func (r *reader) send(ctx context.Context, res result) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	select {
	case r.results <- res:
		r.partial = res.batch.Partial
		r.failed = res.err != nil
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (r *reader) flush(ctx context.Context) error {
	if r.pending == nil {
		return nil
	}
	err := r.send(ctx, result{batch: *r.pending})
	if err == nil {
		r.pending = nil
	}
	return err
}

// flushDurably also waits until the worker has stored the batch, which a failure might keep it from.
func (r *reader) flushDurably(ctx context.Context) error {
	if r.pending == nil {
		return nil
	}
	waiting, stored := context.WithCancel(ctx)
	defer stored()
	r.pending.Done = func(connect.Receipt) { stored() }
	if err := r.flush(ctx); err != nil {
		return err
	}
	<-waiting.Done()
	return nil
}

func (r *reader) reportRecovery(ctx context.Context) error {
	if !r.failed {
		return nil
	}
	return r.send(ctx, result{})
}

func (r *reader) report(found findings.Findings) {
	for _, warning := range found.Warnings {
		r.noticeOnce(warning.Error(), warning.Error())
	}
}

// noticeOnce shows a text in the task's status, unless one of its kind was shown lately.
func (r *reader) noticeOnce(kind, text string) {
	if time.Since(r.noticed[kind]) > noticeInterval {
		r.noticed[kind] = time.Now()
		r.task.Logger.Error(text)
	}
}
