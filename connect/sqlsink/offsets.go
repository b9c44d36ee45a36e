package sqlsink

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect"
)

// offsetsVersion is that of docs/develop/format/sql-sink-offsets.md.
const offsetsVersion = "1"

// offsetsColumns returns the definition of the offsets table. MySQL's text types could ignore case.
func offsetsColumns(d *dialect) string {
	text := "varchar"
	if d == mysqlDialect {
		text = "varbinary"
	}
	return fmt.Sprintf("connector %[1]s(1000) NOT NULL, topic %[1]s(249) NOT NULL, topic_partition integer NOT NULL, "+
		"next_offset bigint NOT NULL, owner %[1]s(64) NOT NULL, format_version integer NOT NULL, %[2]s, "+
		"PRIMARY KEY (connector, topic, topic_partition)", text, stateColumn(d))
}

func stateColumn(d *dialect) string {
	if d == mysqlDialect {
		return "state longblob"
	}
	return "state text"
}

// states are by partition.
type states = map[connect.TopicPartition]*state

// offsets are a task's rows of the offsets table.
//
// A task claims a partition by writing its own random token to the row. Every transaction
// moves the offset on the condition that the token and the old offset are unchanged, which locks the
// row. So a claim waits for a transaction in progress and sees its result, and later transactions
// of the earlier owner fail.
type offsets struct {
	dialect                 *dialect
	table, connector, owner string
	// stateless says that the table lacks the column "state", and that the user may not add it.
	stateless bool
	// stored is what the table was last known to have.
	stored states
}

// errAhead says that the table has more than the task knew, as after a commit whose response was lost.
var errAhead = errors.New("some of the records were already written")

func newOffsets(c *config, connector string) *offsets {
	return &offsets{
		dialect:   c.dialect,
		table:     c.dialect.quoteTable(c.offsetsTable),
		connector: connector,
		owner:     rand.Text(),
		stored:    states{},
	}
}

// prepare creates the table, or adds the column that release 0.2.0 did not have.
func (o *offsets) prepare(ctx context.Context, c *catalog) error {
	t, err := c.db.describe(ctx, c.offsetsTable)
	if t == nil && err == nil {
		t, err = c.createTable(ctx, c.offsetsTable, offsetsColumns(o.dialect))
	}
	if err != nil {
		return err
	}
	hasState := func(t *table) bool { return t.column("state") != nil }
	if !hasState(t) {
		_, err = c.alter(ctx, t.name, o.migration(), hasState)
	}
	if connect.IsRetriable(err) {
		return err
	}
	if o.stateless = err != nil; o.stateless {
		c.logger.Warn(o.statelessWarning(), "err", err)
	}
	return nil
}

func (o *offsets) migration() string {
	return "ALTER TABLE " + o.table + " ADD COLUMN " + stateColumn(o.dialect)
}

func (o *offsets) statelessWarning() string {
	return "the offsets table lacks a column, without which the sink does not notice a recreated topic or a dropped table; as its owner, run: " + o.migration()
}

// sql returns a statement on the table. Its text has TABLE for that, and ? for parameters.
func (o *offsets) sql(db database, text string) string {
	parts := strings.Split(text, "?")
	for i := range len(parts) - 1 {
		parts[i] += db.parameter(i+1, nil)
	}
	return strings.Replace(strings.Join(parts, ""), "TABLE", o.table, 1)
}

const ofPartition = " WHERE connector = ? AND topic = ? AND topic_partition = ?"

func (o *offsets) key(tp connect.TopicPartition) []cell {
	return []cell{cell(o.connector), cell(tp.Topic), number(int64(tp.Partition))}
}

func number(n int64) cell { return strconv.AppendInt(nil, n, 10) }

// An offsetsRow is a row of the table.
type offsetsRow struct {
	connect.TopicPartition
	next  int64
	owner string
	state *state // as it was written, so its Offset may differ from next
}

// find returns the rows that a WHERE clause selects.
func (o *offsets) find(ctx context.Context, db database, where string, args ...cell) ([]offsetsRow, error) {
	stateValue := "state"
	if o.stateless {
		stateValue = "''"
	}
	found, err := db.query(ctx, o.sql(db, "SELECT topic, topic_partition, next_offset, owner, format_version, "+stateValue+" FROM TABLE"+where), args...)
	if err != nil {
		return nil, err
	}
	rows := make([]offsetsRow, len(found))
	for i, values := range found {
		if rows[i], err = parseOffsetsRow(values); err != nil {
			return nil, fmt.Errorf("the row of topic %q, partition %s: %w", values[0], values[1], err)
		}
	}
	return rows, nil
}

func parseOffsetsRow(values []string) (row offsetsRow, err error) {
	if values[4] != offsetsVersion {
		return row, fmt.Errorf("it has format version %s, and this worker knows only %s; upgrade the worker", values[4], offsetsVersion)
	}
	partition, err := strconv.ParseInt(values[1], 10, 32)
	if err != nil {
		return row, err
	}
	row.TopicPartition = connect.TopicPartition{Topic: values[0], Partition: int32(partition)}
	row.owner = values[3]
	if row.next, err = strconv.ParseInt(values[2], 10, 64); err != nil {
		return row, err
	}
	row.state, err = parseState(values[5], row.next)
	return row, err
}

// all returns the rows of all of the connector's partitions.
func (o *offsets) all(ctx context.Context, db database) ([]offsetsRow, error) {
	return o.find(ctx, db, " WHERE connector = ? AND topic_partition >= 0", cell(o.connector))
}

// own writes the task's token to a row, which it creates if it is missing.
func (o *offsets) own(ctx context.Context, db database, tp connect.TopicPartition) error {
	conflict := " ON CONFLICT (connector, topic, topic_partition) DO UPDATE SET owner = EXCLUDED.owner"
	if o.dialect == mysqlDialect {
		conflict = " ON DUPLICATE KEY UPDATE owner = VALUES(owner)"
	}
	_, err := db.exec(ctx, o.sql(db, "INSERT INTO TABLE (connector, topic, topic_partition, next_offset, owner, format_version) "+
		"VALUES (?, ?, ?, -1, ?, "+offsetsVersion+")"+conflict), append(o.key(tp), cell(o.owner))...)
	return err
}

// claim takes over a row and stores what edit makes of it. It runs in a transaction.
func (o *offsets) claim(ctx context.Context, db database, tp connect.TopicPartition, edit func(offsetsRow) (*state, error)) (*state, error) {
	if err := o.own(ctx, db, tp); err != nil {
		return nil, err
	}
	row, err := o.read(ctx, db, tp)
	if err != nil {
		return nil, err
	}
	edited, err := edit(row)
	if err != nil {
		return nil, fmt.Errorf("topic %q, partition %d: %w", tp.Topic, tp.Partition, err)
	}
	_, err = o.store(ctx, db, tp, row.next, edited)
	return edited, err
}

// read returns the row of a partition that the task must own.
func (o *offsets) read(ctx context.Context, db database, tp connect.TopicPartition) (offsetsRow, error) {
	rows, err := o.find(ctx, db, ofPartition+" FOR UPDATE", o.key(tp)...)
	switch {
	case err != nil:
		return offsetsRow{}, err
	case len(rows) == 0 || rows[0].owner != o.owner:
		return offsetsRow{}, fmt.Errorf("another task has taken over topic %q, partition %d, or its row was deleted; this task must restart", tp.Topic, tp.Partition)
	}
	return rows[0], nil
}

// store writes a state, if the task owns the row and its offset is still from.
func (o *offsets) store(ctx context.Context, db database, tp connect.TopicPartition, from int64, s *state) (stored bool, _ error) {
	set, values := "next_offset = ?", []cell{number(s.Offset)}
	if !o.stateless {
		set += ", state = ?"
		values = append(values, s.text())
	}
	matched, err := db.exec(ctx, o.sql(db, "UPDATE TABLE SET "+set+ofPartition+" AND owner = ? AND next_offset = ?"),
		slices.Concat(values, o.key(tp), []cell{cell(o.owner), number(from)})...)
	if isRejection(err) {
		err = errors.New(err.Error()) // no record is at fault
	}
	return matched == 1, err
}

// advance stores new states in the open transaction. With errAhead, it has updated o.stored.
func (o *offsets) advance(ctx context.Context, db database, next states) error {
	if err := o.update(ctx, db, next); err != nil {
		return fmt.Errorf("storing offsets in table %s: %w", o.table, err)
	}
	return nil
}

func (o *offsets) update(ctx context.Context, db database, next states) (ahead error) {
	for _, tp := range slices.SortedFunc(maps.Keys(next), comparePartitions) {
		known := o.stored[tp].Offset
		stored, err := o.store(ctx, db, tp, known, next[tp])
		if err != nil {
			return err
		}
		if stored {
			continue
		}
		row, err := o.read(ctx, db, tp)
		if err != nil {
			return err
		}
		if row.next <= known {
			return fmt.Errorf("the offset of topic %q, partition %d went back from %d to %d; this task must restart to resume there",
				tp.Topic, tp.Partition, known, row.next)
		}
		if o.stored[tp], err = row.state.adopt(row.next, ""); err != nil {
			return err
		}
		ahead = errAhead
	}
	return ahead
}

// comparePartitions gives the order in which rows are locked.
func comparePartitions(a, b connect.TopicPartition) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}
