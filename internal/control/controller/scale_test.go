package controller

import (
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// manyPartitions are ways to ask for n partitions.
var manyPartitions = map[string]func(n int) []*kmsg.CreateTopicsRequest{
	"one topic": func(n int) []*kmsg.CreateTopicsRequest {
		return []*kmsg.CreateTopicsRequest{{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{newTopic("a", int32(n), 1)}}}
	},
	"many topics": func(n int) (reqs []*kmsg.CreateTopicsRequest) {
		for i := range n {
			reqs = append(reqs, &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{newTopic(fmt.Sprint("t.", i), 1, 1)}})
		}
		return reqs
	},
}

// createAll has the requests decided, replayed and committed, 64 at a time.
func createAll(t testing.TB, reqs []*kmsg.CreateTopicsRequest, partitions int) {
	t.Helper()
	c, q := startFake(t, 0)
	leadAndWait(t, c, q)
	startBrokerOne(t, c)
	slots, done := make(chan struct{}, 64), make(chan int16, len(reqs))
	for _, req := range reqs {
		slots <- struct{}{}
		go func() {
			done <- ask[*kmsg.CreateTopicsResponse](t.Context(), c, req).Topics[0].ErrorCode
			<-slots
		}()
	}
	take(t, done, len(reqs), nil)
	if n := q.image().PartitionCount(); n != partitions {
		t.Fatalf("%d partitions", n)
	}
}

// A partition costs about the same among 8,000 as among 1,000: nothing copies, or walks over a copy of, all
// that there is for each decision.
func TestPartitionsCostTheSameAmongMany(t *testing.T) {
	if testing.Short() || raceDetector {
		t.Skip("the race detector allocates too")
	}
	for name, requests := range manyPartitions {
		t.Run(name, func(t *testing.T) {
			each := func(n int) float64 {
				reqs := requests(n)
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				createAll(t, reqs, n)
				runtime.ReadMemStats(&after)
				return float64(after.TotalAlloc-before.TotalAlloc) / float64(n)
			}
			few, many := each(1000), each(8000)
			t.Logf("%.0f bytes a partition among 1,000, %.0f among 8,000", few, many)
			if many > 2*few {
				t.Errorf("a partition costs %.0f bytes among 8,000, and %.0f among 1,000", many, few)
			}
		})
	}
}

// What a broker has may be more than one entry of the metadata log can take from it, or give back to it.
func TestABrokerOfManyPartitionsIsFencedAndComesBack(t *testing.T) {
	if testing.Short() || raceDetector {
		t.Skip("it takes seconds")
	}
	const topics, partitions = 35, 9000
	c := coreWithBrokers(t, 1)
	accept := func(recs []metadata.Record) {
		t.Helper()
		var entry metadata.EnvelopeBuilder
		if entry.Add(recs); entry.Full() {
			t.Fatalf("one decision makes %d changes of %d bytes", entry.Count(), entry.SizeBytes())
		}
		mustAccept(t, c, recs)
		c.Commit(c.pending, true)
	}
	for i := range topics {
		_, recs := c.CreateTopics(&kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{newTopic(fmt.Sprint("t", i), partitions, 1)}})
		accept(recs)
	}
	c.Review(testTime)
	b, _ := c.committed.Broker(1)
	c.Gone(1, b.Epoch, testTime)
	for d := c.Expire(testTime); len(d.Records) > 0; d = c.Expire(testTime) {
		if b, _ = c.pending.Broker(1); b.Fenced {
			t.Fatal("fenced before it has left every partition")
		}
		accept(d.Records)
	}
	if b, _ = c.pending.Broker(1); !b.Fenced || c.leads(1) {
		t.Errorf("fenced: %v, leads: %v", b.Fenced, c.leads(1))
	}
	_, recs := c.BrokerHeartbeat(heartbeat(c, 1), testTime)
	led, decisions := 0, 0
	for ; len(recs) > 0; recs = c.Review(testTime).Records {
		decisions++
		for _, rec := range recs {
			if p, ok := rec.(*metadata.PartitionChangeRecord); ok && p.Leader == 1 {
				led++
			}
		}
		accept(recs)
	}
	if led != topics*partitions {
		t.Errorf("it leads %d of %d partitions again", led, topics*partitions)
	}
	if decisions > topics*partitions/changedAtOnce+1 { // one with each look
		t.Errorf("that took %d decisions", decisions)
	}
}

// beatFor has brokers 1 to n send heartbeats for two sessions, each of which must be granted in time.
func (l liveCluster) beatFor(n int) {
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			for range 12 {
				l.beat(ids.NodeID(i + 1))
				time.Sleep(testConfig.SessionTimeout / 6)
			}
		})
	}
	all.Wait()
}

func TestSlowRequestsHoldUpNoHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLive(t, 50, 1)
		var requests sync.WaitGroup
		for range 30 {
			requests.Go(func() {
				l.c.do(t.Context(), &operation{decide: func(*Core) []metadata.Record {
					time.Sleep(200 * time.Millisecond)
					return nil
				}})
			})
		}
		l.beatFor(50)
		requests.Wait()
	})
}

// slowProposals makes each entry cost the loop some time.
type slowProposals struct{ Quorum }

func (s slowProposals) Propose(epoch ids.LeaderEpoch, data []byte) error {
	time.Sleep(400 * time.Millisecond)
	return s.Quorum.Propose(epoch, data)
}

func TestFencingManyBrokersHoldsUpNoHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLive(t, 8, 9000) // each broker's partitions fill an entry
		synctest.Wait()
		l.c.deps.Quorum = slowProposals{l.q}
		l.beatFor(2)
		for id := ids.NodeID(3); id <= 8; id++ {
			l.wantFailedOver(id)
		}
	})
}

// The epochs of all partitions do not fit one entry.
func TestABrokerOfALargeClusterRegistersAfterARollback(t *testing.T) {
	topics := 15
	if testing.Short() || raceDetector {
		topics = 3
	}
	synctest.Test(t, func(t *testing.T) {
		l := startLive(t, 2, 1)
		for i := range topics {
			l.create(fmt.Sprint("t", i), 9000)
		}
		req := registration(3, 903, testID(803))
		custody.ReportField.Set(&req.UnknownTags, custody.Report{RolledBack: true, LeaderEpoch: 7})
		if err := RegistrationError(ask[*kmsg.BrokerRegistrationResponse](t.Context(), l.c, req)); err != nil {
			t.Fatal(err)
		}
		for topic := range l.q.image().Topics() {
			for i, p := range topic.Partitions {
				if p.LeaderEpoch != EpochBeyond(7) {
					t.Fatalf("partition %d of %s has epoch %d", i, topic.Name, p.LeaderEpoch)
				}
			}
		}
	})
}

func BenchmarkFiveThousandPartitions(b *testing.B) {
	for name, requests := range manyPartitions {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				createAll(b, requests(5000), 5000)
			}
		})
	}
}

// BenchmarkFence decides that one of three brokers is gone, which leads a third of 30,000 partitions.
func BenchmarkFence(b *testing.B) {
	c := coreWithBrokers(b, 3)
	for i := range 30 {
		req := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{newTopic(fmt.Sprint("t", i), 1000, 3)}}
		_, recs := c.CreateTopics(req)
		mustAccept(b, c, recs)
	}
	c.Commit(c.pending, true)
	broker, _ := c.committed.Broker(1)
	for b.Loop() {
		c.Gone(1, broker.Epoch, testTime)
		recs := c.Expire(testTime).Records
		if len(recs) != 30_001 {
			b.Fatal(len(recs))
		}
		mustAccept(b, c, recs)
		c.Reset(c.committed)
	}
}
