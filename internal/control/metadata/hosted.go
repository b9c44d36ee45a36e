package metadata

import (
	"iter"
	"slices"

	"github.com/moldau/moldau/internal/base/ordered"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Hosted is the part of an image of which one node has replicas. With it, the node's periodic work
// does not grow with the cluster. Like an Image, it never changes.
type Hosted struct {
	Image *Image
	Node  ids.NodeID
	// LeaderEpoch is the highest of any partition of the cluster, in Image or in one that After was given before.
	LeaderEpoch ids.LeaderEpoch
	// Generation rises when the node gains or loses a replica, or one of its topics gains partitions.
	Generation int64

	topics ordered.Map[hostedTopic] // by name; nodes are shared with the Hosted before
}

type hostedTopic struct {
	topic   *Topic
	numbers []int32 // sorted, and not empty
}

// HostedBy visits every partition of the image. After follows it at less cost.
func (img *Image) HostedBy(node ids.NodeID) *Hosted {
	return (&Hosted{Node: node}).After(Between(nil, img))
}

// After returns what the node hosts after an applied delta, whose base must be h.Image.
func (h *Hosted) After(d *Delta) *Hosted {
	next := *h
	next.Image = d.next
	if len(d.topics) == 0 {
		return &next
	}
	next.topics = h.topics.Copy()
	for _, c := range d.topics { // first, since a new topic may have the name
		if c.before != nil && c.now == nil {
			next.remove(c.before.Name)
		}
	}
	for _, c := range d.topics {
		if c.now != nil {
			next.update(c)
		}
	}
	return &next
}

func (h *Hosted) remove(name string) {
	if h.topics.Delete(name) {
		h.Generation++
	}
}

func (h *Hosted) update(c *topicChange) {
	old, had := h.topics.Get(c.now.Name)
	var before []*Partition
	if c.before != nil {
		before = c.before.Partitions
	}
	moved := len(before) != len(c.now.Partitions)
	for i, p := range c.now.Partitions {
		if i >= len(before) || before[i] != p {
			h.LeaderEpoch = max(h.LeaderEpoch, p.LeaderEpoch)
			moved = moved || h.has(p) != h.has(before[i])
		}
	}
	numbers := old.numbers
	if moved {
		numbers = h.numbersIn(c.now)
	}
	if len(numbers) == 0 {
		if had {
			h.remove(c.now.Name)
		}
		return
	}
	h.topics.Set(c.now.Name, hostedTopic{topic: c.now, numbers: numbers})
	if moved {
		h.Generation++
	}
}

func (h *Hosted) has(p *Partition) bool { return slices.Contains(p.Replicas, h.Node) }

func (h *Hosted) numbersIn(t *Topic) (numbers []int32) {
	for i, p := range t.Partitions {
		if h.has(p) {
			numbers = append(numbers, int32(i))
		}
	}
	return slices.Clip(numbers)
}

// Topics returns the topics of which the node has replicas, by name, and the sorted numbers of those partitions.
func (h *Hosted) Topics() iter.Seq2[*Topic, []int32] {
	return func(yield func(*Topic, []int32) bool) {
		h.topics.Scan(func(_ string, t hostedTopic) bool { return yield(t.topic, t.numbers) })
	}
}
