package controller

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/balance"
)

func TestHeartbeatsAreAnsweredDuringAPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, q := startLeading(t, 0)
		broker, _ := q.image().Broker(1)
		beat := func(wantFence bool) *kmsg.BrokerHeartbeatResponse {
			req := kmsg.NewPtrBrokerHeartbeatRequest()
			req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset, req.WantFence = 1, broker.Epoch, broker.Epoch, wantFence
			SetUsage(req, Usage{FreeBytes: -1})
			return ask[*kmsg.BrokerHeartbeatResponse](t.Context(), c, req)
		}
		beat(false)

		finish, done := make(chan struct{}), make(chan int16)
		c.planner = func(in balance.Input) ([]balance.Move, error) {
			<-finish
			return balance.Plan(in)
		}
		go func() {
			req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
			balance.Attach(&req.UnknownTags, balance.Command{Action: balance.Balance})
			done <- ask[*kmsg.AlterPartitionAssignmentsResponse](t.Context(), c, req).ErrorCode
		}()
		for range 12 { // two sessions
			time.Sleep(testConfig.SessionTimeout / 6)
			if resp := beat(false); resp.ErrorCode != 0 || resp.IsFenced {
				t.Errorf("during the plan: error %v, fenced %t", kerr.ErrorForCode(resp.ErrorCode), resp.IsFenced)
			}
		}
		if resp := beat(true); resp.ErrorCode != kerr.RequestTimedOut.Code {
			t.Errorf("a heartbeat that changes the broker got %v during the plan", kerr.ErrorForCode(resp.ErrorCode))
		}
		close(finish)
		take(t, done, 1, nil)

		time.Sleep(testConfig.SessionTimeout / 2)
		if broker, _ = q.image().Broker(1); broker.Fenced {
			t.Error("the broker is fenced after the plan")
		}
		if resp := beat(true); resp.ErrorCode != 0 || !resp.IsFenced {
			t.Errorf("after the plan: error %v, fenced %t", kerr.ErrorForCode(resp.ErrorCode), resp.IsFenced)
		}
	})
}
