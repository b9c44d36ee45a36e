package config

import (
	"testing"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/base/units"
)

// Clients convert values such as 1GB without the tables, so settings.UnitOf must agree with them.
func TestUnitsAreKnownByName(t *testing.T) {
	for _, table := range []map[string]*Setting{topicByName, groupByName, brokerByName} {
		for name, row := range table {
			if got := settings.UnitOf(name); units.OfName(name) == units.None && got != units.Unit(row.Unit) {
				t.Errorf("%s has the unit %q, but settings.UnitOf returns %q", name, row.Unit, got)
			}
		}
	}
}
