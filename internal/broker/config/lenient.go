package config

import (
	"fmt"
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/base/settings"
)

// lenient marks all rows of a table as Lenient.
func lenient(rows []Setting) []Setting {
	rows = slices.Clone(rows)
	for i := range rows {
		rows[i].Lenient = true
	}
	return rows
}

// isLenient reports whether a name, with or without a listener's prefix, is that of a Lenient row.
func isLenient(name string) bool {
	if rest, ok := listenerOverride(name); ok {
		name = rest
	}
	row := brokerByName[name]
	return row != nil && row.Lenient
}

// floors are the lowest values of Lenient settings. A lower value counts as the floor.
var floors = map[string]int64{
	"controller.quota.window.num":                      1,
	"controller.quota.window.size.seconds":             1,
	"quota.window.num":                                 1,
	"quota.window.size.seconds":                        1,
	"share.coordinator.state.topic.min.isr":            1,
	"share.coordinator.state.topic.num.partitions":     1,
	"share.coordinator.state.topic.replication.factor": 1,
	"share.coordinator.state.topic.segment.bytes":      segmentBytesMin,
	"transaction.state.log.min.isr":                    1,
	"transaction.state.log.num.partitions":             1,
	"transaction.state.log.replication.factor":         1,
	"transaction.state.log.segment.bytes":              segmentBytesMin,
	"transactional.id.expiration.ms":                   1,
}

// floored returns the value of a setting in floors.
func (v *values) floored(name string) int64 { return max(v.number(name), floors[name]) }

func (b *Broker) warnOfFloors() {
	for _, name := range slices.Sorted(maps.Keys(floors)) {
		if n := b.values.number(name); n < floors[name] {
			b.warn(b.problem(name, "%d is too low, so %d is used; set it to %[2]d or more", n, floors[name]))
		}
	}
}

func (b *Broker) warn(problem error) {
	if text := problem.Error(); !slices.Contains(b.Warnings, text) { // listeners share settings
		b.Warnings = append(b.Warnings, text)
	}
}

// ignoredWarning reports an invalid entry of a Lenient setting.
func ignoredWarning(e settings.Entry, problem error) string {
	if row := brokerByName[e.Name]; row != nil && !row.NoValue {
		return fmt.Sprintf("%s: %v; the default, %s, is used instead", e.Where, problem, row.Default)
	}
	return fmt.Sprintf("%s: %v; the setting is ignored", e.Where, problem)
}
