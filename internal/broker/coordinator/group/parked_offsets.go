package group

import (
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// The offsets of a deleted topic stay while the topic is retained (ADR 0067). Their topic id keeps them from
// applying to a new topic of the name. But records are keyed by name, so a commit for the new topic first
// parks the old offset, under a name that no topic can have.

const parkedSeparator = "/"

func parkedName(topic string, id ids.TopicID) string { return topic + parkedSeparator + id.String() }

func isParked(name string) bool { return strings.Contains(name, parkedSeparator) }

// of returns the offset of a partition of the topic with a name and an id, or nil. After an undelete it may still be parked.
func (g groupOffsets) of(topic string, id ids.TopicID, partition int32) *committedOffset {
	if c := g[topic][partition]; c != nil && c.isOf(id) {
		return c
	}
	return g[parkedName(topic, id)][partition]
}

// topicNames returns, in order, the topics that have offsets, parked or not.
func (g groupOffsets) topicNames() []string {
	names := make([]string, 0, len(g))
	for name := range g {
		topic, _, _ := strings.Cut(name, parkedSeparator)
		names = append(names, topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// partitions returns, in order, the partitions of a topic that may have an offset, parked or not.
func (g groupOffsets) partitions(topic string, id ids.TopicID) []int32 {
	numbers := slices.Collect(maps.Keys(g[topic]))
	numbers = slices.AppendSeq(numbers, maps.Keys(g[parkedName(topic, id)]))
	slices.Sort(numbers)
	return slices.Compact(numbers)
}

func (s *Shard) isRetained(id ids.TopicID) bool {
	_, retained := s.image().RetainedTopic(id)
	return retained
}

// park returns the record, if any, that must precede one that replaces an offset with one for the topic id next.
func (s *Shard) park(key groupPartition, next ids.TopicID) []runtime.Record {
	old := s.offsetAt(key)
	if old == nil || old.topicID == next || !s.isRetained(old.topicID) {
		return nil
	}
	return []runtime.Record{offsetRecord(key.group, parkedName(key.tp.Topic, old.topicID), key.tp.Partition, *old)}
}

// settleParked returns the records that move parked offsets back or remove them, as many as one batch should have.
func (s *Shard) settleParked() []runtime.Record {
	records, img := offsetRecords{limit: s.expiryBytes() / 2}, s.image()
	for _, group := range slices.Sorted(maps.Keys(s.offsets.groups)) {
		topics := s.offsets.groups[group]
		for _, name := range topics.parkedNames() {
			for _, partition := range slices.Sorted(maps.Keys(topics[name])) {
				if records.full() {
					return records.list
				}
				for _, r := range s.unpark(img, group, name, partition) {
					records.add(r)
				}
			}
		}
	}
	s.offsets.unsettled = len(records.list) > 0 // they may be refused
	return records.list
}

func (g groupOffsets) parkedNames() (names []string) {
	for name := range g {
		if isParked(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func (s *Shard) unpark(img *metadata.Image, group, parked string, partition int32) []runtime.Record {
	c := s.offsets.get(group, parked, partition)
	if _, retained := img.RetainedTopic(c.topicID); retained {
		return nil
	}
	tombstone := offsetTombstone(group, parked, partition)
	t, exists := img.TopicByID(c.topicID)
	if !exists {
		return []runtime.Record{tombstone}
	}
	key := groupPartition{group, ids.TopicPartition{Topic: t.Name, Partition: partition}}
	if later := s.offsetAt(key); later != nil && later.topicID == t.ID {
		return []runtime.Record{tombstone}
	}
	if s.pending.has(group, t.Name, partition) {
		return nil // a record would supersede the pending commit
	}
	return append(s.park(key, t.ID), offsetRecord(group, t.Name, partition, *c), tombstone)
}
