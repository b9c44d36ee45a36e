package handler

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// The clock is simulated, so it advances only if the fetch waits.
func TestServingFollowerGetsTheHighWatermarkAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t, "replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector")
		defer b.stop()
		id := b.followed("t")
		producer, follower := b.dial(), b.dialAsNode()
		defer producer.close()
		defer follower.close()
		ask[*kmsg.ProduceResponse](producer, produceRequest(9, 1, "t", values("a", "b")))
		session := follower.fetch(opening(asFollower(otherNode, id, 0))).SessionID

		next := waiting(asFollower(otherNode, id, 2), 10*time.Second)
		next.SessionID, next.SessionEpoch = session, 1
		sent := time.Now()
		if got := firstPartition(t, follower.fetch(next)); got.HighWatermark != 2 || time.Since(sent) > 0 {
			t.Errorf("got high watermark %d after %v, want 2 at once", got.HighWatermark, time.Since(sent))
		}
	})
}

func TestStaleFollowerSendsItsConsumersToTheLeader(t *testing.T) {
	for _, cause := range []string{"lease", "isr"} {
		synctest.Test(t, func(t *testing.T) {
			b := startBroker(t, "broker.rack", "here")
			defer b.stop()
			var cutOff atomic.Bool
			b.handlers.HasValidLease = func() bool { return !cutOff.Load() }
			id := b.followed("t")
			part := b.partition("t", 0)
			state := part.State()
			state.Leader, state.LeaderEpoch, state.PartitionEpoch = otherNode, state.LeaderEpoch+1, state.PartitionEpoch+1
			part.SetState(state)

			consumer := b.dial()
			defer consumer.close()
			req := opening(asFollower(ids.NodeID(noReplica), id, 0))
			req.Rack, req.Topics[0].Partitions[0].CurrentLeaderEpoch = "here", int32(state.LeaderEpoch)
			first := consumer.fetch(req)
			if got := firstPartition(t, first); got.ErrorCode != 0 || got.PreferredReadReplica != -1 {
				t.Fatalf("an in-sync follower responds with %+v", got)
			}

			if cutOff.Store(cause == "lease"); cause == "isr" {
				state.ISR, state.PartitionEpoch = []ids.NodeID{otherNode}, state.PartitionEpoch+1
				part.SetState(state)
			}
			req = waiting(req, time.Second)
			req.SessionID, req.SessionEpoch, req.Topics = first.SessionID, 1, nil
			sent := time.Now()
			resp := consumer.fetch(req)
			if len(resp.Topics) == 0 {
				t.Fatalf("%s: the session hears nothing of it", cause)
			}
			if got := firstPartition(t, resp); got.ErrorCode != 0 || got.PreferredReadReplica != int32(otherNode) || time.Since(sent) != time.Second {
				t.Errorf("%s: error %d and read replica %d after %v, want the leader after the fetch's wait", cause, got.ErrorCode, got.PreferredReadReplica, time.Since(sent))
			}
		})
	}
}
