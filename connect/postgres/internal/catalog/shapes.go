package catalog

import (
	"context"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/moldau/moldau/connect/postgres/internal/incremental"
)

// tree is a WITH clause with the tables $1 as roots, and with their partitions. Unlike
// pg_partition_tree, it takes no lock, and so does not wait for an ALTER TABLE.
const tree = `WITH RECURSIVE tree(root, member) AS (SELECT t, t FROM unnest($1::oid[]) t
	UNION ALL SELECT root, inhrelid FROM tree JOIN pg_inherits ON inhparent = member JOIN pg_class c ON c.oid = inhrelid WHERE relispartition) `

// A Shaped is a table's name and shape, with its published columns and its primary key.
type Shaped struct {
	Name  incremental.Name
	Shape incremental.Shape
	// Published has the names of the columns.
	Published []string
	// Estimate is the server's guess at the number of rows, or -1.
	Estimate int64
}

// Shapes describes those of the tables that exist, by their OIDs. It is one query, so that all of a
// shape is of one moment. to_jsonb reads the columns that older servers lack.
func (db DB) Shapes(ctx context.Context, publication string, tables []uint32) (map[uint32]Shaped, error) {
	schemaEntry := "NULL"
	if db.version() >= 15 {
		schemaEntry = "(SELECT s.oid FROM pg_publication_namespace s WHERE pnpubid = p.oid AND pnnspid = c.relnamespace)"
	}
	rows, _ := db.Query(ctx, tree+`, lineage(root, member) AS (SELECT t, t FROM unnest($1::oid[]) t
			UNION ALL SELECT root, inhparent FROM lineage JOIN pg_class c ON c.oid = member JOIN pg_inherits ON inhrelid = member WHERE relispartition
		), links AS (
			SELECT root, jsonb_object_agg(member, i.xmin::text::bigint) AS links FROM (SELECT * FROM tree WHERE member <> root
				UNION ALL SELECT * FROM lineage WHERE NOT EXISTS (SELECT FROM pg_publication p WHERE pubname = $2
					AND (puballtables OR EXISTS (SELECT FROM pg_publication_rel WHERE prpubid = p.oid AND prrelid = root)))) m
			JOIN pg_inherits i ON inhrelid = member JOIN pg_class c ON c.oid = member WHERE relispartition GROUP BY root
		), parents AS (
			SELECT root, min(r.oid::bigint) AS entry FROM lineage JOIN pg_publication_rel r ON prrelid = member
			JOIN pg_publication p ON p.oid = prpubid WHERE pubname = $2 GROUP BY root
		), storage AS (
			SELECT root, jsonb_object_agg(member, relfilenode::bigint) AS files, sum(reltuples) FILTER (WHERE reltuples > 0) AS tuples
			FROM tree JOIN pg_class c ON c.oid = member WHERE relkind = 'r' GROUP BY root
		), filled AS (
			SELECT root, array_agg(DISTINCT attname) AS names FROM tree JOIN pg_attribute ON attrelid = member WHERE atthasmissing GROUP BY root)
		SELECT c.oid, nspname, relname, relnatts, files, coalesce(tuples, -1)::bigint,
			coalesce(r.oid, entry::oid, `+schemaEntry+`, p.oid, 0), links,
			concat(CASE WHEN NOT pubinsert THEN 'c' END, CASE WHEN NOT pubupdate THEN 'u' END, CASE WHEN NOT pubdelete THEN 'd' END,
				CASE WHEN NOT pubtruncate THEN 't' END),
			(SELECT (indkey::int2[])[0:indnkeyatts - 1] FROM pg_index WHERE indrelid = c.oid AND indisprimary),
			(SELECT json_agg(json_build_object('i', attnum, 'n', attname, 't', atttypid::bigint, 'v', a.xmin::text::bigint, 'f', attname = ANY (names),
					'd', (SELECT oid::bigint FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum),
					'l', (SELECT array_agg(hashtext(part) ORDER BY part) FROM (
						SELECT e.oid || enumlabel FROM pg_enum e WHERE enumtypid IN (t.oid, t.typelem, t.typbasetype)
						UNION ALL SELECT f.attnum || ' ' || f.atttypid FROM pg_type u JOIN pg_attribute f ON f.attrelid = u.typrelid
						WHERE u.oid IN (t.oid, t.typelem, t.typbasetype) AND f.attnum > 0 AND NOT f.attisdropped) parts (part))) ORDER BY attnum)
				FROM pg_attribute a JOIN pg_type t ON t.oid = atttypid
				WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND coalesce(attnum::text = ANY (listed),
					attgenerated = '' OR attgenerated = 's' AND to_jsonb(p)->>'pubgencols' = 's'))
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace LEFT JOIN storage ON storage.root = c.oid LEFT JOIN filled ON filled.root = c.oid
			LEFT JOIN links ON links.root = c.oid LEFT JOIN parents ON parents.root = c.oid
			LEFT JOIN pg_publication p ON pubname = $2 LEFT JOIN pg_publication_rel r ON prpubid = p.oid AND prrelid = c.oid,
			regexp_split_to_array(to_jsonb(r)->>'prattrs', '\D+') listed
		WHERE c.oid = ANY ($1)`, tables, publication)
	defer rows.Close()
	shapes := map[uint32]Shaped{}
	for rows.Next() {
		var t Shaped
		s := &t.Shape
		if err := rows.Scan(&s.OID, &t.Name.Schema, &t.Name.Table, &s.Numbers, &s.Files, &t.Estimate, &s.Membership, &s.Links, &s.Omitted, &s.Key, &s.Columns); err != nil {
			return nil, err
		}
		for _, c := range s.Columns {
			t.Published = append(t.Published, c.Name)
		}
		shapes[s.OID] = t
	}
	return shapes, rows.Err()
}

// Writers returns the transactions that have written to a table and may be committing.
func (db DB) Writers(ctx context.Context, table uint32) ([]uint32, error) {
	// The state of another role's session is null without pg_read_all_stats.
	rows, _ := db.Query(ctx, tree+`, locks AS MATERIALIZED (SELECT * FROM pg_locks WHERE granted)
		SELECT DISTINCT own.transactionid::text::bigint FROM locks held JOIN locks own USING (virtualtransaction)
		WHERE held.relation IN (SELECT member FROM tree) AND held.mode IN ('RowExclusiveLock', 'AccessExclusiveLock')
			AND held.database = (SELECT oid FROM pg_database WHERE datname = current_database())
			AND own.locktype = 'transactionid' AND own.mode = 'ExclusiveLock'
			AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE pid = own.pid AND state LIKE 'idle in transaction%')`, []uint32{table})
	return pgx.CollectRows(rows, pgx.RowTo[uint32])
}

// A Moment is what a query sees, and where the log ends just after its view was taken.
type Moment struct {
	View incremental.View
	// Readable is a position to which replication can come now. Inserted can be ahead of it for long.
	Readable, Inserted pglogrepl.LSN
}

// recordBytes is more than nearly any record of the log takes.
const recordBytes = 64 << 10

// Moment returns the view of the current transaction. It assigns no transaction ID.
func (db DB) Moment(ctx context.Context) (m Moment, _ error) {
	var flushed, inserted, page uint64
	err := db.QueryRow(ctx, `SELECT pg_snapshot_xmax(s)::text::bigint & 4294967295, ARRAY(SELECT x::text::bigint & 4294967295 FROM pg_snapshot_xip(s) x),
			(pg_current_wal_flush_lsn() - '0/0')::bigint, (pg_current_wal_insert_lsn() - '0/0')::bigint, current_setting('wal_block_size')::bigint
		FROM pg_current_snapshot() s`).Scan(&m.View.Next, &m.View.Running, &flushed, &inserted, &page)
	if err != nil {
		return m, err
	}
	if flushed%page == 0 {
		flushed -= recordBytes // the server flushes whole pages, which can end within a record
	}
	m.Readable, m.Inserted = pglogrepl.LSN(flushed), pglogrepl.LSN(inserted)
	return m, nil
}

// PartitionCondition returns the SQL condition for the rows of a partition, which is false if there is none.
func (db DB) PartitionCondition(ctx context.Context, partition uint32) (condition string, err error) {
	err = db.QueryRow(ctx, `SELECT coalesce((SELECT coalesce(pg_get_partition_constraintdef(oid), 'true')
		FROM pg_class WHERE oid = $1 AND relispartition), 'false')`, partition).Scan(&condition)
	return condition, err
}

// PublishesAll reports whether a publication is for all tables.
func (db DB) PublishesAll(ctx context.Context, publication string) (all bool, err error) {
	err = db.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_publication WHERE pubname = $1 AND puballtables)", publication).Scan(&all)
	return all, err
}
