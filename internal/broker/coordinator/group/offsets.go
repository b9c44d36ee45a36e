package group

import (
	"maps"
	"slices"
	"time"
	"unique"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	noOffset      int64 = -1
	noLeaderEpoch int32 = -1
	noTimestamp   int64 = -1
)

// offsetStore has the committed offsets of a shard. Only replayed records change them. The zero value has none.
type offsetStore struct {
	groups    map[string]groupOffsets  // no entry is empty
	nextCheck time.Time                // when offsets expire next; zero until expireOffsets says
	deleted   map[string][]ids.TopicID // topics of which offsets may be left: the ids that were deleted of each name
	retained  map[ids.TopicID]bool     // those of deleted that were retained at their deletion
	// settleParked may have work to do if both are set.
	hasParked, unsettled bool
}

// groupOffsets has the offsets of a group by topic. No entry is empty.
type groupOffsets map[string]topicOffsets

// topicOffsets has the offsets of a topic by partition. They are pointers because a map makes room
// for eight entries at once, and most groups read few partitions of a topic.
type topicOffsets map[int32]*committedOffset

// committedOffset is what a group has committed for a partition. Java: OffsetAndMetadata.
type committedOffset struct {
	offset            int64
	commitTimestampMs int64
	expireTimestampMs int64 // noTimestamp where the broker's retention decides
	metadata          string
	gaps              storedGaps
	topicID           ids.TopicID // zero where the commit did not say
	leaderEpoch       int32       // noLeaderEpoch where the commit did not say
	added             firstAdded
	epochs            epochLimit
	mark              linkMark
}

// storedGaps are gaps as wire.EncodeGaps has them. Few offsets have any, so they take one word, where a string takes two.
type storedGaps struct{ text unique.Handle[string] }

func storeGaps(encoded string) storedGaps {
	if encoded == "" {
		return storedGaps{}
	}
	return storedGaps{text: unique.Make(encoded)}
}

func (g storedGaps) String() string {
	if g == (storedGaps{}) {
		return ""
	}
	return g.text.Value()
}

// isOf reports whether the offset applies to a topic, whose id is zero if it does not exist. A
// coordinator that was not loaded when a topic was deleted still has its offsets.
func (c *committedOffset) isOf(topic ids.TopicID) bool {
	return c.topicID == topic || c.topicID.IsZero()
}

func (s *offsetStore) get(group, topic string, partition int32) *committedOffset {
	return s.groups[group][topic][partition]
}

func (s *offsetStore) put(group, topic string, partition int32, c committedOffset) {
	if s.groups == nil {
		s.groups = make(map[string]groupOffsets)
	}
	topics, ok := s.groups[group]
	if !ok {
		topics = make(groupOffsets)
		s.groups[group] = topics
	}
	partitions, ok := topics[topic]
	if !ok {
		partitions = make(topicOffsets)
		s.hasParked = s.hasParked || isParked(topic)
		topics[topic] = partitions
	}
	if old, ok := partitions[partition]; ok {
		*old = c
	} else {
		partitions[partition] = &c
	}
}

func (s *offsetStore) remove(group, topic string, partition int32) {
	topics := s.groups[group]
	partitions := topics[topic]
	delete(partitions, partition)
	if len(partitions) == 0 {
		delete(topics, topic)
	}
	if len(topics) == 0 {
		delete(s.groups, group)
	}
}

// replayOffset takes a record of a committed offset; value is nil for a tombstone. Who commits without being a
// member has no other record of its group: the group begins here.
func (s *Shard) replayOffset(key *kmsg.OffsetCommitKey, value *kmsg.OffsetCommitValue, timestampMs int64) error {
	at := groupPartition{key.Group, ids.TopicPartition{Topic: key.Topic, Partition: key.Partition}}
	if value == nil {
		s.removeOffset(at, timestampMs)
		s.pending.remove(key.Group, at.tp)
		return nil
	}
	s.ensureGroup(key.Group)
	s.storeOffset(at, offsetOf(value))
	supersede(s.pending.of(key.Group, key.Topic, key.Partition))
	return nil
}

func offsetOf(value *kmsg.OffsetCommitValue) committedOffset {
	return committedOffset{
		offset:            value.Offset,
		commitTimestampMs: value.CommitTimestamp,
		expireTimestampMs: value.ExpireTimestamp,
		metadata:          value.Metadata,
		gaps:              storeGaps(string(storedField(value, gapsTag))),
		added:             firstAdded(decodeNumber(storedField(value, firstAddedTag))),
		epochs:            epochLimit(decodeNumber(storedField(value, epochLimitTag))),
		mark:              linkMark(decodeNumber(storedField(value, linkMarkTag))),
		topicID:           value.TopicID,
		leaderEpoch:       value.LeaderEpoch,
	}
}

// offsetTombstones returns the records that remove every offset of a group, or more than a batch takes.
func (s *Shard) offsetTombstones(group string) []runtime.Record {
	topics := s.offsets.groups[group]
	records := offsetRecords{limit: s.limit()}
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		for _, partition := range slices.Sorted(maps.Keys(topics[topic])) {
			if records.full() {
				return records.list
			}
			records.add(offsetTombstone(group, topic, partition))
		}
	}
	for _, tp := range s.pending.partitions(group) {
		if !records.full() && s.offsets.get(group, tp.Topic, tp.Partition) == nil {
			records.add(offsetTombstone(group, tp.Topic, tp.Partition))
		}
	}
	return records.list
}

// topicsDeleted returns the records that remove the offsets of topics in every group, or as many of them as one batch
// should have: expireOffsets returns the others, and again what could not be written. An offset that was committed for another
// life of the topic stays; one that does not say which is taken to be of this one. Those of a retained topic stay too.
func (s *Shard) topicsDeleted(t *TopicsDeleted) []runtime.Record {
	s.offsets.unsettled = true
	if s.offsets.deleted == nil {
		s.offsets.deleted = make(map[string][]ids.TopicID, len(t.Topics))
		s.offsets.retained = make(map[ids.TopicID]bool, len(t.Retained))
	}
	for _, id := range t.Retained {
		s.offsets.retained[id] = true
	}
	for _, gone := range t.Topics {
		s.offsets.deleted[gone.Name] = append(s.offsets.deleted[gone.Name], gone.ID)
	}
	return s.removeDeleted()
}

func (s *Shard) removeDeleted() []runtime.Record {
	var records []runtime.Record
	bytes, bytesMax := 0, s.expiryBytes()
	for _, group := range slices.Sorted(maps.Keys(s.offsets.groups)) {
		for _, topic := range s.offsets.deletedOf(group) {
			partitions := s.offsets.groups[group][topic]
			for _, partition := range slices.Sorted(maps.Keys(partitions)) {
				if !s.offsets.isDeleted(topic, partitions[partition].topicID) || s.pendingOfLiveTopic(group, topic, partition) {
					continue
				}
				r, needed := s.afterDeletion(group, topic, partition)
				if !needed {
					continue
				}
				if bytes += len(r.Key) + len(r.Value) + recordOverheadMax; bytes > bytesMax && len(records) > 0 {
					return records
				}
				records = append(records, r)
			}
		}
	}
	if len(records) == 0 { // else they may be refused
		s.offsets.deleted = nil
		s.offsets.retained = nil
	}
	return records
}

// afterDeletion returns the record for an offset of a deleted topic. If the topic may come back, the offset only needs its id.
func (s *Shard) afterDeletion(group, topic string, partition int32) (r runtime.Record, needed bool) {
	c := *s.offsets.get(group, topic, partition)
	needed = c.topicID.IsZero()
	if needed {
		c.topicID = s.offsets.deleted[topic][0]
	}
	if _, kept := s.image().KeptTopic(c.topicID); kept && s.offsets.retained[c.topicID] {
		return offsetRecord(group, topic, partition, c), needed
	}
	return offsetTombstone(group, topic, partition), true
}

// deletedOf returns the names of deleted topics that a group has offsets of, in order. It goes through whichever are fewer, the
// topics of the group or those that were deleted: there may be many groups, and many of both.
func (s *offsetStore) deletedOf(group string) []string {
	var names []string
	topics := s.groups[group]
	if len(topics) < len(s.deleted) {
		names = common(topics, s.deleted)
	} else {
		names = common(s.deleted, topics)
	}
	slices.Sort(names)
	return names
}

// common returns the names in fewer that are in more, too.
func common[A, B any](fewer map[string]A, more map[string]B) []string {
	var names []string
	for name := range fewer {
		if _, ok := more[name]; ok {
			names = append(names, name)
		}
	}
	return names
}

// isDeleted tells whether an offset that was committed for id goes with the deleted topic of that name.
func (s *offsetStore) isDeleted(name string, id ids.TopicID) bool {
	return slices.ContainsFunc(s.deleted[name], func(gone ids.TopicID) bool { return sameTopic(id, gone) })
}

// sameTopic tells whether two ids of one name can be of one topic; the zero id can be of any.
func sameTopic(a, b ids.TopicID) bool { return a == b || a.IsZero() || b.IsZero() }
