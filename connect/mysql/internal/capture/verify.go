package capture

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
	"github.com/moldau/moldau/connect/mysql/internal/position"
	"github.com/moldau/moldau/connect/mysql/internal/tracked"
	"github.com/moldau/moldau/internal/connect/verify"
)

// original reads the captured tables for a comparison with their copies. It changes nothing.
type original struct {
	*Config
	db        *session
	partition map[string]any
	tables    map[string]cdc.Name
}

// OpenSource implements [verify.SourceOpener].
func (s *source) OpenSource(ctx context.Context) (verify.Source, error) {
	db, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	return &original{Config: s.Config, db: db, partition: s.partition, tables: map[string]cdc.Name{}}, nil
}

func (o *original) Close() { o.db.Close() }

func (o *original) Tables(ctx context.Context) ([]string, error) {
	tables, err := o.db.Tables(ctx, o.Includes)
	for _, t := range tables {
		o.tables[t.String()] = t.Name
	}
	return slices.Sorted(maps.Keys(o.tables)), err
}

func originOf(name cdc.Name) verify.Origin {
	return verify.Origin{Database: name.Schema, Table: name.Table}
}

func (o *original) Former(offsets []connect.SourceOffset) (former []verify.FormerTable, _ error) {
	stored, err := ledger.Load[tracked.Table](o.Events.Prefix, offsets)
	if err != nil {
		return nil, err
	}
	for _, name := range stored.Names() {
		if _, captured := o.tables[name.String()]; !captured {
			former = append(former, verify.FormerTable{Name: name.String(), Origin: originOf(name), Topic: o.Events.Topic(name.Schema, name.Table)})
		}
	}
	return former, nil
}

func (o *original) Table(ctx context.Context, text string) (*verify.SourceTable, error) {
	if err := o.reconnect(ctx); err != nil {
		return nil, err
	}
	name := o.tables[text]
	l, err := o.db.describe(ctx, name)
	if err != nil {
		return nil, err
	}
	described := &verify.SourceTable{
		Reader: o.reader(l),
		Origin: originOf(name),
		Topic:  o.Events.Topic(name.Schema, name.Table),
		Key:    l.events.KeyColumns(),
		Mark:   func(ctx context.Context) (verify.Mark, error) { return o.mark(ctx, name) },
	}
	for i, c := range l.columns {
		qualified := text + "." + c.Name
		t, _ := c.Compared()
		if (t.Kind == verify.Bits || t.Kind == verify.Bytes) && o.Events.AsText(qualified) { // the copy has other digits
			t.Kind = verify.Unreadable
		}
		described.Columns = append(described.Columns, verify.SourceColumn{
			Column:   verify.Column{Name: c.Name, Type: t},
			Field:    l.events.Field(i),
			Excluded: !o.Events.IncludesColumn(qualified) || o.Events.Mask(qualified) != nil,
		})
	}
	return described, nil
}

// reconnect replaces a connection that has ended with an abandoned query of the table before.
func (o *original) reconnect(ctx context.Context) error {
	if o.db.Exec(ctx, "DO 0") == nil {
		return nil
	}
	db, err := o.connect(ctx)
	if err == nil {
		o.db.Close()
		o.db = db
	}
	return err
}

func (o *original) reader(l *layout) verify.Reader {
	names := columnNames(l.columns)
	return func(ctx context.Context, q verify.Query, each func(row [][]byte) error) (err error) {
		var where string
		if q.Keys != nil {
			if _, where, err = l.selectKeys(ctx, o.db, q.Keys); err != nil {
				return err
			}
		}
		list := make([]string, len(q.Columns))
		for i, name := range q.Columns {
			_, list[i] = l.columns[slices.Index(names, name)].Compared()
		}
		if len(list) == 0 { // the rows are only counted
			list = []string{"NULL"}
		}
		return o.scan(ctx, "SELECT "+strings.Join(list, ", ")+" FROM "+catalog.QuoteTable(l.name)+where, len(list), each)
	}
}

func (o *original) scan(ctx context.Context, query string, columns int, each func(row [][]byte) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	rows, err := o.db.Query(ctx, query)
	if err != nil {
		return err
	}
	defer rows.Close()
	row, targets := make([][]byte, columns), make([]any, columns)
	for i := range row {
		targets[i] = &row[i]
	}
	for err == nil && rows.Next() {
		if err = rows.Scan(targets...); err == nil {
			err = each(row)
		}
	}
	if err != nil {
		cancel() // or Close would read the rest
		return err
	}
	return rows.Err()
}

func (o *original) mark(ctx context.Context, name cdc.Name) (verify.Mark, error) {
	high, err := o.db.HighWatermark(ctx)
	return func(offsets []connect.SourceOffset) (string, error) {
		stored, err := position.Parse((&connect.SourceTask{Offsets: offsets}).Offset(o.partition))
		if err != nil {
			return "", err
		}
		tables, err := ledger.Load[tracked.Table](o.Events.Prefix, offsets)
		if err != nil {
			return "", err
		}
		return pending(stored, tables.Get(name), high), nil
	}, err
}

// pending returns what a task at a position has yet to write of a table, as of some transactions.
func pending(stored position.Position, t tracked.Table, high position.Set) string {
	switch {
	case !stored.Begun || stored.InSnapshot():
		return "the source has not finished its snapshot"
	case !stored.GTIDs.Contains(high):
		return fmt.Sprintf("the source is at %s of %s in the server's log", stored.GTIDs, high)
	case t.Job != nil:
		return "the source has not finished a snapshot of the table"
	case !t.Captured():
		return "the source has not noticed the table yet"
	}
	return ""
}
