package group

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/broker/coordinator/share"
)

// shareHarness adds the share coordinator's side to a harness: changes wait until finish.
type shareHarness struct {
	*harness
	sent    []*ShareStateChange
	replies map[runtime.Ticket]any
}

func newShareHarness(t *testing.T) *shareHarness {
	h := &shareHarness{harness: newHarness(t), replies: make(map[runtime.Ticket]any)}
	h.image = imageOf(t, 1, []string{"t:2", "u:1"}, nil, nil)
	h.cfg.ShareSessionTimeoutMs, h.cfg.ShareHeartbeatIntervalMs, h.cfg.ShareMaxSize = Bounded{Default: 45000}, Bounded{Default: 5000}, 3
	h.onReply = func(t runtime.Ticket, response any) { h.replies[t] = response }
	return h
}

func (h *shareHarness) send(message kmsg.Request) runtime.Ticket {
	h.tickets++
	h.waiting[h.tickets] = true
	effects := h.shard.Handle(h.tickets, &Request{Message: message}, h.now)
	for _, change := range effects.Sends {
		h.sent = append(h.sent, change.(*ShareStateChange))
	}
	h.apply(effects)
	return h.tickets
}

// finish ends the one change that is under way, and returns its requests as text.
func (h *shareHarness) finish(err error) (requests []string) {
	h.t.Helper()
	if len(h.sent) != 1 {
		h.t.Fatalf("%d changes are under way", len(h.sent))
	}
	change := h.sent[0]
	h.sent, change.Err = nil, err
	h.apply(h.shard.Handle(0, change, h.now))
	for _, r := range change.Requests {
		requests = append(requests, fmt.Sprintf("%s-%d", topicOf(r.Key.Topic), r.Key.Partition))
		if r.Op == share.Initialize {
			requests[len(requests)-1] += fmt.Sprintf("@%d", r.State.Start)
		}
	}
	return requests
}

func (h *shareHarness) beat(member string, epoch int32, topics ...string) *kmsg.ShareGroupHeartbeatResponse {
	ticket := h.send(&kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: topics})
	return h.replies[ticket].(*kmsg.ShareGroupHeartbeatResponse)
}

// assignments has every member send a heartbeat, and returns what they have then.
func (h *shareHarness) assignments(members ...string) string {
	var all []assignment
	for _, id := range members {
		h.beat(id, h.shard.share("g").members[id].epoch)
		all = append(all, h.shard.share("g").members[id].assigned)
	}
	var text []string
	for _, a := range all {
		var names []string
		for _, key := range shareKeys("", a) {
			names = append(names, fmt.Sprint(topicOf(key.Topic), key.Partition))
		}
		text = append(text, fmt.Sprint(names))
	}
	return fmt.Sprint(text)
}

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func TestSharePartitionsAreAssignedOnceInitialized(t *testing.T) {
	h := newShareHarness(t)
	joined := h.beat("a", 0, "t")
	equal(t, "partitions at the join", len(joined.Assignment.TopicPartitions), 0)
	equal(t, "interval", joined.HeartbeatIntervalMillis, pendingHeartbeatMs)
	h.finish(kerr.CoordinatorNotAvailable)
	h.reload()
	equal(t, "after a failure", h.assignments("a"), "[[]]")
	equal(t, "the retry", fmt.Sprint(h.finish(nil)), "[t-0@-1 t-1@-1]")
	equal(t, "one member", h.assignments("a"), "[[t0 t1]]")
	h.beat("b", 0, "t")
	h.beat("c", 0, "t", "u")
	equal(t, "a second topic", fmt.Sprint(h.finish(nil)), "[u-0@-1]")
	h.reload()
	equal(t, "three members", h.assignments("a", "b", "c"), "[[t0 t1] [t0 t1] [t0 t1 u0]]")

	h.image = imageOf(t, 2, []string{"t:3"}, nil, nil)
	h.assignments("a")
	equal(t, "a new partition", fmt.Sprint(h.finish(nil)), "[t-2@0]")
	h.wait(40*time.Second, func() {})
	equal(t, "new topics", h.assignments("a", "b"), "[[t0 t1 t2] [t0 t1 t2]]")
	h.wait(10*time.Second, func() {})
	equal(t, "c has expired", len(h.shard.share("g").members), 2)
	h.assignments("a")
	equal(t, "interval", h.beat("a", h.shard.share("g").members["a"].epoch).HeartbeatIntervalMillis, 5000)
}

func TestShareHeartbeatErrors(t *testing.T) {
	h := newShareHarness(t)
	equal(t, "no group", h.beat("a", 1).ErrorCode, kerr.GroupIDNotFound.Code)
	equal(t, "no topics", h.beat("a", 0).ErrorCode, kerr.InvalidRequest.Code)
	for _, id := range []string{"a", "b", "c"} {
		equal(t, "join", h.beat(id, 0, "none").ErrorCode, 0)
	}
	equal(t, "full", h.beat("d", 0, "none").ErrorCode, kerr.GroupMaxSizeReached.Code)
	equal(t, "stranger", h.beat("d", 2).ErrorCode, kerr.UnknownMemberID.Code)
	equal(t, "wrong epoch", h.beat("a", 99).ErrorCode, kerr.FencedMemberEpoch.Code)
}

func TestOneNameIsOneKindOfGroup(t *testing.T) {
	h := newShareHarness(t)
	h.beat("a", 0, "none")
	h.beat("a", epochLeave)
	join := h.send(&kmsg.JoinGroupRequest{Version: 3, Group: "g", SessionTimeoutMillis: 10000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}})
	equal(t, "JoinGroup", h.replies[join].(*kmsg.JoinGroupResponse).ErrorCode, kerr.InconsistentGroupProtocol.Code)
	consumer := h.send(&kmsg.ConsumerGroupHeartbeatRequest{Group: "g", SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}})
	equal(t, "ConsumerGroupHeartbeat", h.replies[consumer].(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode, kerr.GroupIDNotFound.Code)
	equal[error](t, "OffsetCommit", h.shard.checkOffsetCommit(&kmsg.OffsetCommitRequest{Group: "g", Generation: -1}, h.now), kerr.GroupIDNotFound)

	h = newShareHarness(t)
	h.shard.ensureGroup("g")
	equal(t, "ShareGroupHeartbeat", h.beat("a", 0, "t").ErrorCode, kerr.GroupIDNotFound.Code)
}

func TestShareGroupIsDeletedAfterItsState(t *testing.T) {
	h := newShareHarness(t)
	alter := h.send(&kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: 1, StartOffset: 7}, {Partition: 2}}},
	}})
	equal(t, "a join meanwhile", h.beat("a", 0, "t").ErrorCode, kerr.CoordinatorLoadInProgress.Code)
	equal(t, "the reset", fmt.Sprint(h.finish(nil)), "[t-1@7]")
	equal(t, "an unknown partition", h.replies[alter].(*kmsg.AlterShareGroupOffsetsResponse).Topics[0].Partitions[1].ErrorCode, kerr.UnknownTopicOrPartition.Code)

	for _, failure := range []error{kerr.CoordinatorNotAvailable, nil} {
		ticket := h.send(&kmsg.DeleteGroupsRequest{Groups: []string{"g"}})
		if got := h.finish(failure); !slices.Equal(got, []string{"t-0", "t-1"}) {
			t.Fatalf("deleted %v", got)
		}
		equal(t, "the reply", h.replies[ticket].(*kmsg.DeleteGroupsResponse).Groups[0].ErrorCode, errorCode(failure))
		h.reload()
		equal(t, "the group exists", h.shard.share("g") != nil, failure != nil)
	}
}
