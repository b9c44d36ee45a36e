package group

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// replaySteps replays a log for partition t-0 of group g, in which step n writes offset n. "set"
// and "del" are in no transaction; "a" writes in that of producer a, "a+" commits it, "a-" aborts it.
func replaySteps(t *testing.T, s *Shard, steps string) {
	t.Helper()
	for n, step := range strings.Fields(steps) {
		r := offsetRecord("g", "t", 0, committedOffset{offset: int64(n), commitTimestampMs: epoch.UnixMilli(), expireTimestampMs: noTimestamp})
		var err error
		switch producer := ids.ProducerID(step[0]); {
		case step == "set":
			err = s.Replay(r.Key, r.Value, 0)
		case step == "del":
			err = s.Replay(r.Key, nil, 0)
		case len(step) == 1:
			err = s.ReplayPending(producer, r.Key, r.Value)
		default:
			s.ReplayMarker(producer, step[1] == '+')
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func fetchT0(s *Shard, stable bool) kmsg.OffsetFetchResponseGroupTopicPartition {
	return s.offsetFetch(&kmsg.OffsetFetchRequest{Version: 8, RequireStable: stable, Groups: []kmsg.OffsetFetchRequestGroup{{
		Group: "g", MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}},
	}}}).Groups[0].Topics[0].Partitions[0]
}

func TestPendingOffsets(t *testing.T) {
	for _, c := range []struct {
		steps   string
		want    int64
		pending bool
	}{
		{"set a", 0, true},
		{"set a a-", 0, false},
		{"set a a+", 1, false},
		{"a a a+", 1, false},
		{"a a- a a+", 2, false},
		{"a+ set", 1, false},
		{"a set a+", 1, false},
		{"a set a a+", 2, false},
		{"a del a+", noOffset, false},
		{"a b b+", 1, true},
		{"a b b+ a+", 1, false},
		{"a b a+ b+", 1, false},
		{"a b b- a+", 0, false},
		{"a b a b+ a+", 2, false},
	} {
		s := newHarness(t).shard
		replaySteps(t, s, c.steps)
		if got := fetchT0(s, false); got.Offset != c.want || got.ErrorCode != 0 {
			t.Errorf("%s: offset %d, error %d, want %d", c.steps, got.Offset, got.ErrorCode, c.want)
		}
		if got := fetchT0(s, true); (got.ErrorCode == kerr.UnstableOffsetCommit.Code && got.Offset == noOffset) != c.pending {
			t.Errorf("%s: with RequireStable offset %d, error %d", c.steps, got.Offset, got.ErrorCode)
		}
		if left := len(s.pending.byGroup) + len(s.pending.byProducer); !c.pending && left > 0 {
			t.Errorf("%s: %+v is left", c.steps, s.pending)
		}
	}
}

func TestExpiryLeavesPendingOffsetsAlone(t *testing.T) {
	h := newHarness(t)
	h.cfg.OffsetsRetentionMs, h.cfg.OffsetsCheckIntervalMs = 1, 1
	replaySteps(t, h.shard, "set a")
	h.shard.expireOffsets(h.now)
	if records := h.shard.expireOffsets(h.now.Add(time.Hour)); len(records) > 0 {
		t.Fatalf("%d tombstones would cancel the pending commit", len(records))
	}
}

func TestTxnOffsetCommitFencesUnknownGenerations(t *testing.T) {
	s := newHarness(t).shard
	for generation, want := range map[int32]int16{-1: 0, 3: kerr.IllegalGeneration.Code} {
		effects := s.Handle(1, &Request{Txn: &runtime.Txn{ProducerID: 7}, Message: &kmsg.OffsetCommitRequest{
			Version: 9, Group: "g", Generation: generation,
			Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)}},
		}}, epoch)
		got := effects.Replies[0].Response.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
		if got != want || (len(effects.Records) == 1) != (want == 0) || effects.Txn == nil {
			t.Errorf("generation %d: error %d, %+v", generation, got, effects)
		}
	}
}
