package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// liveCluster is a leading controller whose brokers send heartbeats when the test says so.
type liveCluster struct {
	t *testing.T
	c *Controller
	q *fakeQuorum
}

// startLive makes brokers from 1 on, and topic "t" with two replicas.
func startLive(t *testing.T, brokers int, partitions int32) liveCluster {
	l := liveCluster{t: t}
	l.c, l.q = startLeading(t, 0)
	for id := 2; id <= brokers; id++ {
		l.register(id)
		l.beat(ids.NodeID(id))
	}
	l.create("t", partitions)
	return l
}

func (l liveCluster) create(name string, partitions int32) {
	req := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{newTopic(name, partitions, 2)}}
	if code := ask[*kmsg.CreateTopicsResponse](l.t.Context(), l.c, req).Topics[0].ErrorCode; code != 0 {
		l.t.Error(kerr.ErrorForCode(code))
	}
}

func (l liveCluster) register(id int) {
	resp := ask[*kmsg.BrokerRegistrationResponse](l.t.Context(), l.c, registration(id, 900+id, testID(800+id)))
	if err := RegistrationError(resp); err != nil {
		l.t.Fatal(err)
	}
}

func (l liveCluster) beat(brokers ...ids.NodeID) {
	for _, id := range brokers {
		b, _ := l.q.image().Broker(id)
		req := &kmsg.BrokerHeartbeatRequest{BrokerID: int32(id), BrokerEpoch: b.Epoch, CurrentMetadataOffset: b.Epoch}
		SetUsage(req, Usage{FreeBytes: -1})
		if resp := ask[*kmsg.BrokerHeartbeatResponse](l.t.Context(), l.c, req); resp.ErrorCode != 0 || resp.IsFenced {
			l.t.Errorf("broker %d: error %v, fenced %t", id, kerr.ErrorForCode(resp.ErrorCode), resp.IsFenced)
		}
	}
}

// beginDrain returns once the plan for draining broker 1 is under way. finish lets it end.
func (l liveCluster) beginDrain() (finish func(want *kerr.Error)) {
	l.beat(1)
	release, done := make(chan struct{}), make(chan int16)
	l.c.core.planner = func(in balance.Input) ([]balance.Move, error) {
		<-release
		return balance.Plan(in)
	}
	go func() {
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		balance.Attach(&req.UnknownTags, balance.Command{Action: balance.Drain, Brokers: []ids.NodeID{1}})
		done <- ask[*kmsg.AlterPartitionAssignmentsResponse](l.t.Context(), l.c, req).ErrorCode
	}()
	synctest.Wait()
	return func(want *kerr.Error) {
		close(release)
		take(l.t, done, 1, want)
		synctest.Wait()
	}
}

func (l liveCluster) wantFailedOver(id ids.NodeID) {
	l.t.Helper()
	topic, _ := l.q.image().Topic("t")
	for i, p := range topic.Partitions {
		if p.Leader == id || slices.Contains(p.ISR, id) {
			l.t.Errorf("partition %d still counts on broker %d: %+v", i, id, p)
		}
	}
}

func TestAPlanHoldsUpNoFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLive(t, 5, 20)
		finish := l.beginDrain()
		go l.create("later", 20)

		gone, _ := l.q.image().Broker(5)
		l.c.BrokerGone(5, gone.Epoch)
		synctest.Wait()
		l.wantFailedOver(5)
		for range 12 { // two sessions, in which broker 4 is silent
			time.Sleep(testConfig.SessionTimeout / 6)
			l.beat(1, 2, 3)
		}
		l.wantFailedOver(4)
		l.register(6)
		finish(nil)

		l.wantFailedOver(4)
		img := l.q.image()
		if state := img.Balancer(); !slices.Equal(state.Joined, []ids.NodeID{6}) || !slices.Equal(state.Draining, []ids.NodeID{1}) || img.TopicCount() != 2 {
			t.Errorf("%+v, and %d topics", state, img.TopicCount())
		}
		for topic := range img.Topics() {
			for i, p := range topic.Partitions {
				if slices.Contains(p.Target(), 1) {
					t.Errorf("partition %d of %s stays on the drained broker", i, topic.Name)
				}
			}
		}
	})
}

// Another controller may have changed anything in between.
func TestAPlanOfAnEarlierEpochIsDropped(t *testing.T) {
	for _, leadsAgain := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l := startLive(t, 3, 6)
			finish := l.beginDrain()
			l.q.loseTo(0)
			if leadsAgain {
				l.q.lead()
			}
			synctest.Wait()
			finish(kerr.NotController)
			if img := l.q.image(); img.MoveCount() > 0 || len(img.Balancer().Draining) > 0 {
				t.Errorf("%d moves, %+v", img.MoveCount(), img.Balancer())
			}
		})
	}
}
