package capture

import (
	"log/slog"
	"reflect"
	"slices"
	"strconv"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
	"github.com/moldau/moldau/connect/mysql/internal/statement"
	"github.com/moldau/moldau/connect/mysql/internal/tracked"
)

// A tracker has what outlasts a connection. It starts a snapshot when rows have come or changed
// without events, and reports what a snapshot will not repair.
type tracker struct {
	*Config
	metrics
	tables *tracked.Ledger
	logger *slog.Logger
}

func (k *tracker) repairs() *ledger.Repairer {
	return &ledger.Repairer{Automatic: k.Automatic, Truncates: !k.Events.Skips(cdc.Truncate), Logger: k.logger, Unrepaired: k.unrepaired}
}

// report says that a copy of a table may stay wrong.
func (k *tracker) report(name cdc.Name, reason, message string) {
	k.repairs().Report(name, reason, message)
}

// repair stages a table with the snapshot that a change calls for.
func (k *tracker) repair(name cdc.Name, t tracked.Table, c ledger.Change) {
	if t = t.With(k.repairs().Repair(name, t.Work, c)); t.Job != k.tables.Get(name).Job || !reflect.DeepEqual(t, k.tables.Get(name)) {
		k.tables.Stage(name, t)
	}
}

// reread replaces all rows of a table. The user has chosen that, so it does not depend on Automatic.
func (k *tracker) reread(name cdc.Name, reason string) {
	chosen := k.repairs()
	chosen.Automatic = true
	t, c := k.tables.Get(name).Arrive(reason)
	k.tables.Stage(name, t.With(chosen.Repair(name, t.Work, c)))
}

func (k *tracker) leave(name cdc.Name, reason string) {
	t := k.tables.Get(name)
	if t.State == tracked.Live {
		k.repairs().Left(name, reason)
	}
	if t.Captured() || t.Job != nil {
		k.tables.Stage(name, t.Leave())
	}
}

// adopt notes a table of which the first snapshot is about to read all rows.
func (k *tracker) adopt(l *layout) {
	t, _ := k.tables.Get(l.name).Create().Sent(k.shapeOf(l))
	t.Accepted = true
	k.tables.Stage(l.name, k.withHidden(l.name, t))
}

// leaveOthers notes the tables that a new snapshot of all has not found.
func (k *tracker) leaveOthers(found []*layout) {
	for _, name := range k.tables.Names() {
		if !slices.ContainsFunc(found, func(l *layout) bool { return l.name == name }) {
			k.leave(name, "the new snapshot has not found it")
		}
	}
}

// notice is called before events with a layout are written.
func (s *stream) notice(l *layout) error {
	if err := s.checkExposure(l, s.listing.unknown); err != nil {
		return err
	}
	t, change := s.tables.Get(l.name).Sent(s.shapeOf(l))
	t.Accepted, t.Hidden = true, nil
	s.repair(l.name, s.withHidden(l.name, t), change)
	return nil
}

func (c *Config) shapeOf(l *layout) tracked.Shape {
	var columns []tracked.Column
	for _, column := range l.columns {
		declared := statement.Type{Name: column.Type, Arguments: column.Members}
		if column.Type == "decimal" || column.Scale > 0 {
			declared.Arguments = []string{strconv.Itoa(column.Length), strconv.Itoa(column.Scale)}
		} else if column.Length > 0 {
			declared.Arguments = []string{strconv.Itoa(column.Length)}
		}
		columns = append(columns, tracked.Column{Name: column.Name, Type: tracked.TypeOf(declared), Primary: column.Key})
	}
	shape := c.shape(l.name, columns)
	shape.KeyForm = l.events.KeyForm()
	return shape
}

// shape applies the config's choice of columns and key.
func (c *Config) shape(name cdc.Name, columns []tracked.Column) tracked.Shape {
	s := tracked.Shape{Columns: slices.Clone(columns)}
	var names []string
	for i, column := range columns {
		names = append(names, column.Name)
		s.Columns[i].Omitted = !c.Events.IncludesColumn(name.String() + "." + column.Name)
		if column.Primary > 0 {
			s.Key = append(s.Key, column.Name)
		}
	}
	slices.SortFunc(s.Key, func(a, b string) int { return s.Column(a).Primary - s.Column(b).Primary })
	// If the setting does not fit the table, the task fails with the table's next event.
	if custom, _ := c.Events.KeyColumns(name.String(), names); custom != nil {
		s.Key = custom
	}
	return s
}
