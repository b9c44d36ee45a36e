package db

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

func (p *postgres) Tables(ctx context.Context) ([]Table, error) {
	return listTables(ctx, p, `SELECT n.nspname, c.relname, k.name
		FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		JOIN (VALUES ('r', 'TABLE'), ('p', 'PARTITIONED TABLE'), ('v', 'VIEW'), ('m', 'MATERIALIZED VIEW'), ('f', 'FOREIGN TABLE')) k (kind, name)
			ON k.kind = c.relkind::text
		WHERE n.nspname !~ '^pg_' AND n.nspname <> 'information_schema' ORDER BY 1, 2`)
}

var postgresKinds = map[uint32]Kind{
	pgtype.BoolOID: Boolean, pgtype.Int2OID: Int16, pgtype.Int4OID: Int32, pgtype.Int8OID: Int64, pgtype.OIDOID: Int64,
	pgtype.Float4OID: Float32, pgtype.Float8OID: Float64, pgtype.NumericOID: Numeric, pgtype.ByteaOID: Hex,
	pgtype.TextOID: Text, pgtype.VarcharOID: Text, pgtype.BPCharOID: Text, pgtype.QCharOID: Text, pgtype.NameOID: Text,
	pgtype.JSONOID: Text, pgtype.JSONBOID: Text, pgtype.UUIDOID: Text, pgtype.XMLOID: Text,
	pgtype.DateOID: Date, pgtype.TimeOID: Time, pgtype.TimestampOID: WallClock, pgtype.TimestamptzOID: Instant,
}

func postgresColumn(f pgconn.FieldDescription) Column {
	c := Column{Name: f.Name, Kind: postgresKinds[f.DataTypeOID]}
	switch modifier := int(f.TypeModifier); {
	case f.DataTypeOID == pgtype.BitOID && modifier == 1:
		c.Kind = Boolean
	case c.Kind == Numeric && modifier >= 0:
		c.Precision = (modifier - 4) >> 16
		c.Scale = ((modifier-4)&0x7ff ^ 0x400) - 0x400 // 11 bits with a sign
	case c.Kind == Time, c.Kind == WallClock, c.Kind == Instant:
		if c.Scale = modifier; modifier < 0 {
			c.Scale = 6
		}
	}
	return c
}

// postgresOrigins describes the columns of tables from which those of a result come. The rows of a
// subscribed table are numbered and stamped by another server.
const postgresOrigins = `SELECT f.place, t.typtype = 'e', a.attnotnull OR (SELECT typnotnull FROM pg_type WHERE oid = a.atttypid),
		s.seqrelid IS NOT NULL, s.seqcache > 1 OR s.seqcycle OR s.seqincrement < 0,
		pg_get_expr(d.adbin, d.adrelid),
		CASE WHEN has_sequence_privilege(s.seqrelid, 'SELECT, USAGE') AND NOT pg_is_in_recovery() THEN pg_sequence_last_value(s.seqrelid) END,
		EXISTS (SELECT FROM pg_subscription_rel WHERE srrelid = f.relation),
		(SELECT concat(oid, '/', CASE relkind WHEN 'r' THEN relfilenode END) FROM pg_class WHERE oid = f.relation),
		row_security_active(f.relation)
	FROM (VALUES %s) f (place, type, relation, number)
	JOIN pg_type t ON t.oid = f.type
	LEFT JOIN pg_attribute a ON a.attrelid = f.relation AND a.attnum = f.number
	LEFT JOIN pg_attrdef d ON d.adrelid = f.relation AND d.adnum = f.number
	LEFT JOIN LATERAL (SELECT * FROM pg_sequence WHERE seqrelid = ANY (ARRAY(
		SELECT refobjid FROM pg_depend WHERE classid = 'pg_attrdef'::regclass AND objid = d.oid UNION ALL
		SELECT objid FROM pg_depend WHERE refclassid = 'pg_class'::regclass AND refobjid = f.relation AND refobjsubid = f.number AND deptype = 'i'
	)) LIMIT 1) s ON true`

const postgresIndexes = `SELECT i.indexrelid, i.indisprimary, a.attname
	FROM pg_index i CROSS JOIN unnest(i.indkey) WITH ORDINALITY k (number, place)
	LEFT JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = k.number
	WHERE i.indrelid = %d::oid AND i.indisunique AND i.indisvalid AND i.indpred IS NULL AND k.place <= i.indnkeyatts ORDER BY k.place`

func (p *postgres) Describe(ctx context.Context, from string, t Table) (d Description, err error) {
	fields, err := p.query(ctx, "SELECT * FROM "+from+" LIMIT 0", func(Row) error { return nil })
	if err != nil {
		return d, err
	}
	if len(fields) == 0 {
		return d, errors.New("it has no columns")
	}
	var origins []string
	for i, f := range fields {
		d.Columns = append(d.Columns, postgresColumn(f))
		origins = append(origins, fmt.Sprintf("(%d, %d::oid, %d::oid, %d)", i, f.DataTypeOID, f.TableOID, f.TableAttributeNumber))
	}
	rows, err := All(ctx, p, fmt.Sprintf(postgresOrigins, strings.Join(origins, ", ")))
	for _, row := range rows {
		d.Columns[row[0].Int()].addOrigin(row)
		d.Filtered = d.Filtered || row[9].True()
	}
	if err != nil || t == (Table{}) {
		return d, err
	}
	d.Version = rows[0][8].Text
	rows, err = All(ctx, p, fmt.Sprintf(postgresIndexes, fields[0].TableOID))
	d.addIndexes(rows)
	return d, err
}

// addOrigin takes a row of postgresOrigins.
func (c *Column) addOrigin(row Row) {
	if enum := row[1].True(); enum {
		c.Kind = Text
	}
	c.NotNull = row[2].True()
	if subscribed := row[7].True(); subscribed {
		return
	}
	c.Serial = row[3].True()
	c.Unordered = row[4].True()
	c.Stamped = stamps(row[5].Text)
	c.Counter = row[6].Text
}

func (*postgres) Storage(_ context.Context, _ Table, d Description) (string, error) {
	return d.Version, nil
}
