package incremental

import (
	"math"
	"slices"

	"github.com/jackc/pglogrepl"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
)

// The ledger of PostgreSQL's tables, and its terms.
type (
	Ledger = ledger.Ledger[Table]
	Name   = cdc.Name
	Job    = ledger.Job
	Change = ledger.Change
)

// Load returns the ledger that a connector's offsets describe.
func Load(server string, offsets []connect.SourceOffset) (*Ledger, error) {
	return ledger.Load[Table](server, offsets)
}

// Parse returns the table that an offset describes, and the zero table for nil.
func Parse(offset map[string]any) (Table, error) { return ledger.Parse[Table](offset) }

// Blank reports whether no table has ever been seen.
func Blank(l *Ledger) bool {
	return !slices.ContainsFunc(l.Names(), func(name Name) bool { return l.Get(name).Shape.OID != 0 })
}

// A Table is what is stored of a table that is or was captured. Its methods return changed copies.
type Table struct {
	// Shape is zero until the table has been seen.
	Shape Shape `json:"shape"`
	// Former has the names that columns once had. A copy may still have values under them.
	Former []string `json:"former,omitempty"`
	// Unhidden has the names that have left Shape.Hidden. The log may still have changes under them.
	Unhidden []string `json:"unhidden,omitempty"`
	// Gone says that the table is not captured any more.
	Gone bool `json:"gone,omitempty"`
	ledger.Work
	// Until is where the log ended when the last chunk was read.
	Until pglogrepl.LSN `json:"until,omitempty"`
	// ReadAt is where in the log the first snapshot has read the table, until an earlier change follows it.
	ReadAt pglogrepl.LSN `json:"read_at,omitempty"`
}

// Incomplete reports whether the topic may lack a row that a transaction changes, so that its event
// needs all values. That outlasts the job: a row that the last chunk lacks, because it was deleted,
// can still have earlier updates in the stream.
func (t Table) Incomplete(commit pglogrepl.LSN) bool { return t.Job != nil || commit < t.Until }

// EverHidden returns the names of Shape.Hidden and Unhidden.
func (t Table) EverHidden() []string {
	names := slices.Clone(t.Unhidden)
	for _, h := range t.Shape.Hidden {
		names = append(names, h.Name)
	}
	return names
}

// Leave returns the table once it is not captured any more.
func (t Table) Leave() Table {
	if t.Job != nil {
		t.Until = math.MaxUint64
	}
	t.Gone = true
	t.Shape = Shape{OID: t.Shape.OID, Hidden: t.Shape.Hidden}
	return t.With(t.Cancel())
}

// With implements [ledger.Table].
func (t Table) With(w ledger.Work) Table {
	t.Work = w
	return t
}

// Captured implements [ledger.Table].
func (t Table) Captured() bool { return !t.Gone }

// Keyed implements [ledger.Table].
func (t Table) Keyed() bool { return len(t.Shape.Key) > 0 }

// Scan returns the table after [ledger.Work.Scan].
func (t Table) Scan(reason string, truncate bool) Table { return t.With(t.Work.Scan(reason, truncate)) }

// Read returns the table after [ledger.Work.Read].
func (t Table) Read(reason string, keys [][]string) (Table, error) {
	work, err := t.Work.Read(reason, keys)
	return t.With(work), err
}

// Repair returns the table after [ledger.Work.Repair].
func (t Table) Repair(c Change, truncates bool) Table { return t.With(t.Work.Repair(c, truncates)) }

// A Step is how far one chunk takes a table.
type Step struct {
	ledger.Step
	// Until is where the log ended after the chunk's view was taken, including what was not flushed.
	Until pglogrepl.LSN
}

// Advance returns the table after a chunk is delivered.
func (t Table) Advance(step Step) Table {
	t.Work, t.Until = t.Work.Advance(step.Step), step.Until
	return t
}
