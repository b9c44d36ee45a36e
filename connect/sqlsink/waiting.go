package sqlsink

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
)

// A waitingRow is the latest version of a row of a copy, which a unique or exclusion constraint does
// not allow yet: the event that takes the value from another row is still to come.
//
// The row's earlier version is deleted, so that two rows can swap their values. Once all events have
// arrived, the table and the waiting rows are together the source's rows, and none conflicts.
type waitingRow struct {
	Schema  string   `json:"schema,omitempty"`
	Table   string   `json:"table"`
	Columns []string `json:"columns"` // those of the key come first
	Cells   []cell   `json:"cells"`
	Keys    int      `json:"keys"`
	Since   int64    `json:"since_ms"`
	Cause   string   `json:"cause"`
}

const (
	waitSetting = "constraints.wait.ms"
	// Limits on the waiting rows of a partition, which each of its transactions stores.
	waitingRowsMax  = 10_000
	waitingBytesMax = 32 << 20
	// retriesPerFlush bounds the time that a flush spends on waiting rows.
	retriesPerFlush = 200
	// busyFactor is how much longer than waitSetting a row may wait while records keep arriving.
	busyFactor = 60
)

func (w *waitingRow) valid() bool {
	return len(w.Columns) == len(w.Cells) && w.Keys > 0 && w.Keys <= len(w.Cells)
}

func (w *waitingRow) name() tableName { return tableName{schema: w.Schema, name: w.Table} }

// concerns reports whether a change replaces or deletes the row.
func (w *waitingRow) concerns(c *change) bool {
	return c.op != opNone && w.name() == c.table.name &&
		(c.op == opTruncate || slices.EqualFunc(w.Cells[:w.Keys], c.cells[:c.keys], bytes.Equal))
}

// under returns an upsert with the values of a change, and the row's for its other columns.
func (w *waitingRow) under(c change) change {
	c.columns, c.cells = slices.Clip(c.columns), slices.Clip(c.cells)
	for i, name := range w.Columns {
		if column := c.table.byName[name]; column != nil && !slices.Contains(c.columns, column) {
			c.columns = append(c.columns, column)
			c.cells = append(c.cells, w.Cells[i])
		}
	}
	c.op, c.absent = opUpsert, ""
	return c
}

// release removes the waiting rows that a change concerns, and returns the change to apply instead.
func (s *state) release(c change) change {
	i := slices.IndexFunc(s.Waiting, func(w waitingRow) bool { return w.concerns(&c) })
	if i < 0 {
		return c
	}
	released := s.Waiting[i]
	s.Waiting = slices.DeleteFunc(slices.Clone(s.Waiting), func(w waitingRow) bool { return w.concerns(&c) })
	if c.op == opDelete || c.op == opTruncate {
		return c
	}
	return released.under(c)
}

// mayWait reports whether a change that the database has rejected can be expected to fit later.
func (s *sink) mayWait(c *change, err error) bool {
	return violated(err) == uniqueConstraint && c.role != roleWriter && (c.op == opUpsert || c.op == opPatch) && s.deletes && !s.offsets.stateless
}

// postpone commits a change by making its row wait.
func (s *sink) postpone(ctx context.Context, c change, cause error) error {
	next, resolved := s.after([]change{c})
	return s.commit(ctx, func() (states, error) {
		w, err := s.takeRow(ctx, resolved[0])
		if err != nil {
			return nil, fmt.Errorf("setting aside a row of table %s: %w", c.table.quoted, err)
		}
		w.Since, w.Cause = time.Now().UnixMilli(), strings.ToValidUTF8(fmt.Sprintf("%.400s", cause), "?")
		partition := next[c.record.Origin.TopicPartition]
		partition.Waiting = append(slices.Clip(partition.Waiting), w)
		if len(partition.Waiting) > waitingRowsMax || len(partition.text()) > waitingBytesMax {
			return nil, stuck(&w, fmt.Sprintf("is one of %d that wait, which is the limit", len(partition.Waiting)))
		}
		return next, s.settle(ctx, next)
	})
}

// takeRow deletes the row of a change, and returns what the change would have made of it.
func (s *sink) takeRow(ctx context.Context, c change) (waitingRow, error) {
	w := waitingRow{Schema: c.table.name.schema, Table: c.table.name.name, Keys: c.keys}
	for i, column := range c.columns {
		w.Columns = append(w.Columns, column.name)
		w.Cells = append(w.Cells, bytes.Clone(c.cells[i]))
	}
	others := slices.DeleteFunc(slices.Clone(c.table.columns), func(o *column) bool { return o.generated || slices.Contains(c.columns, o) })
	cells, err := selectCells(ctx, s.db, &c, others)
	if err != nil {
		return w, err
	}
	for i, value := range cells {
		w.Columns = append(w.Columns, others[i].name)
		w.Cells = append(w.Cells, value)
	}
	return w, applyRun(ctx, s.db, []change{c.deletion()})
}

// selectCells returns some columns of a change's row, or nil if there is no such row.
func selectCells(ctx context.Context, db database, c *change, columns []*column) ([]cell, error) {
	if len(columns) == 0 {
		return nil, nil
	}
	s := statement{db: db}
	list := joinColumns(columns, ", ", func(name string) string { return "CASE WHEN num_nulls(" + name + ") = 0 THEN 1 END, " + name })
	if c.table.dialect == mysqlDialect {
		list = joinColumns(columns, ", ", func(name string) string { return name + " IS NOT NULL, " + name })
	}
	s.text.WriteString("SELECT " + list + " FROM " + c.from())
	s.where([]change{*c})
	rows, err := db.query(ctx, s.text.String()+" FOR UPDATE", s.args...)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	cells := make([]cell, len(columns))
	for i := range cells {
		if rows[0][2*i] == "1" {
			cells[i] = append(cell{}, rows[0][2*i+1]...)
		}
	}
	return cells, nil
}

// A waitingPlace is the index of a row among those that wait in a partition.
type waitingPlace struct {
	connect.TopicPartition
	index int
}

// waitingPlaces lists the rows of each partition from the last, so that removing one moves none
// that follows.
func (s *sink) waitingPlaces() (places []waitingPlace) {
	for _, tp := range s.task.Partitions {
		if stored := s.offsets.stored[tp]; stored != nil {
			for i := range slices.Backward(stored.Waiting) {
				places = append(places, waitingPlace{TopicPartition: tp, index: i})
			}
		}
	}
	return places
}

// retryWaiting writes the waiting rows that fit now. If there are many, each call takes the next few.
func (s *sink) retryWaiting(ctx context.Context) error {
	places := s.waitingPlaces()
	if s.retried >= len(places) {
		s.retried = 0
	}
	places = places[s.retried:min(s.retried+retriesPerFlush, len(places))]
	tables := map[tableName]*table{}
	for _, place := range places {
		w := &s.offsets.stored[place.TopicPartition].Waiting[place.index]
		err := s.retry(ctx, place, tables)
		if violated(err) == uniqueConstraint {
			s.retried++
			err = s.checkWait(w)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *sink) retry(ctx context.Context, place waitingPlace, tables map[tableName]*table) (err error) {
	partition := s.offsets.stored[place.TopicPartition].reopen()
	w := partition.Waiting[place.index]
	partition.Waiting = slices.Delete(slices.Clone(partition.Waiting), place.index, place.index+1)
	if tables[w.name()] == nil {
		if tables[w.name()], err = s.db.describe(ctx, w.name()); err != nil {
			return err
		}
	}
	t := tables[w.name()]
	if t == nil || slices.ContainsFunc(w.Columns[:w.Keys], func(name string) bool { return t.byName[name] == nil }) {
		return fmt.Errorf("a row waits for table %s, which is gone or has another key; %s", s.dialect.quoteTable(w.name()), resetAdvice)
	}
	c := w.under(change{table: t, keys: w.Keys})
	if c.role, err = s.roleFor(ctx, t, true); err != nil {
		return err
	}
	if err := s.db.setReplica(ctx, c.role == roleReplica); err != nil {
		return err
	}
	next := states{place.TopicPartition: partition}
	return s.commit(ctx, func() (states, error) {
		if err := apply(ctx, s.db, []change{c}); err != nil {
			return nil, err
		}
		return next, s.settle(ctx, next)
	})
}

// checkWait fails the task if a row has waited too long. After its restart, the task has time to
// write other records before it fails again.
func (s *sink) checkWait(w *waitingRow) error {
	waited := time.Since(time.UnixMilli(w.Since))
	if waited < s.wait {
		return nil
	}
	err := stuck(w, "has waited for "+waited.Round(time.Second).String())
	if time.Since(s.lastPut) >= s.wait || waited/busyFactor >= s.wait && time.Since(s.opened) >= s.wait {
		return err
	}
	if time.Since(s.waitLogged) >= s.wait {
		s.waitLogged = time.Now()
		s.logger.Warn(err.Error())
	}
	return nil
}

func stuck(w *waitingRow, how string) error {
	return fmt.Errorf("the row with the key %.100q conflicts with another row and %s: %s; unless the sink is behind on other partitions, "+
		"the copy has a stricter constraint or collation than the source, or a row of its own; remove that, and the row is written",
		w.Cells[:w.Keys], how, w.Cause)
}
