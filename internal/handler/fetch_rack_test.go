package handler

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/synctest"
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
