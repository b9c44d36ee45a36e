package config

import (
	"path/filepath"
	"slices"

	"github.com/moldau/moldau/internal/kafka/balance"
)

const (
	cordonedDirs = "cordoned.log.dirs"
	drainedDirs  = balance.DrainedDirsConfig
)

// disksLevel is the Since of the balancer's settings for disks.
const disksLevel = 7

// Disks says when a broker moves replicas off its disks. It is dynamic.
type Disks struct {
	Balance        bool  // balancer.enable
	UsedPercentMax int64 // balancer.disk.max.used.percent
}

// Closed reports whether a data directory is to get no new replicas.
func (b *Broker) Closed(dir string) bool { return b.Cordoned(dir) || b.Drained(dir) }

// Drained reports whether a data directory is to be kept empty.
func (b *Broker) Drained(dir string) bool {
	return containsDir(b.values.list(drainedDirs), dir)
}

// Cordoned reports whether a data directory is one of cordoned.log.dirs (KIP-1066).
func (b *Broker) Cordoned(dir string) bool {
	return containsDir(b.values.list(cordonedDirs), dir)
}

// checkCordon leaves a directory for the replicas that the controller goes on giving this broker.
func (b *Broker) checkCordon() error {
	cordoned := b.values.list(cordonedDirs)
	if len(cordoned) == 0 || !b.Roles.Broker {
		return nil
	}
	open := func(dir string) bool { return !b.Cordoned(dir) }
	if slices.Contains(cordoned, "*") || !slices.ContainsFunc(b.LogDirs, open) {
		return b.problem(cordonedDirs, "one of log.dirs must stay open; to take the whole broker out of use, run moldau cluster drain %d", b.NodeID)
	}
	for _, dir := range cordoned {
		if !containsDir(b.LogDirs, dir) {
			return b.problem(cordonedDirs, "%q is not one of log.dirs, which are %q", dir, b.LogDirs)
		}
	}
	return nil
}

// checkNewDrains rejects a change that closes the last directory, or drains a misspelt one. What is
// stored is never rejected: a drained directory may have left log.dirs, and the others stay drained.
func (b *Broker) checkNewDrains(before *Broker) error {
	if before.hasOpenDir() && !b.hasOpenDir() {
		return b.problem(drainedDirs, "one of log.dirs must be neither drained nor cordoned; to take the whole broker out of use, run moldau cluster drain %d", b.NodeID)
	}
	for _, dir := range b.values.list(drainedDirs) {
		if !before.Drained(dir) && !containsDir(b.LogDirs, dir) {
			return b.problem(drainedDirs, "%q is not one of log.dirs, which are %q", dir, b.LogDirs)
		}
	}
	return nil
}

func (b *Broker) hasOpenDir() bool {
	return slices.ContainsFunc(b.LogDirs, func(dir string) bool { return !b.Closed(dir) })
}

// containsDir compares absolute paths, which are what DescribeLogDirs shows.
func containsDir(dirs []string, dir string) bool {
	absolute := func(path string) string {
		if abs, err := filepath.Abs(path); err == nil {
			return abs
		}
		return path
	}
	return slices.ContainsFunc(dirs, func(d string) bool { return absolute(d) == absolute(dir) })
}
