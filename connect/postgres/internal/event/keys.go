package event

import (
	"fmt"

	"github.com/moldau/moldau/connect/postgres/internal/catalog"
)

// FixForDeferrable is the advice for a table whose primary key is deferrable.
const FixForDeferrable = "make the primary key NOT DEFERRABLE, or name columns that are unique at all times in message.key.columns, or exclude the table"

// Deferrable reports whether the key is a primary key that is unique only between transactions.
func (t *Table) Deferrable() bool {
	return !t.CustomKey() && t.KeyColumns() != nil && t.columns[t.KeyColumns()[0]].Deferrable
}

// MissingFromKey returns the columns of the primary key that the rows lack, if the key is made of
// the others. Rows that lack all of them have no key, which merges nothing.
func (t *Table) MissingFromKey(d *catalog.Definition) (missing []string) {
	if t.CustomKey() || t.KeyColumns() == nil {
		return nil
	}
	for _, name := range d.PrimaryKey().Columns {
		if catalog.Indexes(t.columns, []string{name}) == nil {
			missing = append(missing, name)
		}
	}
	return missing
}

// CutKey returns the error for a column of the primary key that replication does not send.
func CutKey(d *catalog.Definition, column string) error {
	fix := "add it to the table's list of columns in the publication"
	if d.IsGenerated(column) {
		fix = "give the table REPLICA IDENTITY FULL and name other unique columns in message.key.columns, " +
			"or on PostgreSQL 18 set the publication's publish_generated_columns to stored"
	}
	return fmt.Errorf("replication does not send column %q of the primary key of table %s, so different rows would have the same key; %s", column, d, fix)
}
