package verify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	// tableRowsMax bounds the rows that are listed for a table, and listedBytesMax the keys of all tables.
	tableRowsMax   = 1000
	listedBytesMax = 8 << 20
)

// Config is what a verification runs with.
type Config struct {
	Source   Source
	Copy     Copy
	Pipeline Pipeline
	// Tables are those to compare, or empty for all.
	Tables []string
	// Patience bounds each wait for the copy to catch up.
	Patience time.Duration
}

type run struct {
	Config
	chunks      *chunks
	passBytes   int64 // bounds the keys that one pass collects
	listedBytes int
	// stalled is why the copy has not caught up. Later tables do not wait for it again.
	stalled error
}

// A target is where the rows of a source's table go.
type target struct {
	Route
	table string
	err   error // if they cannot be traced
}

// Run compares the tables one at a time. Trouble with a table is in its report.
func Run(ctx context.Context, cfg Config) ([]TableReport, error) {
	r := &run{Config: cfg, chunks: new(chunks), passBytes: passBytesMax}
	return r.compareAll(ctx)
}

func (r *run) compareAll(ctx context.Context) ([]TableReport, error) {
	captured, err := r.Source.Tables(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing the source's tables: %w", err)
	}
	if len(captured) == 0 {
		return nil, errors.New("the source captures no table; check its publication and table.include.list")
	}
	for _, name := range r.Tables {
		if !slices.Contains(captured, name) {
			return nil, fmt.Errorf("the source does not capture table %q; name a table as SCHEMA.TABLE, such as %q", name, captured[0])
		}
	}
	targets := r.findTargets(ctx, captured)
	var reports []TableReport
	for _, name := range captured {
		if len(r.Tables) > 0 && !slices.Contains(r.Tables, name) {
			continue
		}
		report := TableReport{Table: name, Copy: targets[name].table, Result: Equal}
		if err := r.compare(ctx, targets[name], &report); err != nil {
			report.skip(err.Error())
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		reports = append(reports, report)
	}
	if len(r.Tables) > 0 {
		return reports, nil
	}
	abandoned, err := r.abandonedCopies(ctx)
	return append(reports, abandoned...), err
}

// abandonedCopies reports the copies of tables that are not captured any more.
func (r *run) abandonedCopies(ctx context.Context) (reports []TableReport, _ error) {
	offsets, err := r.Pipeline.SourceOffsets(ctx)
	if err != nil {
		return nil, err
	}
	former, err := r.Source.Former(offsets)
	if err != nil {
		return nil, err
	}
	for _, t := range former {
		route, err := r.Pipeline.Route(ctx, t.Topic)
		if err != nil {
			continue // its rows have not been traceable to a copy
		}
		report := TableReport{Table: t.Name, Result: Equal}
		report.Copy, _ = r.Copy.TableName(route.AtSink, t.Origin) // Table returns the same error
		switch copied, err := r.Copy.Table(ctx, route.AtSink, t.Origin); {
		case err != nil:
			report.skip(err.Error())
		case copied == nil:
			continue
		default:
			report.skip("the table is not captured any more, so its copy is not kept up to date; " +
				"add it to the publication and the config again, or drop or rename the copy")
		}
		reports = append(reports, report)
	}
	return reports, nil
}

// findTargets traces all tables, also those not asked for, because two may have the same target.
func (r *run) findTargets(ctx context.Context, captured []string) map[string]*target {
	targets := map[string]*target{}
	writers := map[string]string{}
	for _, name := range captured {
		t := new(target)
		targets[name] = t
		if t.err = r.trace(ctx, name, t); t.err != nil {
			continue
		}
		if other, shared := writers[t.table]; shared {
			t.err = fmt.Errorf("tables %s and %s are both written to %s, where their rows cannot be told apart", other, name, t.table)
			targets[other].err = t.err
		}
		writers[t.table] = name
	}
	return targets
}

func (r *run) trace(ctx context.Context, name string, t *target) error {
	source, err := r.Source.Table(ctx, name)
	if err != nil {
		return err
	}
	if t.Route, err = r.Pipeline.Route(ctx, source.Topic); err != nil {
		return err
	}
	t.table, err = r.Copy.TableName(t.AtSink, source.Origin)
	return err
}

func (r *run) compare(ctx context.Context, to *target, report *TableReport) error {
	if to.err != nil {
		return to.err
	}
	source, err := r.Source.Table(ctx, report.Table)
	if err != nil {
		return err
	}
	copied, err := r.findCopy(ctx, source, to)
	if err != nil {
		return err
	}
	if copied == nil {
		return requireEmpty(ctx, source)
	}
	t, err := planTable(source, copied, to.Topic, report)
	if err != nil {
		return err
	}
	return r.compareRows(ctx, t, report)
}

// findCopy returns nil if the sink has not created the table although it has caught up.
func (r *run) findCopy(ctx context.Context, source *SourceTable, to *target) (*CopyTable, error) {
	copied, err := r.Copy.Table(ctx, to.AtSink, source.Origin)
	if copied != nil || err != nil || requireEmpty(ctx, source) == nil {
		return copied, err
	}
	if err := r.catchUp(ctx, source, to.Topic); err != nil {
		return nil, err
	}
	return r.Copy.Table(ctx, to.AtSink, source.Origin)
}

// requireEmpty is the comparison with a table that does not exist: sinks create one for its first row.
func requireEmpty(ctx context.Context, source *SourceTable) error {
	empty := true
	err := source.Reader(ctx, Query{}, func([][]byte) error {
		empty = false
		return nil
	})
	if err == nil && !empty {
		return errors.New("the table has rows, and its copy does not exist; take a snapshot of it")
	}
	return err
}

func (r *run) compareRows(ctx context.Context, t *table, report *TableReport) error {
	if err := r.chunks.sum(ctx, t, report); err != nil {
		return err
	}
	passes := r.chunks.differing(r.passBytes)
	if len(passes) > 1 { // the copy may be far behind, and each pass reads both tables
		if err := r.catchUp(ctx, t.described, t.topic); err != nil {
			return err
		}
		if err := r.chunks.sum(ctx, t, report); err != nil {
			return err
		}
		passes = r.chunks.differing(r.passBytes)
	}
	if len(passes) > 0 && (t.keys == 0 || r.chunks.nullKey.Load()) {
		return r.confirmTable(ctx, t, report)
	}
	for _, pass := range passes {
		candidates, err := r.chunks.candidates(ctx, t, pass, 2*r.passBytes)
		if err != nil {
			return err
		}
		if err := r.confirmRows(ctx, t, candidates, report); err != nil || report.Unlisted {
			return err
		}
	}
	return nil
}

// list adds a row to a report, if there is space for it.
func (r *run) list(report *TableReport, row Row) {
	size := 0
	for _, text := range slices.Concat(row.Key, row.Columns) {
		size += len(text) + 16
	}
	report.add(row)
	if len(report.Rows) > tableRowsMax || r.listedBytes+size > listedBytesMax {
		report.Rows = report.Rows[:len(report.Rows)-1]
		report.Unlisted = true
		return
	}
	r.listedBytes += size
}
