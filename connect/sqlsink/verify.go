package sqlsink

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/verify"
)

// copies reads the sink's tables for a comparison with their sources. It changes nothing.
type copies struct {
	*config
	offsets *offsets
	db      scanner // nil after an error, which may have ended the connection
}

// OpenCopy implements [verify.CopyOpener].
func (s *sink) OpenCopy(ctx context.Context) (verify.Copy, error) {
	c := &copies{config: s.config, offsets: s.offsets}
	if err := c.connect(ctx); err != nil {
		return nil, err
	}
	return c, nil
}

func (c *copies) connect(ctx context.Context) error {
	if c.db != nil {
		return nil
	}
	db, err := c.open(ctx)
	if err != nil {
		return err
	}
	c.db = db.(scanner)
	if err = c.db.prepareScans(ctx); err != nil {
		c.Close()
	}
	return err
}

func (c *copies) Close() {
	if c.db != nil {
		c.db.close()
		c.db = nil
	}
}

func (c *copies) nameOf(topic string, from verify.Origin) (tableName, error) {
	return c.tableAt(destination{topic: topic, source: sourceTable(from)})
}

func (c *copies) TableName(topic string, from verify.Origin) (string, error) {
	name, err := c.nameOf(topic, from)
	return c.dialect.quoteTable(name), err
}

func (c *copies) Table(ctx context.Context, topic string, from verify.Origin) (*verify.CopyTable, error) {
	name, err := c.nameOf(topic, from)
	if err != nil {
		return nil, err
	}
	if err := c.connect(ctx); err != nil {
		return nil, err
	}
	t, err := c.db.describe(ctx, name)
	if t == nil || err != nil {
		return nil, err
	}
	return &verify.CopyTable{
		Reader:      c.reader(t),
		Column:      func(field string) (*verify.Column, bool) { return c.comparedColumn(t, topic, field) },
		KeyText:     func(key connect.Data, field string) (string, error) { return c.keyText(t, key, field) },
		Withheld:    func(ctx context.Context) ([]map[string]string, error) { return c.withheld(ctx, t) },
		ShiftsTimes: c.zone != time.UTC,
	}, nil
}

func (c *copies) comparedColumn(t *table, topic, field string) (_ *verify.Column, excluded bool) {
	excluded = !c.selects(topic, field)
	found := t.column(field)
	if found == nil {
		return nil, excluded
	}
	return &verify.Column{Name: found.name, Type: comparedType(found)}, excluded
}

var comparedKinds = map[kind]verify.Kind{
	kindBool: verify.Bool, kindInteger: verify.Number, kindDecimal: verify.Number, kindYear: verify.Number,
	kindFloat32: verify.Float32, kindFloat64: verify.Float64, kindBytes: verify.Bytes, kindBits: verify.Bits,
	kindDate: verify.Date, kindTime: verify.Time, kindZonedTime: verify.ZonedTime, kindTimestamp: verify.Timestamp,
	kindInstant: verify.Instant, kindInterval: verify.Interval, kindJSON: verify.JSON,
	kindArray: verify.Array, kindPoint: verify.Point, kindHstore: verify.Hstore, kindGeometry: verify.Bytes,
}

func comparedType(c *column) verify.Type {
	t := verify.Type{Name: c.declared, Kind: comparedKinds[c.kind], Padded: c.trimmed}
	if c.kind == kindArray {
		t.Element = new(comparedType(c.element))
	}
	return t
}

func (c *copies) keyText(t *table, key connect.Data, name string) (string, error) {
	f, to := fieldOf(key.Value, name), t.column(name)
	if f.value == nil {
		return "", errors.New("the key lacks the field")
	}
	text, err := encoder{zone: c.zone}.append(nil, to, f.schema, f.value)
	return cellText(to, text), err
}

// withheld returns the keys of a table's waiting rows.
func (c *copies) withheld(ctx context.Context, t *table) (keys []map[string]string, _ error) {
	stored, err := c.db.describe(ctx, c.offsetsTable)
	if err != nil || stored == nil || stored.column("state") == nil {
		return nil, err
	}
	partitions, err := c.offsets.all(ctx, c.db)
	for _, partition := range partitions {
		for _, w := range partition.state.Waiting {
			if w.name() == t.name {
				keys = append(keys, w.keyTexts(t))
			}
		}
	}
	return keys, err
}

func (w *waitingRow) keyTexts(t *table) map[string]string {
	texts := map[string]string{}
	for i, name := range w.Columns[:w.Keys] {
		if c := t.byName[name]; c != nil {
			texts[name] = cellText(c, w.Cells[i])
		}
	}
	return texts
}

// cellText returns the form of package verify, which differs where MySQL takes bytes.
func cellText(c *column, value cell) string {
	switch {
	case c.dialect != mysqlDialect:
	case c.kind == kindBytes:
		return `\x` + hex.EncodeToString(value)
	case c.kind == kindBits && len(value) == 8:
		return fmt.Sprintf("%0*b", c.precision, binary.BigEndian.Uint64(value))
	}
	return string(value)
}

// textCell is the inverse of cellText, for a text that a table has given.
func textCell(c *column, text string) cell {
	value := cell(text)
	switch {
	case c.dialect != mysqlDialect:
	case c.kind == kindBytes:
		value, _ = hex.DecodeString(strings.TrimPrefix(text, `\x`))
	case c.kind == kindBits:
		value, _ = appendBits(nil, c, text)
	}
	return value
}

func (c *copies) reader(t *table) verify.Reader {
	return func(ctx context.Context, q verify.Query, each func(row [][]byte) error) error {
		if err := c.connect(ctx); err != nil {
			return err
		}
		s := statement{db: c.db}
		c.selectRows(&s, t, q)
		err := c.db.scan(ctx, s.text.String(), s.args, each)
		if q.Keys != nil && isRejection(err) {
			return fmt.Errorf("%w: %w", verify.ErrKeyType, err)
		}
		if err != nil {
			c.Close()
		}
		return err
	}
}

func (c *copies) selectRows(s *statement, t *table, q verify.Query) {
	var columns []*column
	var values []string
	for _, name := range q.Columns {
		columns = append(columns, t.byName[name])
		values = append(values, c.db.textOf(t.byName[name]))
	}
	s.text.WriteString("SELECT " + strings.Join(values, ", ") + " FROM " + (&change{table: t, role: roleCopy}).from())
	var lookups []change
	for _, key := range q.Keys {
		cells := make([]cell, len(key))
		for i, text := range key {
			cells[i] = textCell(columns[i], text)
		}
		lookups = append(lookups, change{columns: columns, cells: cells, keys: len(key)})
	}
	if lookups != nil {
		s.where(lookups)
	}
}
