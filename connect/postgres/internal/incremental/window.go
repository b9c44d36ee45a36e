package incremental

import (
	"slices"

	"github.com/jackc/pglogrepl"
)

// A View says which transactions a query sees: the value of pg_current_snapshot(), cut to the 32
// bits that replication sends.
type View struct {
	// Next is one more than the highest transaction that has ended, and Running has the lower ones
	// that have not.
	Next    uint32
	Running []uint32
}

// Sees reports whether a recent transaction has ended in the view.
func (v View) Sees(xid uint32) bool {
	return int32(xid-v.Next) < 0 && !slices.Contains(v.Running, xid)
}

// A Window places the chunks of one table among its changes, without writing to the database.
//
// A row of a chunk must never follow a newer change of that row. So a chunk is read only in a view
// that sees every change that has been delivered, and it is delivered before the first change that
// its view does not see. Positions in the log cannot decide that: a commit is sent once it is in the
// log, and becomes visible later, much later if it waits for a synchronous standby.
//
// Otherwise the chunk is held until the stream has come to where the log ended when it was read. So
// older changes precede it, and a stream that is behind has priority. Those few that still follow,
// because they became visible before they were sent, lead to the same row again.
type Window struct {
	writers   []uint32 // may have been delivered before the window was opened
	delivered []uint32 // since then, and not known to be visible

	holding bool
	view    View
	end     pglogrepl.LSN
}

// Open returns a window. writers are the transactions that hold a write lock on the table. They
// include any that is delivered and not visible, because a transaction keeps its locks until it is.
func Open(writers []uint32) *Window { return &Window{writers: writers} }

// Admits reports whether a chunk may be read in v, or in a later view, before the next Change.
func (w *Window) Admits(v View) bool {
	w.writers = slices.DeleteFunc(w.writers, v.Sees)
	w.delivered = slices.DeleteFunc(w.delivered, v.Sees)
	return len(w.writers) == 0 && len(w.delivered) == 0
}

// Awaited returns a transaction that made Admits false, and whether it is known to have committed.
func (w *Window) Awaited() (xid uint32, committed bool) {
	if len(w.writers) > 0 {
		return w.writers[0], false
	}
	return w.delivered[0], true
}

// Hold notes a chunk that was read in an admitted view, while the log ended at end.
func (w *Window) Hold(v View, end pglogrepl.LSN) { w.holding, w.view, w.end = true, v, end }

// Change notes a change of the table, and reports whether the chunk must be delivered before it.
func (w *Window) Change(xid uint32) (release bool) {
	if n := len(w.delivered); n == 0 || w.delivered[n-1] != xid {
		w.delivered = append(w.delivered, xid)
	}
	return w.release(!w.view.Sees(xid))
}

// Reach reports whether the chunk is to be delivered, now that the stream has come to lsn.
func (w *Window) Reach(lsn pglogrepl.LSN) (release bool) { return w.release(lsn >= w.end) }

func (w *Window) release(due bool) bool {
	due = due && w.holding
	w.holding = w.holding && !due
	return due
}
