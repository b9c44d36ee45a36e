package controller

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Broker 1 returns from a crash and leads a partition that was moving to brokers 1 and 2.
func TestWarningOfLossDuringAMove(t *testing.T) {
	one, both := []ids.NodeID{1}, []ids.NodeID{1, 2}
	for name, c := range map[string]struct {
		original, lastInSync []ids.NodeID
		warns                bool
	}{
		"it has the only copy":          {one, one, false},
		"the new replica had caught up": {one, []ids.NodeID{2}, true},
		"there was another replica":     {both, one, true},
	} {
		p := metadata.Partition{Replicas: both, Leader: ids.NoNode, LastKnownELR: c.lastInSync}
		p.Move = &metadata.Move{Original: c.original, Target: both, Started: true}
		var log strings.Builder
		topic := &metadata.Topic{Name: "t", Partitions: []*metadata.Partition{&p}}
		explainPartition(slog.New(slog.NewTextHandler(&log, nil)), topic, &metadata.PartitionChangeRecord{Leader: 1, ISR: one}, "heartbeat")
		if strings.Contains(log.String(), "records may be lost") != c.warns {
			t.Errorf("%s: %s", name, &log)
		}
	}
}
