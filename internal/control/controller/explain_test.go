package controller

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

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
		full := partitionLog{logger: slog.New(slog.NewTextHandler(&log, nil)), lines: partitionLinesMax} // which must not hide a loss
		full.explain(topic, &metadata.PartitionChangeRecord{Leader: 1, ISR: one}, "heartbeat")
		if strings.Contains(log.String(), "records may be lost") != c.warns {
			t.Errorf("%s: %s", name, &log)
		}
	}
}

func TestALargeDecisionIsSummarized(t *testing.T) {
	c := coreWithBrokers(t, 1)
	_, recs := c.CreateTopics(&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{newTopic("t", 1500, 1)}})
	mustAccept(t, c, recs)
	b, _ := c.pending.Broker(1)
	var log strings.Builder
	explain(slog.New(slog.NewTextHandler(&log, nil)), c.pending, c.fence(b), "silence")
	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	last := lines[len(lines)-1]
	if len(lines) != partitionLinesMax+2 || !strings.Contains(last, "level=WARN") || !strings.Contains(last, "without_leader=1500") {
		t.Errorf("%d lines, and the last is %s", len(lines), last)
	}
}
