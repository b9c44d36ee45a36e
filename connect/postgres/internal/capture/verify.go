package capture

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/incremental"
	"github.com/moldau/moldau/connect/postgres/internal/position"
	"github.com/moldau/moldau/connect/postgres/internal/types"
	"github.com/moldau/moldau/internal/connect/verify"
)

// original reads the captured tables for a comparison with their copies. It changes nothing.
type original struct {
	*Config
	db        catalog.DB
	partition map[string]any
	tables    map[string]catalog.Table
}

// OpenSource implements [verify.SourceOpener].
func (s *source) OpenSource(ctx context.Context) (verify.Source, error) {
	db, err := s.Server.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return &original{Config: s.Config, db: db, partition: s.partition, tables: map[string]catalog.Table{}}, nil
}

func (o *original) Close() { catalog.Close(o.db) }

func (o *original) Tables(ctx context.Context) (names []string, _ error) {
	published, err := o.db.Tables(ctx, o.Publication)
	if err != nil {
		return nil, err
	}
	for _, t := range o.Filter(published) {
		o.tables[t.String()] = t
		names = append(names, t.String())
	}
	slices.Sort(names)
	return names, nil
}

func (o *original) Former(offsets []connect.SourceOffset) (former []verify.FormerTable, _ error) {
	ledger, err := incremental.Load(o.Events.Prefix, offsets)
	if err != nil {
		return nil, err
	}
	for _, name := range ledger.Names() {
		if _, captured := o.tables[name.String()]; !captured {
			former = append(former, verify.FormerTable{
				Name:   name.String(),
				Origin: verify.Origin{Database: o.Events.Database, Schema: name.Schema, Table: name.Table},
				Topic:  o.Events.Topic(name.Schema, name.Table),
			})
		}
	}
	return former, nil
}

func (o *original) Table(ctx context.Context, name string) (*verify.SourceTable, error) {
	if err := o.reconnect(ctx); err != nil {
		return nil, err
	}
	table := o.tables[name]
	l, err := o.describeTable(ctx, o.db, table)
	if err != nil {
		return nil, err
	}
	described := &verify.SourceTable{
		Reader: o.reader(table, l.columns),
		Origin: verify.Origin{Database: o.Events.Database, Schema: table.Schema, Table: table.Name},
		Topic:  o.Events.Topic(table.Schema, table.Name),
		Key:    l.events.KeyColumns(),
		Mark:   func(ctx context.Context) (verify.Mark, error) { return o.mark(ctx, table) },
	}
	for i, c := range l.columns {
		described.Columns = append(described.Columns, o.comparedColumn(name, c, l.events.Field(i)))
	}
	unsent, err := o.unsentColumns(ctx, table, l.columns)
	described.Columns = append(described.Columns, unsent...)
	return described, err
}

func (o *original) comparedColumn(table string, c catalog.Column, field string) verify.SourceColumn {
	name := table + "." + c.Name
	t := comparedType(c.Type)
	if strings.HasPrefix(t.Name, "money") && o.Events.AsText(name) { // the copy has the text of the server's locale
		t.Kind = verify.Unreadable
	}
	return verify.SourceColumn{
		Column:   verify.Column{Name: c.Name, Type: t},
		Field:    field,
		Excluded: !o.Events.IncludesColumn(name) || o.Events.Mask(name) != nil,
	}
}

// unsentColumns returns the columns that replication leaves out: generated or unpublished ones.
func (o *original) unsentColumns(ctx context.Context, table catalog.Table, sent []catalog.Column) (unsent []verify.SourceColumn, _ error) {
	rows, _ := o.db.Query(ctx, `SELECT attname FROM pg_attribute WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped ORDER BY attnum`, table.OID)
	names, err := pgx.CollectRows(rows, pgx.RowTo[string])
	for _, name := range names {
		if catalog.Indexes(sent, []string{name}) == nil {
			unsent = append(unsent, verify.SourceColumn{Column: verify.Column{Name: name}, Field: name, Excluded: true})
		}
	}
	return unsent, err
}

var comparedKinds = map[string]verify.Kind{
	"bool": verify.Bool, "int2": verify.Number, "int4": verify.Number, "int8": verify.Number, "oid": verify.Number,
	"numeric": verify.Number, "money": verify.Number, "float4": verify.Float32, "float8": verify.Float64,
	"bytea": verify.Bytes, "bit": verify.Bits, "varbit": verify.Bits, "date": verify.Date, "time": verify.Time,
	"timetz": verify.ZonedTime, "timestamp": verify.Timestamp, "timestamptz": verify.Instant, "interval": verify.Interval,
	"json": verify.JSON, "jsonb": verify.JSON, "hstore": verify.Hstore, "point": verify.Point,
}

func comparedType(t *types.Type) verify.Type {
	if t.Element != nil {
		element := comparedType(t.Element)
		return verify.Type{Name: element.Name + "[]", Kind: verify.Array, Element: &element}
	}
	return verify.Type{Name: t.Name, Kind: comparedKinds[t.Name], Padded: t.Name == "bpchar"}
}

func (o *original) reader(table catalog.Table, columns []catalog.Column) verify.Reader {
	return func(ctx context.Context, q verify.Query, each func(row [][]byte) error) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		statement, args := selectRows(table, columns, q)
		rows := o.db.PgConn().ExecParams(ctx, statement, args, nil, nil, nil)
		var failure error
		for failure == nil && rows.NextRow() {
			if failure = each(rows.Values()); failure != nil {
				cancel() // or Close would read the rest
			}
		}
		_, err := rows.Close()
		if code := catalog.Code(err); q.Keys != nil && (strings.HasPrefix(code, "22") || strings.HasPrefix(code, "23")) {
			return fmt.Errorf("%w: %w", verify.ErrKeyType, err)
		}
		return cmp.Or(failure, err)
	}
}

// reconnect replaces a connection that has ended with an abandoned query of the table before.
func (o *original) reconnect(ctx context.Context) error {
	if !o.db.IsClosed() {
		return nil
	}
	db, err := o.Server.Connect(ctx)
	if err == nil {
		o.db = db
	}
	return err
}

func selectRows(table catalog.Table, columns []catalog.Column, q verify.Query) (statement string, args [][]byte) {
	places := catalog.Indexes(columns, q.Columns)
	var names, values, keys []string
	for _, i := range places {
		name := catalog.Quote(columns[i].Name)
		// The text of money depends on the server's locale.
		cast := map[string]string{"money": "::numeric", "money[]": "::numeric[]"}[comparedType(columns[i].Type).Name]
		names = append(names, name)
		values = append(values, name+cast)
	}
	statement = "SELECT " + strings.Join(values, ", ") + " FROM " + table.SQL() + " WHERE (" + cmp.Or(table.RowFilter, "true") + ")"
	for _, key := range q.Keys {
		keys = append(keys, catalog.Parameters(columns, places[:len(key)], len(args)+1))
		args = append(args, parameters(key)...)
	}
	if keys != nil {
		statement += " AND (" + strings.Join(names[:len(q.Keys[0])], ", ") + ") IN (" + strings.Join(keys, ", ") + ")"
	}
	return statement, args
}

// pageHeaderBytes is the size of the longest header of a page of the log.
const pageHeaderBytes = 40

// mark takes the position of the next insert into the log, because a transaction with
// synchronous_commit=off is visible before it is written.
func (o *original) mark(ctx context.Context, table catalog.Table) (verify.Mark, error) {
	var text string
	var pageBytes uint64
	if err := o.db.QueryRow(ctx, `SELECT pg_current_wal_insert_lsn()::text, current_setting('wal_block_size')::bigint`).Scan(&text, &pageBytes); err != nil {
		return nil, err
	}
	end, err := pglogrepl.ParseLSN(text)
	// After a record that fills its page, the position is past the next header, where no stream gets.
	// A stream that has reached the page has also reached the end of any record that spills into it.
	if inPage := pglogrepl.LSN(uint64(end) % pageBytes); inPage <= pageHeaderBytes {
		end -= inPage
	}
	return func(offsets []connect.SourceOffset) (string, error) {
		stored, err := position.Parse((&connect.SourceTask{Offsets: offsets}).Offset(o.partition))
		if err != nil {
			return "", err
		}
		ledger, err := incremental.Load(o.Events.Prefix, offsets)
		if err != nil {
			return "", err
		}
		return pending(stored, ledger.Get(nameOf(table)), table.OID, end), nil
	}, err
}

// pending returns what a task at a position has yet to write of a table, as of a place in the log.
func pending(stored position.Position, t incremental.Table, oid uint32, end pglogrepl.LSN) string {
	switch {
	case stored.LSN == 0 || stored.InSnapshot():
		return "the source has not finished its snapshot"
	case t.Job != nil:
		return "the source has not finished a snapshot of the table"
	case stored.Tracked && (t.Gone || t.Shape.OID != oid):
		return "the source has not noticed the table yet"
	case stored.LSN < end:
		return fmt.Sprintf("the source is at %s of %s in the database's log", stored.LSN, end)
	}
	return ""
}
