package join

import (
	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
)

// Tables joins two tables by key. Each change computes the key's result from the current rows of
// both sides, so a change that failed is made good by the next.
type Tables[K, L, R, O any] struct {
	Kind Kind
	Join Func[K, L, R, O]
}

// Open subscribes the opening step to both tables.
func (j Tables[K, L, R, O]) Open(t *task.Task, left operator.Rows[K, L], right operator.Rows[K, R], result *operator.KeyValues[K, O]) {
	update := func(key K, l operator.Row[L], r operator.Row[R], ms int64) {
		row := operator.Row[O]{Time: ms, OK: j.Kind.Yields(l.OK, r.OK)}
		if row.OK {
			row.Value = j.Join(key, l, r)
		}
		// A replay may take the two sides in another order, and miss a result that was emitted.
		writeRow(result, key, row, !l.OK && !r.OK && !t.Replaying())
	}
	left.Watch(func(c operator.Change[K, L]) {
		if r := right.Get(c.Key); r.OK || !c.New.OK || j.Kind != Inner {
			update(c.Key, c.New, r, t.Later(c.New.Time, r.Time))
		}
	})
	right.Watch(func(c operator.Change[K, R]) {
		if l := left.Get(c.Key); l.OK || !c.New.OK || j.Kind == Outer {
			update(c.Key, l, c.New, t.Later(c.New.Time, l.Time))
		}
	})
}
