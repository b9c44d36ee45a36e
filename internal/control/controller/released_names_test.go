package controller

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
)

func TestNameOfADeletedTopicWaitsForItsLeader(t *testing.T) {
	beat := func(t *testing.T, c *Controller, q *fakeQuorum) {
		b, _ := q.image().Broker(1)
		req := kmsg.NewPtrBrokerHeartbeatRequest()
		req.BrokerID = 1
		req.BrokerEpoch = b.Epoch
		req.CurrentMetadataOffset = int64(q.image().Offset)
		ask[*kmsg.BrokerHeartbeatResponse](t.Context(), c, req)
	}
	for name, test := range map[string]struct {
		failover bool
		release  func(*testing.T, *Controller, *fakeQuorum)
		want     *kerr.Error
	}{
		"the leader learns of it": {release: beat},
		"after a failover":        {release: beat, failover: true},
		"the leader stays silent": {
			release: func(*testing.T, *Controller, *fakeQuorum) { time.Sleep(2 * testConfig.SessionTimeout) },
			want:    kerr.InvalidReplicationFactor, // the only broker is fenced by then
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, q := startLeading(t, 0)
				take(t, goCreate(t.Context(), c, "a"), 1, nil)
				time.Sleep(testConfig.SessionTimeout / 2)
				deletion := kmsg.NewPtrDeleteTopicsRequest()
				deletion.TopicNames = []string{"a"}
				if resp := ask[*kmsg.DeleteTopicsResponse](t.Context(), c, deletion); resp.Topics[0].ErrorCode != 0 {
					t.Fatalf("%+v", resp)
				}
				if test.failover {
					q.loseTo(0)
					synctest.Wait()
					leadAndWait(t, c, q)
				}

				again := goCreate(t.Context(), c, "a")
				take(t, goCreate(t.Context(), c, "b"), 1, nil)
				time.Sleep(testConfig.SessionTimeout / 4)
				if len(again) > 0 {
					t.Fatal("the name was given out while the old topic's leader may still serve it")
				}
				test.release(t, c, q)
				take(t, again, 1, test.want)
			})
		})
	}
}
