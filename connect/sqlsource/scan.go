package sqlsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/sqlsource/internal/db"
)

const (
	// batchBytes ends a batch. Each cell counts as its text and cellBytes.
	batchBytes = 1 << 20
	cellBytes  = 16
)

// errNotTaken ends a scan while the worker is stuck. DDL would wait for the scan's lock, and the
// application for that DDL.
var errNotTaken = errors.New("the worker takes no records")

// A scan cuts the rows of one query into batches. The server sends them no faster than the worker
// takes those, so a table of any size needs the memory of a batch or two.
type scan struct {
	*visit
	topic   string
	records []connect.Record
	bytes   int
	last    db.Row
	// unstored counts the rows after the position, and total those of the scan.
	unstored, total int64
}

// read sends the rows from the position to the mark or, in bulk mode, to the end.
func (v *visit) read(ctx context.Context) error {
	start := v.position.At
	conditions := []string{v.after(start)}
	if !v.cfg.bulk() {
		if err := v.checkIdentity(ctx); err != nil || v.mark == nil {
			return err
		}
		conditions = append(conditions, v.before(v.mark))
	}
	v.renewConverter()
	s := &scan{visit: v, topic: v.cfg.topicPrefix + v.name.Name}
	query := cmp.Or(v.cfg.verbatim(v.layout), v.sorted("ASC", conditions...))
	if err := v.session.Scan(ctx, query, func(row db.Row) error { return s.add(ctx, row) }); err != nil {
		return err
	}
	switch {
	case v.cfg.bulk():
		v.due = time.Now().Add(v.cfg.pollInterval) // also if a later table of the round fails
		v.position.Finished = time.Now().UnixMilli()
		s.advance(nil)
		return nil
	case s.total == 0:
		return nil
	}
	end := v.placeOf(s.last)[:v.polled]
	if len(start) <= v.polled { // a span must stay valid if the key changes
		v.remember(span{from: start, to: end, rows: s.total})
	}
	s.advance(end)
	return nil
}

func (v *visit) renewConverter() {
	if v.converter != nil && v.converter.Fits(v.Columns) {
		return
	}
	v.converter = v.cfg.fieldOptions(v.name).New(title(v.name), v.name.Name, v.Columns)
	v.converter.Lost = func(column string, loss error) {
		v.task.Logger.Error(fmt.Sprintf("%s, column %q: %v", title(v.name), column, loss))
	}
}

func (s *scan) add(ctx context.Context, row db.Row) error {
	if err := s.cutBefore(ctx, row); err != nil {
		return err
	}
	s.records = append(s.records, connect.Record{Topic: s.topic, Value: s.converter.Value(row)})
	for _, cell := range row {
		s.bytes += len(cell.Text) + cellBytes
	}
	s.last = append(s.last[:0], row...)
	s.unstored++
	s.total++
	return nil
}

// cutBefore sends a batch that is full. No offset lies between two rows with one place, so a batch
// that ends there is partial, and the next ends as soon as it can.
func (s *scan) cutBefore(ctx context.Context, next db.Row) error {
	full := len(s.records) >= s.cfg.batchRows || s.bytes >= batchBytes
	if !full && !s.partial {
		return nil
	}
	switch at := s.placeOf(s.last); {
	case len(at) == 0: // a bulk poll that cannot resume
		s.advance(nil)
		return s.flush(ctx)
	case !slices.Equal(at, s.placeOf(next)):
		s.advance(at)
		ctx, cancel := context.WithTimeoutCause(ctx, s.timeout, errNotTaken)
		defer cancel()
		return s.flush(ctx)
	case full:
		return s.send(ctx, result{batch: connect.Batch{Records: s.take(), Partial: true}})
	}
	return nil
}

func (s *scan) advance(to place) {
	s.moveTo(to)
	if s.position.Rows != uncounted {
		s.position.Rows += s.unstored
	}
	s.unstored = 0
	if s.cfg.byNumber && !s.cfg.byTime {
		s.takeSample(s.last)
	}
	s.queue(s.take())
}

func (s *scan) take() []connect.Record {
	records := s.records
	s.records = make([]connect.Record, 0, len(records))
	s.bytes = 0
	return records
}
