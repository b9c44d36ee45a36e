package operator

import "github.com/moldau/moldau/streams/internal/task"

// ViewRows returns the table that fn computes from parent, row by row. It lacks the rows for which
// fn returns false. quiet is that of ViewChanges.
//
//go:noinline
func ViewRows[K, V, R any](t *task.Task, parent Rows[K, V], fn func(K, V) (R, bool), quiet bool) Rows[K, R] {
	return Rows[K, R]{
		Get: func(key K) Row[R] {
			if row := viewRow(fn, key, parent.Get(key)); row.OK {
				return row
			}
			return Row[R]{}
		},
		Watch:   func(receive func(Change[K, R])) { parent.Watch(ViewChanges(t, fn, quiet, receive)) },
		History: parent.History,
		At: func(key K, ms int64) (Row[R], bool) {
			row, known := parent.At(key, ms)
			return viewRow(fn, key, row), known
		},
	}
}

// ViewChanges returns a function that passes the changes of a table through fn to receive. If quiet
// is set, it drops the changes of keys that the view had no row for, and has none for.
//
//go:noinline
func ViewChanges[K, V, R any](t *task.Task, fn func(K, V) (R, bool), quiet bool, receive func(Change[K, R])) func(Change[K, V]) {
	return func(c Change[K, V]) {
		// A row on which fn fails is absent, also when it comes again as the old one.
		change := Change[K, R]{Key: c.Key, New: Row[R]{Time: c.New.Time}, Required: c.Required, Superseded: c.Superseded}
		t.Try(func() { change.New = viewRow(fn, c.Key, c.New) })
		t.Attempt(func() { change.Old = viewRow(fn, c.Key, c.Old) })
		if !quiet || c.Required || change.New.OK || change.Old.OK {
			receive(change)
		}
	}
}

func viewRow[K, V, R any](fn func(K, V) (R, bool), key K, row Row[V]) Row[R] {
	if row.OK {
		if value, ok := fn(key, row.Value); ok {
			return Row[R]{Value: value, Time: row.Time, OK: true}
		}
	}
	return Row[R]{Time: row.Time}
}
