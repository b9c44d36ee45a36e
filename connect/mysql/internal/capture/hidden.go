package capture

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/secrecy"
	"github.com/moldau/moldau/connect/mysql/internal/tracked"
)

func (l *layout) names() secrecy.Table {
	return secrecy.Table{Name: l.name, Columns: columnNames(l.columns)}
}

// checkExposure fails if events of a layout may disclose what the config hides. unknown has captured tables that the ledger lacks.
func (k *tracker) checkExposure(l *layout, unknown []cdc.Name) error {
	return cmp.Or(k.checkMaskedKey(l), k.checkReplacedColumns(l), k.checkNew(l, unknown))
}

func (c *Config) checkMaskedKey(l *layout) error {
	for _, column := range l.events.KeyNames() {
		name := l.name.String() + "." + column
		if mask := c.Events.Mask(name); mask != nil && !mask.Truncate && !c.Secrecy.Unmasked(name) {
			return fmt.Errorf("column %s is masked, but the key of its events would have it as it is; "+
				"name other columns in message.key.columns, or add it to %s to accept that", name, secrecy.UnmaskedSetting)
		}
	}
	return nil
}

// checkReplacedColumns takes any new column for a renamed one unless a statement tells, as after an online migration.
func (k *tracker) checkReplacedColumns(l *layout) (errs error) {
	t, now := k.tables.Get(l.name), k.shapeOf(l)
	if t.Altered {
		return nil
	}
	for _, from := range t.Shape.Missing(now) {
		for _, to := range now.Missing(t.Shape) {
			errs = errors.Join(errs, k.checkHidden(l.name, from, l.name, to))
		}
	}
	return errs
}

// checkHidden fails if a column that the config excludes or masks has a new name, or its table has,
// under which its values would reach a topic.
func (c *Config) checkHidden(table cdc.Name, column string, newTable cdc.Name, newColumn string) error {
	if !c.Includes(newTable) {
		return nil
	}
	return c.Secrecy.CheckRename(table.String()+"."+column, "may now be", newTable.String()+"."+newColumn)
}

func (k *tracker) checkNew(l *layout, unknown []cdc.Name) error {
	if !k.Secrecy.Any {
		return nil
	}
	now, was := l.names(), k.storedNames(l.name)
	if was.Accepted && (was.Columns == nil || slices.Equal(was.Columns, now.Columns)) {
		return nil
	}
	var others []secrecy.Table
	for _, name := range slices.Concat(k.tables.Names(), unknown) {
		others = append(others, k.storedNames(name))
	}
	return k.Secrecy.CheckNew(now, others)
}

func (k *tracker) storedNames(name cdc.Name) secrecy.Table {
	t := k.tables.Get(name)
	names := secrecy.Table{Name: name, Accepted: t.Accepted}
	if !t.Altered {
		for _, c := range t.Shape.Columns {
			names.Columns = append(names.Columns, c.Name)
		}
	}
	return names
}

// withHidden returns a table whose Hidden also has the columns that the config hides now.
func (c *Config) withHidden(name cdc.Name, t tracked.Table) tracked.Table {
	for _, column := range t.Shape.Columns {
		if qualified := name.String() + "." + column.Name; c.Secrecy.Secret(qualified) && !slices.Contains(t.Hidden, qualified) {
			t.Hidden = append(slices.Clip(t.Hidden), qualified)
		}
	}
	return t
}

// checkExposures checks the tables that the snapshot is about to read. At the first start none is new.
func (s *snapshot) checkExposures(names []cdc.Name) (errs error) {
	first := !s.from.Begun && len(s.tracker.tables.Names()) == 0
	for _, l := range s.tables {
		if first && s.Secrecy.Any {
			s.tracker.tables.Stage(l.name, tracked.Table{Accepted: true})
		}
		errs = errors.Join(errs, s.checkExposure(l, names))
	}
	return errs
}
