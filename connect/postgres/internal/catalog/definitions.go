package catalog

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
)

// A Definition is what decides whether a table can be captured rightly, apart from its columns.
type Definition struct {
	OID          uint32
	Schema, Name string
	Partitioned  bool
	// Parent is the table of which this one is a partition, or from which it inherits, or 0.
	Parent    uint32
	Partition bool
	// Logged is false if changes do not reach the log: the table is unlogged, or a foreign partition.
	Logged bool
	// Owned reports whether the user may alter and publish the table.
	Owned bool
	// Identity is the kind of replica identity: d for the primary key, i for an index, f for full, n for none.
	Identity string
	// Stored and Virtual are the generated columns.
	Stored, Virtual []string
	Keys            []Key
}

// A Key is a unique index on plain columns that covers all rows.
type Key struct {
	Name       string
	Columns    []string
	Primary    bool
	Identity   bool // it is named by REPLICA IDENTITY USING INDEX
	Deferrable bool
}

// Table returns the table with all its columns and rows.
func (d *Definition) Table() Table {
	return Table{OID: d.OID, Schema: d.Schema, Name: d.Name, Partitioned: d.Partitioned}
}

func (d *Definition) String() string { return d.Schema + "." + d.Name }

// SQL returns the table's name as SQL.
func (d *Definition) SQL() string { return Quote(d.Schema, d.Name) }

// PrimaryKey returns the primary key, which has no columns if there is none.
func (d *Definition) PrimaryKey() Key {
	return d.key(func(k Key) bool { return k.Primary })
}

func (d *Definition) key(matches func(Key) bool) Key {
	if i := slices.IndexFunc(d.Keys, matches); i >= 0 {
		return d.Keys[i]
	}
	return Key{}
}

// IdentityKey returns the key that is the replica identity. It has no columns if the identity is
// full, or if there is none.
func (d *Definition) IdentityKey() Key {
	return d.key(func(k Key) bool {
		return d.Identity == "d" && k.Primary && !k.Deferrable || d.Identity == "i" && k.Identity
	})
}

// HasIdentity reports whether PostgreSQL allows updates and deletes while the table is published.
func (d *Definition) HasIdentity() bool { return d.Identity == "f" || d.IdentityKey().Columns != nil }

// IsGenerated reports whether a column is generated.
func (d *Definition) IsGenerated(column string) bool {
	return slices.Contains(d.Stored, column) || slices.Contains(d.Virtual, column)
}

// Definitions returns the tables with the given OIDs or, without any, all tables of users. They are
// in the order of their OIDs.
func (db DB) Definitions(ctx context.Context, oids ...uint32) ([]*Definition, error) {
	condition, args := "c.oid >= $1", []any{firstUserOID}
	if oids != nil {
		condition, args = "c.oid = ANY ($1)", []any{oids}
	}
	rows, _ := db.Query(ctx, `SELECT c.oid, nspname, relname, relkind = 'p',
			coalesce((SELECT inhparent FROM pg_inherits WHERE inhrelid = c.oid AND inhseqno = 1), 0), relispartition,
			relpersistence = 'p' AND relkind <> 'f', pg_has_role(relowner, 'USAGE'), relreplident::text,
			(SELECT array_agg(attname::text ORDER BY attnum) FROM pg_attribute WHERE attrelid = c.oid AND attgenerated = 's' AND NOT attisdropped),
			(SELECT array_agg(attname::text ORDER BY attnum) FROM pg_attribute WHERE attrelid = c.oid AND attgenerated = 'v' AND NOT attisdropped),
			(SELECT jsonb_agg(jsonb_build_object('Name', i.relname, 'Primary', indisprimary, 'Identity', indisreplident, 'Deferrable', NOT indimmediate,
					'Columns', (SELECT jsonb_agg(attname ORDER BY place) FROM unnest(indkey) WITH ORDINALITY k(number, place), pg_attribute
						WHERE attrelid = indrelid AND attnum = number AND place <= indnkeyatts)))
				FROM pg_index JOIN pg_class i ON i.oid = indexrelid
				WHERE indrelid = c.oid AND indisunique AND indisvalid AND indpred IS NULL AND indexprs IS NULL)
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE (relkind IN ('r', 'p') OR relkind = 'f' AND relispartition) AND relpersistence <> 't' AND `+condition+` ORDER BY 1`, args...)
	return pgx.CollectRows(rows, pgx.RowToAddrOfStructByPos[Definition])
}

// A Forest relates partitioned tables and their partitions.
type Forest struct {
	All        []*Definition
	byOID      map[uint32]*Definition
	partitions map[uint32][]*Definition
}

// NewForest indexes all tables of a database.
func NewForest(all []*Definition) *Forest {
	f := &Forest{All: all, byOID: map[uint32]*Definition{}, partitions: map[uint32][]*Definition{}}
	for _, d := range all {
		f.byOID[d.OID] = d
		if d.Partition {
			f.partitions[d.Parent] = append(f.partitions[d.Parent], d)
		}
	}
	return f
}

// Get returns a table, or nil.
func (f *Forest) Get(oid uint32) *Definition { return f.byOID[oid] }

// Leaves returns the tables that hold the rows of d, which is d itself unless it is partitioned.
func (f *Forest) Leaves(d *Definition) (leaves []*Definition) {
	if !d.Partitioned {
		return []*Definition{d}
	}
	for _, partition := range f.partitions[d.OID] {
		leaves = append(leaves, f.Leaves(partition)...)
	}
	return leaves
}

// Ancestors returns the partitioned tables above d, the nearest first.
func (f *Forest) Ancestors(d *Definition) (ancestors []*Definition) {
	for d.Partition && f.byOID[d.Parent] != nil {
		d = f.byOID[d.Parent]
		ancestors = append(ancestors, d)
	}
	return ancestors
}

// Named returns the logged tables whose name, as SCHEMA.TABLE, matches a pattern of LIKE.
func (db DB) Named(ctx context.Context, pattern string) ([]Table, error) {
	rows, _ := db.Query(ctx, `SELECT c.oid, nspname, relname, relkind = 'p', NULL::text[], '' FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE relkind IN ('r', 'p') AND relpersistence = 'p' AND nspname || '.' || relname LIKE $1`, pattern)
	return pgx.CollectRows(rows, pgx.RowToStructByPos[Table])
}
