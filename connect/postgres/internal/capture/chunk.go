package capture

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/event"
	"github.com/moldau/moldau/connect/postgres/internal/incremental"
)

const (
	// beginChunk waits only briefly for a lock, because the stream stands still meanwhile.
	beginChunk = beginSnapshot + "; SET LOCAL lock_timeout = '100ms'"

	undefinedTable, lockTimeout = "42P01", "55P03"
)

var (
	errAltered = errors.New("the table has just been altered")
	errLocked  = errors.New("another session has locked the table")
	errNoKey   = errors.New("the table cannot be read in chunks; give it a primary key whose type's operators are on the search path, " +
		"or " + cdc.ResetAdvice)
)

// readChunk reads in a transaction of its own. The lock precedes the transaction's view, so the view
// has the table's definition and rows as they are, whatever has truncated or rewritten it before.
func (s *stream) readChunk(ctx context.Context, table catalog.Table, a *attempt) (*heldChunk, error) {
	defer rollback(ctx, s.db)
	if _, err := s.db.Exec(ctx, beginChunk+"; LOCK TABLE "+table.SQL()+" IN ACCESS SHARE MODE"); catalog.Code(err) == lockTimeout {
		return nil, errLocked
	} else if err != nil {
		return nil, err
	}
	moment, err := s.db.Moment(ctx)
	if err != nil {
		return nil, err
	}
	name := nameOf(table)
	estimate, err := s.checkLayout(ctx, table, a)
	if err != nil {
		return nil, err
	}
	h := &heldChunk{
		name:   name,
		job:    s.ledger.Get(name).Job,
		window: a.window,
		events: a.layout.events,
		step:   incremental.Step{Until: moment.Inserted},
		origin: event.Origin{Time: time.Now(), Transaction: int64(moment.View.Next), Snapshot: cdc.Incremental},
	}
	limit := min(a.pace.Limit(), s.ChunkSize)
	if len(h.job.Keys) > 0 {
		err = h.lookUp(ctx, s.db, a.layout, h.job.Keys[:min(limit, len(h.job.Keys))])
	} else {
		err = h.scan(ctx, s.db, a.layout, limit)
	}
	if err != nil {
		return nil, err
	}
	a.pace.Measure(limit, len(h.findings), h.size)
	a.window.Hold(moment.View, moment.Readable)
	s.ledger.Note(name, ledger.Note{Estimate: estimate})
	return h, nil
}

// rollback ends a transaction that has only read. If that fails, so does the next query.
func rollback(ctx context.Context, db catalog.DB) { _, _ = db.Exec(ctx, "ROLLBACK") }

// checkLayout makes sure that the table is the one that its job is for, and describes it if need be.
func (s *stream) checkLayout(ctx context.Context, table catalog.Table, a *attempt) (estimate int64, _ error) {
	shapes, err := s.shapes(ctx, s.db, []catalog.Table{table})
	if err != nil {
		return 0, err
	}
	now := shapes[nameOf(table)]
	if now.Shape.OID == 0 || !reflect.DeepEqual(now.Shape, s.ledger.Get(nameOf(table)).Shape) {
		return 0, errAltered
	}
	table.Published = now.Published // the list of tables can be older than the lock
	if a.layout == nil || a.layout.sortKey == nil || a.layout.table.RowFilter != table.RowFilter || !reflect.DeepEqual(a.shape, now.Shape) {
		if a.layout, err = s.describeTable(ctx, s.db, table); err != nil {
			return 0, err
		}
		a.shape = now.Shape
	}
	return now.Estimate, nil
}

// scan reads the rows after the job's last. A table without a key can only be found empty.
func (h *heldChunk) scan(ctx context.Context, db catalog.DB, l *layout, limit int) (err error) {
	condition := "true"
	if len(h.job.Partitions) > 0 {
		if condition, err = db.PartitionCondition(ctx, h.job.Partitions[0]); err != nil {
			return err
		}
	}
	var after [][]byte
	if slices.Equal(h.job.Columns, l.sortKey) {
		after = parameters(h.job.After)
	}
	if l.sortKey == nil {
		limit = 1
	}
	rows := db.PgConn().ExecParams(ctx, fmt.Sprint(l.query(condition, after != nil), " LIMIT ", limit), after, nil, nil, nil)
	defer rows.Close()
	row := make(cdc.Row, len(l.columns))
	for h.size < ledger.ChunkBytes && rows.NextRow() {
		if l.sortKey == nil {
			return errNoKey
		}
		h.size += fillRow(row, rows.Values())
		if err := h.add(row, false); err != nil {
			return err
		}
	}
	if len(h.findings) == limit || h.size >= ledger.ChunkBytes {
		h.step.Columns, h.step.After = l.sortKey, l.sortValues(row)
	}
	_, err = rows.Close()
	return err
}

func (h *heldChunk) add(row cdc.Row, missing bool) error {
	image, err := h.events.Image(row)
	h.findings = append(h.findings, cdc.Finding{Image: image, Missing: missing})
	if !missing {
		h.step.Rows++
	}
	return err
}

// lookUp reads the rows with the given keys. A key is missing also if its row spells it otherwise,
// because a topic or a copy may tell the two apart.
func (h *heldChunk) lookUp(ctx context.Context, db catalog.DB, l *layout, keys [][]string) error {
	places := l.events.KeyColumns()
	query, args, err := l.lookupQuery(keys)
	if err != nil {
		return err
	}
	rows := db.PgConn().ExecParams(ctx, query, args, nil, nil, nil)
	defer rows.Close()
	row, asked := make(cdc.Row, len(l.columns)), make(cdc.Row, len(l.columns))
	for i := range asked {
		asked[i].State = cdc.Absent
	}
	for number := ""; rows.NextRow(); {
		values := rows.Values()
		first := string(values[0]) != number
		if first && h.size >= ledger.ChunkBytes {
			break
		}
		if first {
			number = string(values[0])
			h.step.Keys++
		}
		h.size += fillRow(row, values[1+len(places):])
		for n, i := range places {
			asked[i] = cdc.Cell{Text: string(values[1+n])}
		}
		if err := h.addLookedUp(asked, row, first); err != nil {
			return err
		}
	}
	_, err = rows.Close()
	return err
}

// addLookedUp adds a row that was found for a key. All of its cells are null if none was.
func (h *heldChunk) addLookedUp(asked, row cdc.Row, first bool) error {
	places := h.events.KeyColumns()
	if first && slices.ContainsFunc(places, func(i int) bool { return asked[i] != row[i] }) {
		if err := h.add(asked, true); err != nil {
			return err
		}
	}
	if row[places[0]].State == cdc.Null {
		return nil
	}
	return h.add(row, false)
}

// lookupQuery selects each key's number, the key as the server spells it, and its row or nulls.
func (l *layout) lookupQuery(keys [][]string) (query string, args [][]byte, _ error) {
	places := l.events.KeyColumns()
	if len(places) == 0 {
		return "", nil, errNoKey
	}
	for _, key := range keys {
		if len(key) != len(places) {
			return "", nil, fmt.Errorf("the key %q has %d values, and the table's key has %d columns", key, len(key), len(places))
		}
	}
	var asked, own []string
	for n, i := range places {
		asked = append(asked, fmt.Sprintf("(asked.key->>%d)%s", n, l.columns[i].Cast))
		own = append(own, "found."+catalog.Quote(l.columns[i].Name))
	}
	query = fmt.Sprintf(`SELECT asked.number, %[1]s, found.* FROM json_array_elements($1::json) WITH ORDINALITY asked(key, number)
		LEFT JOIN (%[2]s) found ON (%[3]s) = (%[1]s) ORDER BY 1`, strings.Join(asked, ", "), l.selection(), strings.Join(own, ", "))
	list, err := json.Marshal(keys)
	return query, [][]byte{list}, err
}
