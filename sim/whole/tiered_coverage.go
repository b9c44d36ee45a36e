package whole

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
)

// The events that the world counts itself.
const (
	coveredAcks        = "records acknowledged"
	coveredFetches     = "fetches"
	coveredRemoteReads = "remote reads"
	coveredLookups     = "lookups by time"
	coveredCommits     = "commits"
	coveredElections   = "unclean elections"
	coveredMoves       = "moves"
	coveredWipes       = "wiped disks"
	coveredTrims       = "trims"
	coveredLateWrites  = "late writes"
)

// loggedEvents are counted by a phrase in the brokers' logs.
var loggedEvents = map[string]string{
	"restores":            "restarted the log at the end of the remote log",
	"restarts of leaders": "restarted the leader's log at the end of the remote log",
	"remote cleanings":    "compacted the remote log",
	"expirations":         "retention has deleted tiered records",
	"detachments":         "tiering is turned off",
	"topics removed":      "removed the objects of a deleted topic",
}

// Coverage counts what has happened in tiered worlds, by name. It is safe for concurrent use.
type Coverage map[string]*atomic.Int64

func newCoverage() Coverage {
	c := Coverage{}
	names := []string{
		coveredAcks, coveredFetches, coveredRemoteReads, coveredLookups, coveredCommits,
		coveredElections, coveredMoves, coveredWipes, coveredTrims, coveredLateWrites,
	}
	for _, name := range slices.AppendSeq(names, maps.Keys(loggedEvents)) {
		c[name] = new(atomic.Int64)
	}
	return c
}

func (c Coverage) count(name string) { c[name].Add(1) }

func (c Coverage) watch(line string) {
	for name, phrase := range loggedEvents {
		if strings.Contains(line, phrase) {
			c.count(name)
		}
	}
}

func (c Coverage) String() string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(c)) {
		parts = append(parts, fmt.Sprint(c[name].Load(), " ", name))
	}
	return strings.Join(parts, ", ")
}
