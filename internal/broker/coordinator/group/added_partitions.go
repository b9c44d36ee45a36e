package group

import (
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// A group may choose to begin at the end of the partitions that it finds. But every record of a partition that is
// added later, or of a topic that is created again under the name, is newer than the group's start, and so is owed to it.

// firstAdded is the number of the first such partition of a topic. It is stored with each committed offset.
type firstAdded int32

const (
	addedUnknown firstAdded = 0
	allAdded     firstAdded = -1 // the topic was created again

	// lostTopicsMax is how many pairs of a group and a deleted topic a shard remembers.
	lostTopicsMax = 2000
)

func (f firstAdded) includes(partition int32) bool {
	return f != addedUnknown && partition >= int32(f)
}

// lostTopics remembers the topics that groups had offsets of when they were deleted. The zero value is empty.
type lostTopics struct {
	byGroup map[string]topicSet // no entry is empty
	order   []groupTopic        // the oldest first; may have some that are gone
}

type groupTopic struct{ group, topic string }

func (l *lostTopics) has(group, topic string) bool {
	_, lost := l.byGroup[group][topic]
	return lost
}

func (l *lostTopics) add(group, topic string) {
	if l.has(group, topic) {
		return
	}
	if len(l.order) == lostTopicsMax {
		l.remove(l.order[0].group, l.order[0].topic)
		l.order = l.order[1:]
	}
	if l.byGroup == nil {
		l.byGroup = make(map[string]topicSet)
	}
	if l.byGroup[group] == nil {
		l.byGroup[group] = make(topicSet)
	}
	l.byGroup[group][topic] = struct{}{}
	l.order = append(l.order, groupTopic{group: group, topic: topic})
}

func (l *lostTopics) remove(group, topic string) {
	delete(l.byGroup[group], topic)
	if len(l.byGroup[group]) == 0 {
		delete(l.byGroup, group)
	}
}

// firstAddedOf returns which partitions of a topic are newer than a group's start in it.
func (s *Shard) firstAddedOf(group string, t *metadata.Topic) firstAdded {
	for _, c := range s.offsets.groups[group][t.Name] {
		if !c.isOf(t.ID) {
			return allAdded
		}
		if c.added != addedUnknown {
			return c.added
		}
	}
	if s.gaps.lost.has(group, t.Name) {
		return allAdded
	}
	return addedUnknown
}

// firstAddedToCarry returns what a new commit is stored with.
func (s *Shard) firstAddedToCarry(key groupPartition) firstAdded {
	t, exists := s.image().Topic(key.tp.Topic)
	if !exists {
		return addedUnknown
	}
	var known firstAdded
	if old := s.offsetAt(key); old != nil && old.isOf(t.ID) {
		known = old.added
	} else {
		known = s.firstAddedOf(key.group, t)
	}
	if known == addedUnknown {
		return firstAdded(len(t.Partitions))
	}
	return known
}

// hasStarted reports whether a group has an offset in a partition of the topic with that id.
func (s *Shard) hasStarted(key groupPartition, topic ids.TopicID) bool {
	c := s.offsetAt(key)
	return c != nil && c.offset >= 0 && c.isOf(topic)
}

// unstarted returns the added partitions in which a group has no offset yet, sorted. It leaves out the topics that its members have left.
func (s *Shard) unstarted(group string) (partitions []ids.TopicPartition) {
	g, img := s.groups[group], s.image()
	if g == nil || s.share(group) != nil {
		return nil
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(s.offsets.groups[group])), maps.Keys(s.gaps.lost.byGroup[group]))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		t, exists := img.Topic(name)
		if !exists || !g.isEmpty() && !readsTopic(g, name) {
			continue
		}
		added := s.firstAddedOf(group, t)
		for number := range int32(len(t.Partitions)) {
			tp := ids.TopicPartition{Topic: name, Partition: number}
			if added.includes(number) && !s.hasStarted(groupPartition{group, tp}, t.ID) {
				partitions = append(partitions, tp)
			}
		}
	}
	return partitions
}
