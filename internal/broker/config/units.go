package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/base/units"
)

// unitOf returns the unit of a topic, group or broker config. One that only Apache Kafka has goes by
// its name.
func unitOf(name string) units.Unit {
	row := cmp.Or(topicByName[name], groupByName[name], brokerByName[name])
	if byName := units.OfName(name); byName != units.None || row == nil {
		return byName
	}
	return units.Unit(row.Unit)
}

// ConvertUnits replaces values such as 7d and 1GB by the plain numbers that the Kafka protocol takes.
func ConvertUnits(values map[string]*string) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if values[name] == nil {
			continue
		}
		plain, err := plainValue(name, *values[name])
		if err != nil {
			return err
		}
		values[name] = &plain
	}
	return nil
}

func plainValue(name, value string) (string, error) {
	if name == shareBackoff {
		return plainBackoffs(value), nil
	}
	plain, err := unitOf(name).Convert(value)
	if err != nil {
		return "", fmt.Errorf("%s=%s: %w", name, value, err)
	}
	return plain, nil
}

// plainBackoffs rewrites steps such as 1d as Go durations, which brokers of every release read.
func plainBackoffs(schedule string) string {
	steps := strings.Split(schedule, ",")
	for i, text := range steps {
		if _, err := time.ParseDuration(strings.TrimSpace(text)); err == nil {
			continue
		}
		if step, err := units.ParseDuration(text); err == nil {
			steps[i] = step.String()
		}
	}
	return strings.Join(steps, ",")
}

// checkWithUnits is checkEntry for a value that may have a unit. It returns the plain value.
func (l *loader) checkWithUnits(e Entry) (plain string, err error) {
	if brokerByName[e.Name] != nil {
		if e.Value, err = plainValue(e.Name, e.Value); err != nil {
			return "", err
		}
	}
	return e.Value, l.checkEntry(e)
}
