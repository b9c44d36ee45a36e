package sqlsink

import (
	"context"
	"fmt"
	"strconv"
)

// postgresColumns lists a table's columns with their base types: it looks through domains and arrays.
// The two vector types have the category of arrays, but not their syntax.
const postgresColumns = `WITH RECURSIVE c (position, name, declared, generated, identity, type, modifier, many) AS (
	SELECT attnum, attname, format_type(atttypid, atttypmod), attgenerated <> '', attidentity = 'a', atttypid, atttypmod, false
	FROM pg_attribute WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped
	UNION ALL
	SELECT position, name, declared, generated, identity, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END,
		greatest(modifier, typtypmod), many OR typtype <> 'd'
	FROM c JOIN pg_type t ON t.oid = type WHERE typtype = 'd' OR typinput = 'array_in'::regproc)
SELECT name, declared, generated, typname, modifier, many, identity, typdelim
FROM c JOIN pg_type t ON t.oid = type WHERE typtype <> 'd' AND typinput <> 'array_in'::regproc ORDER BY position`

// postgresUniqueKeys lists the columns of the unique indexes that cover all rows, whether a collation
// of the index takes different texts for equal, and whether ON CONFLICT cannot use it.
const postgresUniqueKeys = `SELECT indexrelid, attname,
	attcollation <> 0 AND EXISTS (SELECT FROM pg_collation c WHERE c.oid = ANY (indcollation) AND NOT collisdeterministic),
	NOT indimmediate OR indisexclusion
FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = ANY (indkey[0:indnkeyatts - 1])
WHERE indrelid = $1 AND indisunique AND indisvalid AND indpred IS NULL AND indexprs IS NULL`

// postgresEffects lists what a replica's writes to a table and its partitions do not set off.
const postgresEffects = `WITH t AS (SELECT $1::oid AS oid UNION SELECT relid FROM pg_partition_tree($1::oid))
SELECT format('trigger %I', tgname), true FROM pg_trigger JOIN t ON t.oid = tgrelid WHERE NOT tgisinternal AND tgenabled = 'O'
UNION SELECT format('rule %I', rulename), true FROM pg_rewrite JOIN t ON t.oid = ev_class WHERE ev_enabled = 'O'
UNION SELECT format('foreign key %I', conname), false FROM pg_constraint JOIN t ON t.oid = confrelid
	WHERE confdeltype NOT IN ('a', 'r') OR confupdtype NOT IN ('a', 'r')
ORDER BY 1`

const postgresTable = `SELECT oid, relkind IN ('r', 'p'), relrowsecurity OR relhasrules, row_security_active(oid), relkind = 'r' AND relhassubclass,
	relhastriggers OR relhasrules OR relkind = 'p'
FROM pg_class WHERE oid = to_regclass($1)`

func (p *postgres) describe(ctx context.Context, name tableName) (*table, error) {
	t := newTable(postgresDialect, name)
	found, err := p.query(ctx, postgresTable, cell(t.quoted))
	if err != nil || len(found) == 0 {
		return nil, err
	}
	if found[0][1] != "t" {
		return nil, fmt.Errorf("%s is not a table; the connector does not write to views or foreign tables", t.quoted)
	}
	oid := cell(found[0][0])
	t.needsInsert = found[0][2] == "t"
	t.restricted = found[0][3] == "t"
	t.inheritedFrom = found[0][4] == "t"
	if err := p.describeColumns(ctx, t, oid); err != nil {
		return nil, err
	}
	if err := p.describeKeys(ctx, t, oid); err != nil {
		return nil, err
	}
	if found[0][5] == "t" {
		return t, p.describeEffects(ctx, t, oid)
	}
	return t, nil
}

func (p *postgres) describeColumns(ctx context.Context, t *table, oid cell) error {
	columns, err := p.query(ctx, postgresColumns, oid)
	if err != nil {
		return err
	}
	for _, row := range columns {
		modifier, _ := strconv.Atoi(row[4])
		c := postgresColumn(row[3], modifier)
		if row[5] == "t" {
			c.dialect, c.delimiter = postgresDialect, row[7][0]
			c = &column{kind: kindArray, element: c}
		}
		c.name, c.declared = row[0], row[1]
		c.generated, c.identity = row[2] == "t", row[6] == "t"
		t.add(c)
	}
	return nil
}

func (p *postgres) describeKeys(ctx context.Context, t *table, oid cell) error {
	keys, err := p.query(ctx, postgresUniqueKeys, oid)
	if err != nil {
		return err
	}
	t.setUniqueKeys(keys)
	for _, row := range keys {
		if row[3] == "t" {
			t.deferrableKeys = append(t.deferrableKeys, t.uniqueKeys[row[0]])
		}
	}
	return nil
}

func (p *postgres) describeEffects(ctx context.Context, t *table, oid cell) error {
	effects, err := p.query(ctx, postgresEffects, oid)
	for _, row := range effects {
		if row[1] == "t" {
			t.triggers = append(t.triggers, row[0])
		} else {
			t.cascades = append(t.cascades, row[0])
		}
	}
	return err
}

func (p *postgres) declaredTypes(ctx context.Context, t *table) ([][]string, error) {
	return p.query(ctx, "SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0", cell(t.quoted))
}

var postgresKinds = map[string]kind{
	"bool": kindBool, "int2": kindInteger, "int4": kindInteger, "int8": kindInteger, "float4": kindFloat32, "float8": kindFloat64,
	"numeric": kindDecimal, "money": kindDecimal, "bytea": kindBytes, "date": kindDate, "time": kindTime, "timetz": kindZonedTime,
	"timestamp": kindTimestamp, "timestamptz": kindInstant, "interval": kindInterval, "json": kindJSON, "jsonb": kindJSON,
	"bit": kindBits, "varbit": kindBits, "point": kindPoint, "hstore": kindHstore,
}

// postgresColumn interprets a type and its modifier, which is -1 if it has none. Types that are not
// known are given text, which the server checks.
func postgresColumn(typeName string, modifier int) *column {
	c := &column{kind: postgresKinds[typeName], scale: anyScale}
	switch typeName {
	case "int2", "int4", "int8":
		c.scale = 0
	case "money":
		c.scale = 2
	case "numeric":
		if modifier >= 0 {
			c.precision = (modifier - 4) >> 16
			c.scale = ((modifier-4)&0x7ff ^ 0x400) - 0x400 // 11 bits with a sign
		}
	case "varchar", "bpchar":
		c.maxCharacters, c.trimmed = max(modifier-4, 0), typeName == "bpchar"
	case "citext":
		c.inexact = true
	case "bit", "varbit":
		c.maxCharacters, c.padded = max(modifier, 0), typeName == "bit"
	case "name":
		c.maxBytes = 63
	case "char":
		c.maxBytes = 1
	case "time", "timetz", "timestamp", "timestamptz", "interval":
		c.scale = min(modifier&0xffff, 6)
		if typeName == "interval" && modifier >= 0 {
			c.lastField = lastIntervalField(modifier >> 16)
		}
	}
	return c
}

// lastIntervalField takes the mask of an interval's fields. It returns "" if there are seconds.
func lastIntervalField(mask int) string {
	for _, field := range []struct {
		bit  int
		name string
	}{{12, ""}, {11, "minute"}, {10, "hour"}, {3, "day"}, {1, "month"}} {
		if mask&(1<<field.bit) != 0 {
			return field.name
		}
	}
	return "year"
}

func (p *postgres) missingGrant(ctx context.Context, t *table, privilege string) (string, error) {
	statement, args := `SELECT has_table_privilege($1, $2), format('GRANT %s ON %s TO %I', $2::text, $1::text, current_user)`,
		[]cell{cell(t.quoted), cell(privilege)}
	switch privilege {
	case "ALTER":
		statement, args = `SELECT pg_has_role(relowner, 'USAGE'), format('ALTER TABLE %s OWNER TO %I', $1::text, current_user)
			FROM pg_class WHERE oid = to_regclass($1)`, args[:1]
	case "CREATE":
		statement, args = `SELECT has_schema_privilege(n.oid, 'CREATE') AND has_schema_privilege(n.oid, 'USAGE'),
			format(CASE WHEN n.oid IS NULL THEN 'CREATE SCHEMA %I AUTHORIZATION %I' ELSE 'GRANT USAGE, CREATE ON SCHEMA %I TO %I' END, name, current_user)
			FROM coalesce(nullif($1, ''), current_schema(), split_part(current_setting('search_path'), ',', 1)) name
			LEFT JOIN pg_namespace n ON nspname = name`, []cell{cell(t.name.schema)}
	}
	rows, err := p.query(ctx, statement, args...)
	if err != nil || len(rows) == 0 || rows[0][0] == "t" {
		return "", err
	}
	return rows[0][1], nil
}
