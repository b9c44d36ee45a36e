package group

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
)

// restart has the member leave, and the coordinator load its records, with new metadata.
func (h *shareHarness) restart(img *metadata.Image) {
	h.beat("a", epochLeave)
	h.image = img
	h.reload()
}

func TestPartitionsNewerThanTheSubscriptionBeginAtZero(t *testing.T) {
	h := newShareHarness(t)
	h.beat("a", 0, "later", "t", "u")
	equal(t, "at the subscription", fmt.Sprint(h.finish(nil)), "[t-0@-1 t-1@-1 u-0@-1]")

	h.restart(imageOf(t, 2, []string{"t:3", "later:1", "other:1"}, nil, nil))
	h.beat("a", 0, "later", "other", "t")
	equal(t, "added and created", fmt.Sprint(h.finish(nil)), "[later-0@0 other-0@-1 t-2@0]")

	again := metadata.NewDelta(h.image)
	equal(t, "the topic", again.Replay(&metadata.TopicRecord{Name: "u", TopicID: topicID("u2")}), nil)
	equal(t, "its partition", again.Replay(&metadata.PartitionRecord{TopicID: topicID("u2")}), nil)
	h.restart(again.Apply(3, 0))
	h.beat("a", 0, "u")
	equal(t, "created again", fmt.Sprint(h.finish(nil)), "[u2-0@0]")

	h.restart(h.image)
	h.send(&kmsg.DeleteShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "u"}}})
	h.finish(nil)
	h.beat("a", 0, "u")
	equal(t, "after deleting the offsets", fmt.Sprint(h.finish(nil)), "[u2-0@-1]")
}

func TestResetOfOnePartitionLeavesTheOthersToTheSetting(t *testing.T) {
	h := newShareHarness(t)
	h.send(&kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: 0, StartOffset: 7}}},
	}})
	h.finish(nil)
	h.beat("a", 0, "t")
	equal(t, "the other partition", fmt.Sprint(h.finish(nil)), "[t-1@-1]")
}

func TestRecordWithoutSightingsImpliesThem(t *testing.T) {
	h := newShareHarness(t)
	old := newShareGroup("g").statesRecord(shareStates{initialized: partitionsOf(h.image, []string{"t"})}, h.image)
	equal(t, "replay", h.shard.Replay(old.Key, old.Value, 0), nil)
	h.image = imageOf(t, 2, []string{"t:3"}, nil, nil)
	h.beat("a", 0, "t")
	equal(t, "an added partition", fmt.Sprint(h.finish(nil)), "[t-2@0]")
}

func TestSightingsOfAbsentTopicsAreBounded(t *testing.T) {
	img := imageOf(t, 1, []string{"t:1"}, nil, nil)
	var names []string
	for i := range absentSightingsMax + 5 {
		names = append(names, fmt.Sprintf("%05d", i))
	}
	all, _ := sightings(nil).with(append(names, "t"), img)
	_, changed := all.with(append(names, "t"), img)
	equal(t, "kept", len(all), absentSightingsMax+1)
	equal(t, "changed by the same subscription", changed, false)
	all, _ = all.with([]string{"new"}, img)
	equal(t, "the oldest and the newest", all[0].name+" "+all[len(all)-1].name, "00001 new")
}

func TestLargeAssignmentIsBoundedAndCoversAll(t *testing.T) {
	img := imageOf(t, 1, []string{"t:1000", "u:1"}, nil, nil)
	var members []*shareMember
	for i := range 200 {
		members = append(members, &shareMember{id: fmt.Sprint(i), topics: []string{"t", "u"}})
	}
	sharers := make([]int, 1000)
	for id, a := range assignShared(members, partitionsOf(img, []string{"t", "u"}), img) {
		hand := a.topic(topicID("t")).partitions
		if len(hand) == 0 || !slices.IsSorted(hand) || !a.topic(topicID("u")).has(0) {
			t.Fatalf("member %s has %v", id, a)
		}
		for _, p := range hand {
			sharers[p]++
		}
	}
	equal(t, "the fewest members of a partition", slices.Min(sharers), 19)
	equal(t, "the most", slices.Max(sharers), 19)
}
