package ledger

import (
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/moldau/moldau/connect/internal/cdc"
)

// MayKeepRows is the report of rows that are gone without a truncate event.
const MayKeepRows = "a copy may keep rows that a table has lost; empty the copy's table and run moldau connect snapshot. " +
	"With skipped.operations=none and automatic snapshots, a truncate event does that"

// A Repairer starts the snapshots that the config allows, and reports what none will repair.
type Repairer struct {
	// Automatic says that a table is read again when its rows have changed without events.
	Automatic bool
	// Truncates says that truncate events are written.
	Truncates  bool
	Logger     *slog.Logger
	Unrepaired prometheus.Counter
}

// Repair returns a table's work with the snapshot that a change calls for.
func (r *Repairer) Repair(name cdc.Name, w Work, c Change) Work {
	truncates := r.Automatic && r.Truncates
	switch repaired := w.Repair(c, truncates); {
	case repaired.Job == w.Job:
	case r.Automatic || w.Job != nil && w.Job.Scan:
		r.Logger.Warn("a table is read again, because its rows have changed without events; a copy differs until that is done",
			"table", name.String(), "reason", c.Reason())
		w = repaired
	default:
		r.Report(name, c.Reason(), "a table's rows have changed without events, and automatic snapshots are off; "+
			"to bring a copy up to date, run moldau connect snapshot")
	}
	if c.Removed && !truncates {
		r.Report(name, c.Reason(), MayKeepRows)
	}
	return w
}

// Report says that a copy of a table may stay wrong.
func (r *Repairer) Report(name cdc.Name, reason, message string) {
	r.Logger.Error(message, "table", name.String(), "reason", reason)
	r.Unrepaired.Inc()
}

// SkippedTruncation reports a truncation for which no event is written.
func (r *Repairer) SkippedTruncation(name cdc.Name) {
	r.Report(name, "it was truncated", "a copy keeps rows that a table has lost, because skipped.operations leaves out truncations; set it to none")
}

// Left reports a table that is not captured any more.
func (r *Repairer) Left(name cdc.Name, reason string) {
	r.Report(name, reason, "a table is not captured any more, and no event removes its rows from a copy")
}
