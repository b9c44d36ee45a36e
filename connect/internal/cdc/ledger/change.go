package ledger

import (
	"fmt"
	"strings"
)

// A Change is what has happened to a table's rows without events.
type Change struct {
	Reasons []string
	// Stale says that any row may be missing from the topic, or differ.
	Stale bool
	// Removed says that the topic may have keys that the table has not.
	Removed bool
	// Added says that the table is seen for the first time.
	Added bool
	// Partitions are new, and may have come with rows.
	Partitions []uint32
}

// Reason returns the reasons as one text, which is empty if nothing has happened.
func (c Change) Reason() string { return strings.Join(c.Reasons, ", ") }

// MarkStale sets Stale, for a reason.
func (c *Change) MarkStale(format string, args ...any) {
	c.Stale = true
	c.Reasons = append(c.Reasons, fmt.Sprintf(format, args...))
}

// MarkRemoved sets Removed, for a reason.
func (c *Change) MarkRemoved(reason string) {
	c.Removed = true
	c.Reasons = append(c.Reasons, reason)
}

// Replaced returns the change after which the topic says nothing of the table's rows.
func Replaced(reason string) Change {
	return Change{Reasons: []string{reason}, Stale: true, Removed: true}
}
