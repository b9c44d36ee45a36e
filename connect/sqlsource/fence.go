package sqlsource

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/connect/sqlsource/internal/db"
	"github.com/moldau/moldau/connect/sqlsource/internal/fields"
	"github.com/moldau/moldau/internal/client/kclient"
)

// clockMargin covers the moment between a server's reading of its clock for a statement and its listing that statement.
const clockMargin = 250 * time.Millisecond

// setMark finds the highest new value. A timestamp must be of a second that is over, because a
// column or a statement may cut the fraction, and because one from the future would hide all rows until then.
func (v *visit) setMark(ctx context.Context) error {
	conditions := []string{v.after(v.position.At)}
	if v.cfg.byTime {
		limit := v.now.Add(-v.cfg.delay).Add(-clockMargin).Truncate(time.Second)
		conditions = append(conditions, v.compare(0, "<", leastTimestamp(v.order[0].kind, limit, v.cfg.fields.Zone)))
	}
	v.mark = nil
	row, err := db.One(ctx, v.session, fmt.Sprintf("SELECT MAX(%s) FROM %s WHERE %s", v.order[0].sql, v.from, v.placed(conditions...)))
	if err == nil && !row[0].Null {
		v.mark = place{row[0].Text}
	}
	return err
}

// leastTimestamp returns the lowest value that a column gets from an instant on. That is less than
// the time of day if the clocks are about to go back.
func leastTimestamp(kind db.Kind, from time.Time, zone *time.Location) string {
	_, change := from.In(zone).ZoneBounds()
	if kind == db.WallClock && change.After(from) && fields.WallClock(change, zone).Before(fields.WallClock(from, zone)) {
		from = change
	}
	return fields.FormatTimestamp(kind, from, zone)
}

// fence returns when no row can appear before a mark any more. Values are given out in order, so a
// transaction that has a lower one than a visible row was open when the marks were set.
func (r *reader) fence(ctx context.Context) error {
	if !r.cfg.byTime {
		kclient.Sleep(ctx, r.cfg.delay)
	}
	if r.session.Server().Blind != "" || r.cfg.waitMax == 0 {
		return nil
	}
	defer r.metrics.held.Set(0)
	start := time.Now()
	err := r.outlast(ctx, start, func() ([]db.Activity, error) { return r.session.Running(ctx, r.cfg.byTime) })
	if err != nil {
		return err
	}
	return r.outlast(ctx, start, func() ([]db.Activity, error) { return r.session.Uncommitted(ctx) })
}

// outlast waits for the end of the activities that list returns at first.
func (r *reader) outlast(ctx context.Context, start time.Time, list func() ([]db.Activity, error)) error {
	open, err := list()
	reported := false
	for pause := 10 * time.Millisecond; err == nil && len(open) > 0; pause = min(2*pause, time.Second) {
		held := time.Since(start)
		r.metrics.held.Set(held.Seconds())
		if r.cfg.waitMax > 0 && held > r.cfg.waitMax {
			r.noticeOnce(waitSetting, fmt.Sprintf("%s has outlasted %s, so rows that it commits may be missed", open[0].Name, waitSetting))
			return nil
		}
		if held > r.cfg.stallTimeout && !reported {
			reported = true
			r.task.Logger.Error(fmt.Sprintf("new rows are held back until %s ends, since it may commit earlier ones; end it, or set %s", open[0].Name, waitSetting))
		}
		if err := r.reportRecovery(ctx); err != nil {
			return err
		}
		kclient.Sleep(ctx, pause)
		var current []db.Activity
		current, err = list()
		open = slices.DeleteFunc(open, func(a db.Activity) bool {
			return !slices.ContainsFunc(current, func(b db.Activity) bool { return b.ID == a.ID && (b.AgeMax == 0 || b.AgeMax >= held) })
		})
	}
	if err != nil {
		return fmt.Errorf("listing open transactions: %w", err)
	}
	return nil
}
