package oracle

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/testcluster"
)

func TestThreeNodesReassignAsKafka(t *testing.T) {
	against(t, "MOLDAU_CLUSTER_BOOTSTRAP", startThreeNodes, func(t *testing.T, address string) {
		s := newSuite(t, address)
		s.d.node = math.MinInt32 // both clusters have the same node ids, so none is masked
		s.awaitBrokers(3)
		s.quiet(at(1, alter(kmsg.ConfigResourceTypeBroker, "1", change{name: "leader.replication.throttled.rate", value: "1"})))
		s.settle(kmsg.ConfigResourceTypeBroker, "1", "leader.replication.throttled.rate", "1")
		each(45, s.movesInProgress)
		s.fixedFactor()
		s.replacedMove()
		s.checkRecording("testdata/three-nodes", []int16{45, 46}, clusterDifferences)
	})
}

func startThreeNodes(t *testing.T) string {
	return testcluster.Start(t, embedded.Nodes(3)).Addrs()[0]
}

func (s *suite) awaitBrokers(n int) {
	s.t.Helper()
	req := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{}}
	for deadline := time.Now().Add(answerTimeout); len(s.quiet(req).(*kmsg.MetadataResponse).Brokers) < n; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("the cluster has fewer than %d brokers", n)
		}
	}
}

// makeSlow creates a topic, led by broker 1, to which no replica can be added in time. The throttle
// lets a first fetch through, so each partition has more data than a few fetches carry.
func (s *suite) makeSlow(name string, replicas ...[]int32) {
	s.t.Helper()
	topic := assigned(s.topic(name), -1, -1, replicas...)
	topic.Configs = newTopic("", 0, 0, "leader.replication.throttled.replicas", "*", "retention.ms", "-1").Configs
	if err := kerr.ErrorForCode(s.quiet(at(5, createTopics(topic))).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode); err != nil {
		s.t.Fatalf("topic %s: %v", name, err)
	}
	s.learn(name, int32(len(replicas)))
	large := batch{records: []record{{value: make([]byte, 900_000)}}}.encode()
	for range 4 {
		resp := s.quiet(at(9, s.produceTo(name, slices.Repeat([][]byte{large}, len(replicas))...))).(*kmsg.ProduceResponse)
		for _, p := range resp.Topics[0].Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				s.t.Fatalf("writing to topic %s: %v", name, err)
			}
		}
	}
}

// recordMove records a request for one topic, and the list of that topic's moves afterwards.
func (s *suite) recordMove(ask func(int16, string, kmsg.Request) kmsg.Response, v int16, what string, factorMayChange bool, name string, partitions ...partitionMove) {
	s.t.Helper()
	ask(v, what, reassign(factorMayChange, s.moveOf(name, partitions...)))
	s.good(0, fmt.Sprintf("after v%d %s", v, what), listMoves(s.listOf(name, 0, 1, 2)))
}

func (s *suite) movesInProgress(v int16) {
	name := fmt.Sprint("moving", v)
	s.makeSlow(name, []int32{1, 2}, []int32{1, 2}, []int32{1, 2})
	good := func(what string, partitions ...partitionMove) {
		s.recordMove(s.good, v, what, true, name, partitions...)
	}
	bad := func(what string, partitions ...partitionMove) {
		s.recordMove(s.bad, v, what, true, name, partitions...)
	}

	good("another order", to(2, 2, 1))
	good("a replaced leader and a replaced follower", to(0, 3, 2), to(1, 1, 3))
	if v == 0 {
		s.listInProgress(name)
	}
	good("the same targets again", to(0, 3, 2), to(1, 1, 3))
	bad("an unknown, a repeated and a negative broker", to(0, 2, 77), to(1, 3, 3), to(2, 1, -1))
	bad("no broker", to(0))
	good("one of two cancelled", cancel(0))
	bad("cancelled again, and nothing to cancel", cancel(0), cancel(2))
	good("the other cancelled", cancel(1))
	good("more replicas", to(0, 3, 1, 2))
	good("fewer replicas, and a new one", to(1, 3))
	s.remove(name)
	s.good(0, fmt.Sprintf("all, after the topic of v%d is deleted", v), kmsg.NewPtrListPartitionReassignmentsRequest())
}

// listInProgress lists a topic whose partitions 0 and 1 are moving.
func (s *suite) listInProgress(name string) {
	s.good(0, "all", kmsg.NewPtrListPartitionReassignmentsRequest())
	s.good(0, "no topic", listMoves())
	s.good(0, "no partition", listMoves(s.listOf(name)))
	s.good(0, "one moving partition", listMoves(s.listOf(name, 1)))
	s.good(0, "a partition that is not moving", listMoves(s.listOf(name, 2)))
	s.good(0, "a partition twice", listMoves(s.listOf(name, 0, 0)))
	s.good(0, "a topic twice", listMoves(s.listOf(name, 0), s.listOf(name, 1)))
	s.bad(0, "unknown topics and partitions too", listMoves(s.listOf("nosuch", 0), s.listOf(name, 3, 0, -1)))
}

// fixedFactor sends requests that do not allow changing the replication factor (KIP-860).
func (s *suite) fixedFactor() {
	const name = "fixed"
	s.makeSlow(name, []int32{1, 2}, []int32{1, 2})
	s.recordMove(s.bad, 1, "the factor fixed: more and fewer replicas", false, name, to(0, 1, 2, 3), to(1, 1))
	s.recordMove(s.good, 1, "the factor fixed: as many replicas", false, name, to(0, 3, 2))
	s.recordMove(s.bad, 1, "the factor fixed: as many as there are during the move", false, name, to(0, 3, 2, 1))
	s.recordMove(s.good, 1, "the factor raised", true, name, to(1, 1, 2, 3))
	s.recordMove(s.bad, 1, "the factor fixed: as many as before it was raised", false, name, to(1, 1, 3))
	s.recordMove(s.good, 1, "the factor fixed: cancelled", false, name, cancel(0), cancel(1))
	s.remove(name)
}

// replacedMove gives a moving partition another target.
func (s *suite) replacedMove() {
	const name = "replaced"
	s.makeSlow(name, []int32{1})
	s.recordMove(s.good, 1, "a first target", true, name, to(0, 2))
	s.recordMove(s.good, 1, "a second target", true, name, to(0, 3))
	s.recordMove(s.good, 1, "both targets cancelled", true, name, cancel(0))
	s.remove(name)
}

// remove deletes a topic without recording it.
func (s *suite) remove(name string) {
	s.t.Helper()
	s.quiet(&kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{s.topic(name)}, TimeoutMillis: 30_000})
	s.gone(name)
}
