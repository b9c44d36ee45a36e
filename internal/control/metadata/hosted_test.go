package metadata

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// randomTopicRecord creates, grows, moves or deletes one of a few topics.
func randomTopicRecord(r *rand.Rand, img *Image, fresh ids.TopicID) Record {
	name, replicas := fmt.Sprint("t", r.IntN(5)), []ids.NodeID{ids.NodeID(r.IntN(3))}
	t, exists := img.Topic(name)
	switch {
	case !exists:
		return &TopicRecord{Name: name, TopicID: fresh}
	case r.IntN(8) == 0:
		return &RemoveTopicRecord{TopicID: t.ID}
	case len(t.Partitions) == 0 || r.IntN(3) == 0:
		return &PartitionRecord{TopicID: t.ID, PartitionID: int32(len(t.Partitions)), Partition: Partition{Replicas: replicas}}
	}
	return &PartitionChangeRecord{TopicID: t.ID, PartitionID: int32(r.IntN(len(t.Partitions))), Leader: replicas[0], Replicas: replicas}
}

// eachRandomDelta follows a seeded history, of which some steps arrive as snapshots.
func eachRandomDelta(t *testing.T, visit func(*Delta)) {
	r, img := rand.New(rand.NewPCG(1, 2)), new(Image)
	for step := range 3000 {
		d := NewDelta(img)
		for i := range r.IntN(6) {
			if err := d.Replay(randomTopicRecord(r, d.next, testID(step*6+i))); err != nil {
				t.Fatal(err)
			}
		}
		if next := d.Apply(img.Offset+1, 1); r.IntN(10) == 0 {
			d = throughSnapshot(t, img, next)
		}
		visit(d)
		img = d.next
	}
}

func scanHosted(img *Image, node ids.NodeID) (topics map[*Topic][]int32, epoch ids.LeaderEpoch) {
	topics = make(map[*Topic][]int32)
	for t := range img.Topics() {
		for i, p := range t.Partitions {
			epoch = max(epoch, p.LeaderEpoch)
			if slices.Contains(p.Replicas, node) {
				topics[t] = append(topics[t], int32(i))
			}
		}
	}
	return topics, epoch
}

func TestHostedEqualsAScan(t *testing.T) {
	layout := func(h *Hosted) (text string) {
		for t, numbers := range h.Topics() {
			text += fmt.Sprintln(t.ID, len(t.Partitions), numbers)
		}
		return text
	}
	before := new(Image).HostedBy(1)
	eachRandomDelta(t, func(d *Delta) {
		now := before.After(d)
		for _, h := range []*Hosted{before, now} {
			want, epoch := scanHosted(h.Image, 1)
			if got := maps.Collect(h.Topics()); !maps.EqualFunc(got, want, slices.Equal) || h.LeaderEpoch != max(epoch, before.LeaderEpoch) {
				t.Fatalf("offset %d: %v and epoch %d, want %v and %d", h.Image.Offset, got, h.LeaderEpoch, want, epoch)
			}
		}
		if (now.Generation == before.Generation) != (layout(now) == layout(before)) {
			t.Fatalf("generation %d has %s, and %d has %s", before.Generation, layout(before), now.Generation, layout(now))
		}
		before = now
	})
}

func TestTopicsSumChangesWithTheNames(t *testing.T) {
	names := func(img *Image) []string { return slices.Sorted(maps.Keys(maps.Collect(img.topics.Scan))) }
	eachRandomDelta(t, func(d *Delta) {
		if same := d.base.TopicsSum() == d.next.TopicsSum(); same != slices.Equal(names(d.base), names(d.next)) {
			t.Fatalf("the sums of %v and %v are equal: %t", names(d.base), names(d.next), same)
		}
	})
}
