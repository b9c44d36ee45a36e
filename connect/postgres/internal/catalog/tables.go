package catalog

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/moldau/moldau/connect/postgres/internal/types"
)

// firstUserOID is the first OID that is not PostgreSQL's own.
const firstUserOID = 16384

// A Table is a table as a publication publishes it.
type Table struct {
	OID          uint32
	Schema, Name string
	Partitioned  bool
	Published    []string // the columns that are sent, or nil for all that [DB.Columns] returns
	RowFilter    string   // the publication's condition as SQL, or ""
}

func (t Table) String() string { return t.Schema + "." + t.Name }

// SQL returns the table's name as SQL, such that it excludes tables that inherit from it.
func (t Table) SQL() string {
	if t.Partitioned {
		return Quote(t.Schema, t.Name)
	}
	return "ONLY " + Quote(t.Schema, t.Name)
}

// A Column is a column of a table.
type Column struct {
	Name     string
	TypeOID  uint32
	Modifier int32
	NotNull  bool
	Default  string // an SQL expression, or ""
	// Key is the column's place in the primary key, from 1, or 0.
	Key int
	// Deferrable reports that the column is in a primary key that is deferrable.
	Deferrable bool
	// Dimensions is the number that an array is declared with. PostgreSQL does not enforce it.
	Dimensions int
	// Cast turns text into a value that compares as the column does, such as ::text COLLATE "C".
	Cast string
	Type *types.Type `db:"-"`
}

// Tables returns the tables of a publication in the order of their OIDs. It does not read the view
// pg_publication_tables, which from version 16 on waits for every table that someone has locked.
func (db DB) Tables(ctx context.Context, publication string) ([]Table, error) {
	schemas, listed, filter, generated := "NULL::oid", "NULL::int2[]", "NULL", "true"
	if db.version() >= 15 {
		schemas = "SELECT pnnspid FROM pg_publication_namespace WHERE pnpubid = p.oid"
		listed, filter = "prattrs::int2[]", "pg_get_expr(prqual, prrelid)"
	}
	if db.version() >= 18 {
		generated = "pubgencols = 's' OR NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attgenerated = 's')"
	}
	rows, _ := db.Query(ctx, fmt.Sprintf(`WITH RECURSIVE p AS (SELECT * FROM pg_publication WHERE pubname = $1),
		tree(member, below) AS (
			SELECT c.oid, false FROM pg_class c, p WHERE relkind IN ('r', 'p') AND relpersistence = 'p' AND c.oid >= %[5]d
				AND (puballtables OR relnamespace IN (%[1]s) OR c.oid IN (SELECT prrelid FROM pg_publication_rel WHERE prpubid = p.oid))
			UNION SELECT inhrelid, true FROM tree JOIN pg_inherits ON inhparent = member JOIN pg_class c ON c.oid = inhrelid WHERE relispartition),
		members AS (SELECT member, bool_or(below) AS below FROM tree GROUP BY member)
		SELECT c.oid, nspname, relname, relkind = 'p',
			CASE WHEN %[2]s IS NOT NULL OR NOT (%[4]s) THEN ARRAY(SELECT attname::text FROM pg_attribute
				WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND coalesce(attnum = ANY (%[2]s), attgenerated = '')) END,
			CASE WHEN relnamespace IN (%[1]s) THEN '' ELSE coalesce(%[3]s, '') END
		FROM p CROSS JOIN members JOIN pg_class c ON c.oid = member JOIN pg_namespace n ON n.oid = relnamespace
			LEFT JOIN pg_publication_rel ON prpubid = p.oid AND prrelid = c.oid
		WHERE CASE WHEN pubviaroot THEN NOT below ELSE relkind = 'r' AND relpersistence = 'p' END
		ORDER BY 1`, schemas, listed, filter, generated, firstUserOID), publication)
	return pgx.CollectRows(rows, pgx.RowToStructByPos[Table])
}

// Columns returns the columns that replication can send of a table, without their Type. Those that
// it does send are in [Table.Published]. It returns none for a table that has been dropped.
func (db DB) Columns(ctx context.Context, table uint32) ([]Column, error) {
	columns, err := db.columns(ctx, []uint32{table}, true)
	return columns[table], err
}

// ColumnsOf is Columns for many tables. It leaves out the defaults, which are read under a table's lock.
func (db DB) ColumnsOf(ctx context.Context, tables []uint32) (map[uint32][]Column, error) {
	return db.columns(ctx, tables, false)
}

func (db DB) columns(ctx context.Context, tables []uint32, defaults bool) (map[uint32][]Column, error) {
	// From version 18 on, NOT NULL can be unvalidated, and stored generated columns can be published.
	rows, _ := db.Query(ctx, `SELECT attrelid, attname, atttypid, atttypmod,
			attnotnull AND NOT EXISTS (SELECT FROM pg_constraint WHERE conrelid = attrelid AND contype = 'n' AND NOT convalidated AND attnum = ANY (conkey)),
			CASE WHEN $2 AND attgenerated = '' THEN coalesce(pg_get_expr(adbin, adrelid), '') ELSE '' END,
			coalesce(place, 0), NOT coalesce(indimmediate, true), attndims,
			'::' || format_type(atttypid, atttypmod) || coalesce((SELECT format(' COLLATE %I.%I', nspname, collname)
				FROM pg_collation c JOIN pg_namespace n ON n.oid = collnamespace WHERE c.oid = attcollation), '')
		FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
			LEFT JOIN LATERAL (SELECT place, indimmediate FROM pg_index, unnest(indkey) WITH ORDINALITY k(number, place)
				WHERE indrelid = attrelid AND indisprimary AND number = attnum AND place <= indnkeyatts) pk ON true
		WHERE attrelid = ANY ($1) AND attnum > 0 AND NOT attisdropped
			AND (attgenerated = '' OR attgenerated = 's' AND current_setting('server_version_num')::int >= 180000)
		ORDER BY attrelid, attnum`, tables, defaults)
	found, err := pgx.CollectRows(rows, pgx.RowToStructByPos[tableColumn])
	columns := map[uint32][]Column{}
	for _, c := range found {
		columns[c.Table] = append(columns[c.Table], c.Column)
	}
	return columns, err
}

type tableColumn struct {
	Table uint32
	Column
}

// SortKey returns the columns by which a table can be read in order, or nil. That takes a primary key
// whose comparison operators are on the search path. carried reports that the key is not deferrable,
// and that every change has it.
func (db DB) SortKey(ctx context.Context, table uint32) (names []string, carried bool, err error) {
	err = db.QueryRow(ctx, `SELECT array_agg(attname::text ORDER BY place), bool_and(indimmediate AND (relreplident IN ('d', 'f') OR indisreplident)) IS TRUE
		FROM pg_index JOIN pg_class c ON c.oid = indrelid, unnest(indkey) WITH ORDINALITY k(number, place), pg_attribute
		WHERE indrelid = $1 AND indisprimary AND attrelid = indrelid AND attnum = number AND place <= indnkeyatts
			AND (SELECT bool_and(pg_opclass_is_visible(class)) FROM unnest(indclass) class)`, table).Scan(&names, &carried)
	return names, carried, err
}

// Indexes returns the places of the named columns, or nil if one is missing.
func Indexes(columns []Column, names []string) (indexes []int) {
	for _, name := range names {
		i := slices.IndexFunc(columns, func(c Column) bool { return c.Name == name })
		if i < 0 {
			return nil
		}
		indexes = append(indexes, i)
	}
	return indexes
}

// Parameters returns a row of text parameters from $first on, which compares as the columns do.
func Parameters(columns []Column, indexes []int, first int) string {
	var values []string
	for n, i := range indexes {
		values = append(values, fmt.Sprintf("$%d::text%s", first+n, columns[i].Cast))
	}
	return "(" + strings.Join(values, ", ") + ")"
}

// ResolveTypes sets the Type of each column of some tables.
func (db DB) ResolveTypes(ctx context.Context, tables ...[]Column) (err error) {
	known := map[[2]int64]*types.Type{}
	for _, columns := range tables {
		for i, c := range columns {
			key := [2]int64{int64(c.TypeOID), int64(c.Modifier)}
			if known[key] == nil {
				if known[key], err = db.resolve(ctx, c.TypeOID, c.Modifier); err != nil {
					return err
				}
			}
			columns[i].Type = known[key]
		}
	}
	return nil
}

func (db DB) resolve(ctx context.Context, oid uint32, modifier int32) (*types.Type, error) {
	t := &types.Type{Modifier: modifier}
	var base, element uint32
	var baseModifier int32
	// A composite or range type of a user can have the name of one of PostgreSQL's own.
	err := db.QueryRow(ctx, `SELECT CASE WHEN typtype = 'b' OR typnamespace = 'pg_catalog'::regnamespace THEN typname ELSE 'record' END,
			typbasetype, typtypmod, CASE WHEN typcategory = 'A' AND typarray = 0 THEN typelem ELSE 0 END,
			typtype = 'e', (SELECT array_agg(enumlabel::text ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = t.oid)
		FROM pg_type t WHERE oid = $1`, oid).Scan(&t.Name, &base, &baseModifier, &element, &t.Enum, &t.Labels)
	switch {
	case err == pgx.ErrNoRows:
		// The type has been dropped since the change was made. Its values still arrive as text.
		return &types.Type{Name: "text"}, nil
	case err != nil:
		return nil, err
	case base != 0:
		return db.resolve(ctx, base, baseModifier)
	case t.Name == "money":
		err = db.QueryRow(ctx, "SELECT scale(0::money::numeric)").Scan(&t.Modifier)
	case element != 0:
		t.Element, err = db.resolve(ctx, element, modifier)
	}
	return t, err
}
