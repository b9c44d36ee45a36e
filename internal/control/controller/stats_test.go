package controller

import (
	"testing"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

func TestEntryStatsClassifyChanges(t *testing.T) {
	type nodes = []ids.NodeID
	type change = metadata.PartitionChangeRecord
	const same = metadata.NoLeaderChange
	led := metadata.Partition{Replicas: nodes{1, 2, 3}, ISR: nodes{1, 2}, Leader: 1}
	offline := metadata.Partition{Replicas: nodes{1, 2, 3}, ELR: nodes{2}, Leader: ids.NoNode}
	for name, c := range map[string]struct {
		before metadata.Partition
		change change
		want   EntryStats
	}{
		"shrink":           {led, change{Leader: same, ISR: nodes{1}}, EntryStats{ISRShrinks: 1}},
		"expand":           {led, change{Leader: same, ISR: nodes{1, 2, 3}}, EntryStats{ISRExpands: 1}},
		"new epoch":        {led, change{Leader: 1}, EntryStats{}},
		"failover":         {led, change{Leader: 2, ISR: nodes{2}}, EntryStats{ISRShrinks: 1, Elections: 1}},
		"end of a move":    {led, change{Leader: 3, ISR: nodes{3}, Replicas: nodes{3}}, EntryStats{ISRExpands: 1, Elections: 1}},
		"eligible replica": {offline, change{Leader: 2, ISR: nodes{2}}, EntryStats{ISRExpands: 1, Elections: 1}},
		"unclean":          {offline, change{Leader: 3, ISR: nodes{3}}, EntryStats{ISRExpands: 1, Elections: 1, UncleanElections: 1}},
		"only replica":     {metadata.Partition{Replicas: nodes{1}, Leader: ids.NoNode}, change{Leader: 1, ISR: nodes{1}}, EntryStats{ISRExpands: 1, Elections: 1}},
	} {
		var got EntryStats
		if got.count(&c.before, &c.change); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
