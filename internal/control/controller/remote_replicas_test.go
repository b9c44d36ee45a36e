package controller

import (
	"testing"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

func TestAdoptedEpochsAreNotUsedAgain(t *testing.T) {
	c := newRemoteCluster(t, metadata.TieringVersion)
	state := func() metadata.Partition {
		topic, _ := c.core.pending.TopicByID(remotePartition.Topic)
		return *topic.Partitions[0]
	}
	c.want(granted, c.commit(1, 0, 0, uploaded(1, 1, 0, 10)))
	if p := state(); p.LeaderEpoch != 0 {
		t.Errorf("an upload has raised the leader epoch to %d", p.LeaderEpoch)
	}
	adopted := uploaded(5, 2, 0, 20)
	adopted.LastEpoch = 9
	for range 2 { // the response may be lost
		c.want(granted, c.commit(1, 0, 1, adopted))
		if p := state(); p.LeaderEpoch != EpochBeyond(9) || p.Leader != 1 {
			t.Errorf("broker %d leads in epoch %d", p.Leader, p.LeaderEpoch)
		}
	}
}

func TestAMoveDoesNotCountUploadedBytes(t *testing.T) {
	c := newRemoteCluster(t, metadata.TieringVersion)
	c.want(granted, c.commit(1, 0, 0, uploaded(1, 1, 0, 10)))
	move := &metadata.Move{Original: []ids.NodeID{1}, Target: []ids.NodeID{2}, Started: true}
	c.accept(&metadata.PartitionChangeRecord{
		TopicID:   remotePartition.Topic,
		Leader:    metadata.NoLeaderChange,
		Placement: &metadata.Placement{Move: move},
	})
	id := PartitionID{Topic: remotePartition.Topic}
	req := heartbeat(c.core, 1)
	SetUsage(req, Usage{Sizes: map[PartitionID]int64{id: 1000}, Uploaded: map[PartitionID]int64{id: 900}})
	c.core.BrokerHeartbeat(req, testTime)
	if moves := c.core.report().Moves; len(moves) != 1 || moves[0].Bytes != 100 || !moves[0].Tiered {
		t.Errorf("moves: %+v", moves)
	}
}
