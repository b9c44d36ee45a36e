package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/maintenance"
)

func TestAnOnlyReplicaMovesIntoMaintenanceOnlyToEscapeAFullDisk(t *testing.T) {
	c := coreWithBrokers(t, 2)
	recs, _ := c.SetMaintenance(&maintenance.Command{Nodes: []int32{2}, On: true}, nil)
	mustAccept(t, c, recs)
	_, recs = c.CreateTopics(&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{newTopic("t", 1, 1)}})
	mustAccept(t, c, recs)
	for at := range c.partitions {
		mustAccept(t, c, c.queueMove(at, []ids.NodeID{2}, false).appendTo(nil, at.t, at.index))
	}
	if len(c.StartMoves().Records) > 0 {
		t.Error("the move starts without need")
	}
	c.sessions[1].pressure = balance.Filling
	if len(c.StartMoves().Records) == 0 {
		t.Error("the move waits while the disk fills")
	}
}
