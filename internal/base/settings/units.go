package settings

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/base/units"
)

// ShareRetryBackoff names the group setting whose value is a list of durations.
const ShareRetryBackoff = "share.retry.backoff"

// UnitOf returns the unit of a topic, group or broker config. Nearly all names end in their unit.
// A test of the broker's tables checks that the exceptions here are complete.
func UnitOf(name string) units.Unit {
	switch name {
	case "log.cleaner.dedupe.buffer.size", "log.cleaner.io.buffer.size", "metadata.log.max.record.bytes.between.snapshots":
		return units.Bytes
	}
	return units.OfName(name)
}

// ConvertUnits replaces values such as 7d and 1GB by the plain numbers that the Kafka protocol takes.
func ConvertUnits(values map[string]*string) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if values[name] == nil {
			continue
		}
		plain, err := ConvertUnit(name, *values[name])
		if err != nil {
			return err
		}
		values[name] = &plain
	}
	return nil
}

// ConvertUnit is ConvertUnits for one config.
func ConvertUnit(name, value string) (string, error) {
	if name == ShareRetryBackoff {
		return plainBackoffs(value), nil
	}
	plain, err := UnitOf(name).Convert(value)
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
