package secrecy

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect/internal/cdc"
)

// UnmaskedSetting lists the columns of which the user has said that they have no secret.
const UnmaskedSetting = "column.unmasked.list"

// Rules are what a config says of columns. Each function takes SCHEMA.TABLE.COLUMN.
type Rules struct {
	// Any is false if Secret is false of every name.
	Any bool
	// Secret reports whether a column is masked or in column.exclude.list. Hides is true of a truncated one too.
	Secret, Hides func(column string) bool
	// Included reports whether events have a column, and Unmasked whether [UnmaskedSetting] has it.
	Included, Unmasked func(column string) bool
}

// A Table has the names of a table and of its columns at some time.
type Table struct {
	Name cdc.Name
	// Columns is nil if they are not known.
	Columns []string
	// Accepted says that the table was there at the connector's first start, or has passed [Rules.CheckNew].
	Accepted bool
}

// Qualify returns the name by which the config knows a column.
func (t Table) Qualify(column string) string { return t.Name.String() + "." + column }

func (t Table) has(column string) bool {
	return slices.ContainsFunc(t.Columns, func(c string) bool { return strings.EqualFold(c, column) })
}

func (t Table) mayHave(column string) bool { return t.Columns == nil || t.has(column) }

func (t Table) resembles(other Table) bool {
	return len(t.Columns) == len(other.Columns) && !slices.ContainsFunc(t.Columns, func(c string) bool { return !other.has(c) })
}

// shared returns, in their order, the columns that another table has too.
func (t Table) shared(other Table) []string {
	return slices.DeleteFunc(slices.Clone(t.Columns), func(c string) bool { return !other.has(c) })
}

// Exposes reports whether events have a column as it is, and the user has not confirmed that.
func (r *Rules) Exposes(column string) bool {
	return r.Included(column) && !r.Hides(column) && !r.Unmasked(column)
}

// CheckRename fails if a hidden column is exposed under its new name. verb says how certain the rename is.
func (r *Rules) CheckRename(was, verb, now string) error {
	if !r.Hides(was) || !r.Exposes(now) {
		return nil
	}
	return fmt.Errorf("column %s, which the config excludes or masks, %s %s, so its values would be disclosed; "+
		"give that setting both names, as %s|%s. To publish the values, add the new name to %s", was, verb, now, pattern(was), pattern(now), UnmaskedSetting)
}

// CheckLogged fails if a change exposes a column that may have been renamed since. Users write the
// catalog's names into the config, and the log lags behind that. current is the table in the catalog, without
// columns if it is gone. hidden has the qualified names that an earlier config has hidden.
func (r *Rules) CheckLogged(logged, current Table, hidden []string) (errs error) {
	successor := slices.IndexFunc(current.Columns, func(c string) bool { return r.Secret(current.Qualify(c)) && !logged.has(c) })
	order, currentOrder := logged.shared(current), current.shared(logged)
	for _, c := range logged.Columns {
		name, gone := logged.Qualify(c), !current.has(c)
		switch wasHidden := slices.Contains(hidden, name); {
		case !r.Exposes(name):
		case !gone && r.Secret(current.Qualify(c)):
			errs = errors.Join(errs, disclosure(name, "is now the hidden column "+current.Qualify(c)))
		case successor >= 0 && (gone || wasHidden):
			errs = errors.Join(errs, disclosure(name, "may now be the hidden column "+current.Qualify(current.Columns[successor])))
		case wasHidden && (gone || slices.Index(order, c) != slices.Index(currentOrder, c)):
			errs = errors.Join(errs, disclosure(name, "was hidden, and has changes from before it was renamed or dropped"))
		}
	}
	return errs
}

// CheckNew fails if a table may be a copy of one of others, because it exposes a column whose name is secret there.
// others can have an earlier form of the table itself.
func (r *Rules) CheckNew(t Table, others []Table) (errs error) {
	for _, c := range t.Columns {
		if !r.Exposes(t.Qualify(c)) {
			continue
		}
		if original := r.originalOf(t, c, others); original != "" {
			errs = errors.Join(errs, disclosure(t.Qualify(c), "is in a new table, and may be a copy of the hidden column "+original))
		}
	}
	return errs
}

// originalOf returns the secret column of which a column may be a copy, or "". A table with the same
// columns as one that is published, such as its next partition, is taken to be of that kind.
func (r *Rules) originalOf(t Table, column string, others []Table) string {
	var namesake, twin string
	var hasSibling bool
	for _, o := range others {
		switch {
		case !o.mayHave(column):
		case o.Accepted && o.Name == t.Name:
			return ""
		case !r.Secret(o.Qualify(column)):
			hasSibling = hasSibling || o.Accepted && o.resembles(t)
		case o.Columns == nil || o.resembles(t):
			twin = o.Qualify(column)
		default:
			namesake = o.Qualify(column)
		}
	}
	if twin != "" || hasSibling {
		return twin
	}
	return namesake
}

func disclosure(column, reason string) error {
	return fmt.Errorf("column %s %s, so its values would be disclosed; add (%s)? to a mask or to column.exclude.list, or exclude the table. "+
		"To publish the values, add the column to %s", column, reason, pattern(column), UnmaskedSetting)
}

var special = regexp.MustCompile(`[\\+*?()|\[\]{}^$,]`)

// pattern returns one that matches a name. It has no backslash, which each format of configs would escape in its own way.
func pattern(name string) string { return special.ReplaceAllString(name, ".") }
