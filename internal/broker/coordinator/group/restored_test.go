package group

import (
	"slices"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
)

func TestRestoredGroupsKeepPositionsAndLoseMembers(t *testing.T) {
	h := newHarness(t)
	classic := h.newShard().newGroup("classic", time.UnixMilli(1))
	classic.typ, classic.protocol, classic.generation = consumerProtocolType, new("range"), 7
	classic.members = []*member{{id: "m"}}
	consumer := newConsumerGroup("consumer")
	queue := newShareGroup("queue")
	states := shareStates{sightings: sightings{{name: "jobs"}}}
	old := committedOffset{offset: 42, commitTimestampMs: 1, expireTimestampMs: noTimestamp, leaderEpoch: 3}
	var restored Restored
	for _, r := range []runtime.Record{
		groupRecord(classic, func(*member) []byte { return nil }),
		consumer.epochRecord(9, 0), consumer.memberRecord(newConsumerMember("m")),
		queue.epochRecord(5, 0), queue.memberRecord(&shareMember{id: "m"}), queue.statesRecord(states, h.newShard().image()),
		offsetRecord("classic", "kept", 0, old), offsetRecord("consumer", "kept", 0, old), offsetRecord("simple", "kept", 0, old),
		offsetRecord("simple", "gone", 0, old), offsetRecord("simple", "kept", 1, old), offsetTombstone("simple", "kept", 1),
	} {
		if err := restored.Replay(r.Key, r.Value); err != nil {
			t.Fatal(err)
		}
	}
	now := time.UnixMilli(1 << 41)
	s := h.newShard()
	for key, value := range restored.Records(now, func(topic string) bool { return topic == "kept" }) {
		if err := s.Replay(key, value, now.UnixMilli()); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"classic", "consumer", "queue"} {
		if status := s.groups[name].status(); status.members != 0 || status.epoch <= restoredEpochs {
			t.Errorf("group %s is %+v", name, status)
		}
	}
	expiry := offsetExpiry{nowMs: now.UnixMilli() + 999, retentionMs: 1000, bytesMax: 1 << 20}
	for _, name := range []string{"classic", "consumer", "simple"} {
		if c := s.offsets.get(name, "kept", 0); c == nil || c.offset != 42 || c.leaderEpoch != 3 {
			t.Errorf("group %s has the offset %+v", name, c)
		}
		expiry.group(s, name)
	}
	if len(expiry.records) > 0 || s.offsets.get("simple", "gone", 0) != nil || s.offsets.get("simple", "kept", 1) != nil {
		t.Errorf("%d records expire, and the offsets are %v", len(expiry.records), s.offsets.groups["simple"])
	}
	if got := s.share("queue").states.sightings; !slices.Equal(got, states.sightings) {
		t.Errorf("the queue has seen %v", got)
	}
}
