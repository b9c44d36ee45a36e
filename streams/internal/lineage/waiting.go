package lineage

import (
	"fmt"
	"strings"

	"github.com/moldau/moldau/streams/internal/cluster"
	"github.com/moldau/moldau/streams/internal/state"
)

// waitingSpaces returns the namespaces in which a store has what it is yet to emit, as
// docs/develop/format/streams-state.md lists them.
func waitingSpaces(layout string) []byte {
	switch kind, _, _ := strings.Cut(layout, ","); kind {
	case "suppression", "wall-clock timers":
		return []byte{state.SpaceData}
	case "event-time timers":
		return []byte{state.SpaceData, state.SpaceOperator}
	case "waiting records":
		return []byte{state.SpaceOperator}
	case streamJoinLayout:
		return []byte{state.SpaceTimers}
	}
	return nil
}

// checkWaiting refuses the removal of a store that has something left to emit.
func (c *checker) checkWaiting(name string) {
	changelog := changelogOf(c.App, name)
	topic := c.facts.Topics[changelog]
	p := problem{
		id:        findingID("waiting-records", name, topic.ID),
		cause:     fmt.Sprintf("store %q is gone from the topology, and has records, timers or windows that it has not emitted yet", name),
		remedy:    "keep the step under its name until nothing waits in it, for which Suppress and a join with a table can be given a wait of 0",
		accepting: "drop them, so that the output and the stores after the step lack them for good",
	}
	spaces := waitingSpaces(c.facts.Manifest.Layouts[name])
	for number := range topic.Partitions {
		saved := c.facts.Journal.Stores[StorePartition{Store: name, Number: number}]
		switch {
		case len(spaces) > 0:
			p.probe = &Probe{Partition: cluster.Partition{Topic: changelog, Number: number}, Spaces: string(spaces)}
			c.refuse(p)
		case saved.Meaning.EmitOnClose && saved.End > 0:
			// The window of the latest record is open, unless it was closed for idleness.
			p.remedy = "keep the step under its name"
			c.refuse(p)
		}
	}
}
