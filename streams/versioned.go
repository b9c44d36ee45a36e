package streams

import (
	"errors"
	"fmt"
	"time"

	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/state"
)

// Versioned makes a table keep the earlier rows of its keys, for history behind the highest event
// time of its updates. The row of a key is then the one with the highest time, not the last offset.
//
//   - [JoinTable] joins a record with the row that was valid at the record's time.
//   - [TableQuery.GetAt] reads the row as of a time.
//   - [Table.Stream] has every update, also those that are out of order.
//   - Joins of tables and [GroupBy] ignore an update that is older than the row of its key.
//
// An update or a lookup that is older than the history is late: it is counted and logged, and
// changes or finds nothing. A key's latest row never expires. An update from the future fails.
//
// [Table.Filter] and [MapTable] of a versioned table are versioned. The option does not apply to
// windows, global tables or the stores of processors, nor together with [TTL].
func Versioned(history time.Duration) StoreOption {
	return func(c *storeConfig) { c.history, c.versioned = history, true }
}

// checkTable is check for the store of a table, which may be versioned.
func (c storeConfig) checkTable(b *Builder, node string) {
	switch {
	case !c.versioned:
		c.check(b, node, true)
	case c.hasTTL:
		b.graph().Fail(node, "a versioned table cannot have a TTL")
	case c.history < 0:
		b.graph().Fail(node, "its history is %v; it must not be negative", c.history)
	}
}

// ErrExpired says that a versioned table no longer has the rows of the time that was asked for.
var ErrExpired = errors.New("the time is before the table's history")

// GetAt returns the value that key had at an event time, and whether it had one. The table must be
// [Versioned]. If the time is older than its history and than the key's row, the error is ErrExpired.
func (q *TableQuery[K, V]) GetAt(key K, at time.Time) (value V, found bool, err error) {
	if !q.versioned {
		return value, false, fmt.Errorf("store %q keeps no history; give its table the option Versioned", q.query.store.Name)
	}
	var stored []byte
	var expired error
	err = q.query.read(key, func(r state.Reader, key []byte) {
		var known bool
		if stored, known = operator.RowAt(r, append([]byte{state.SpaceData}, key...), at.UnixMilli()); !known {
			expired = fmt.Errorf("%w, which starts at %v", ErrExpired, timeOf(operator.HistoryStart(r)))
		}
	})
	if err = errors.Join(err, expired); err != nil {
		return value, false, err
	}
	row, err := operator.DecodeRow(q.value, stored)
	return row.Value, row.OK, err
}
