package sqlsource

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
	"github.com/moldau/moldau/connect/sqlsource/internal/db"
	"github.com/moldau/moldau/connect/sqlsource/internal/fields"
)

// A table is what a reader keeps of a table, or of the query.
type table struct {
	name      db.Table
	partition map[string]any
	position  position
	stored    map[string]any // the last offset that the worker has
	converter *fields.Converter

	due time.Time
	// locked says that the last visit was given up, so the table stays due.
	locked bool
	// mark is how far this round may read after its fence, or nil if nothing is new.
	mark place

	version   string // of the description for which position.Storage was last checked
	nextCount time.Time
	spans     []span
}

func (r *reader) tableNamed(name db.Table) (_ *table, err error) {
	if t := r.known[name.String()]; t != nil {
		t.name = name // its type may have changed
		return t, nil
	}
	t := &table{name: name, partition: r.cfg.partition(name, r.task)}
	t.stored = r.task.Offset(t.partition)
	if t.position, err = parsePosition(t.stored); err != nil {
		return nil, err
	}
	if p := t.position; r.cfg.bulk() && p.Query == r.cfg.queryChecksum() && !r.task.DryRun {
		t.due = time.UnixMilli(min(p.Finished, time.Now().UnixMilli())).Add(r.cfg.pollInterval)
	}
	r.known[name.String()] = t
	return t, nil
}

// A visit is the work on a table within one transaction.
type visit struct {
	*reader
	*table
	*layout
}

func (r *reader) visitAll(ctx context.Context, tables []*table, work func(*visit, context.Context) error) error {
	for _, t := range tables {
		v := &visit{reader: r, table: t}
		err := r.cfg.within(ctx, r.session, t.name, func(l *layout) error {
			v.layout = l
			if err := v.resume(); err != nil {
				return err
			}
			return work(v, ctx)
		})
		if err := v.passOver(err); err != nil {
			return err
		}
		if err := r.flush(ctx); err != nil {
			return err
		}
	}
	return nil
}

// passOver lets the task's other tables go on if this one is gone or locked. It returns any other error.
func (v *visit) passOver(err error) error {
	v.locked = errors.Is(err, db.ErrLocked)
	switch {
	case v.partial:
		return err
	case errors.Is(err, db.ErrNoTable) && v.cfg.query == "":
		v.notice("it was dropped or renamed; its offset is kept")
	case v.locked && len(v.tables) > 1:
		v.notice("another session has locked it, so its rows wait until that ends")
	default:
		return err
	}
	v.mark = nil
	return nil
}

// survey checks the table, and sets its mark.
func (v *visit) survey(ctx context.Context) error {
	var found findings.Findings
	v.cfg.reviewRisks(v.session.Server(), v.layout, &found)
	v.report(found)
	if err := v.checkIdentity(ctx); err != nil {
		return err
	}
	if err := v.audit(ctx); err != nil {
		return err
	}
	if err := v.setMark(ctx); err != nil {
		return err
	}
	v.queue(nil)
	return nil
}

// queue makes records and the table's position the pending batch, unless neither has anything new.
func (v *visit) queue(records []connect.Record) {
	offset := v.position.offset()
	if len(records) > 0 || !maps.Equal(offset, v.stored) {
		v.stored = offset
		v.pending = &connect.Batch{Records: records, Offsets: []connect.SourceOffset{{Partition: v.partition, Offset: offset}}}
	}
}

// notice shows something about the table that the task goes on after.
func (v *visit) notice(format string, args ...any) {
	v.noticeOnce(title(v.name)+format, title(v.name)+": "+fmt.Sprintf(format, args...))
}
