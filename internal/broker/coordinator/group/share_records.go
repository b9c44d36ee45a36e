package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// The types of the records of share groups, which are the versions of their keys.
const (
	shareMemberType      = 10
	shareGroupType       = 11
	shareTargetEpochType = 12
	shareTargetType      = 13
	shareCurrentType     = 14
	sharePartitionsType  = 15
)

type shareKey struct {
	kind          int16
	group, member string
}

func (k *shareKey) hasMember() bool {
	return k.kind == shareMemberType || k.kind == shareTargetType || k.kind == shareCurrentType
}

func decodeShareKey(key []byte) (*shareKey, error) {
	r := kbin.Reader{Src: key}
	k := &shareKey{kind: r.Int16(), group: r.String()}
	if k.hasMember() {
		k.member = r.String()
	}
	if !r.Ok() {
		return nil, fmt.Errorf("share group record key (type %d, %d bytes): %w", k.kind, len(key), kbin.ErrNotEnoughData)
	}
	return k, nil
}

func (g *shareGroup) record(kind int16, member string, value []byte) runtime.Record {
	key := kbin.AppendString(kbin.AppendInt16(nil, kind), g.name)
	if (&shareKey{kind: kind}).hasMember() {
		key = kbin.AppendString(key, member)
	}
	return runtime.Record{Key: key, Value: value}
}

func (g *shareGroup) epochRecord(epoch int32, metadataHash int64) runtime.Record {
	return g.record(shareGroupType, "", append(kbin.AppendInt64(kbin.AppendInt32(beginValue(), epoch), metadataHash), 0))
}

func (g *shareGroup) memberRecord(m *shareMember) runtime.Record {
	b := kbin.AppendCompactNullableString(beginValue(), m.rackID)
	b = kbin.AppendCompactString(kbin.AppendCompactString(b, m.clientID), m.clientHost)
	return g.record(shareMemberType, m.id, append(appendStrings(b, m.topics), 0))
}

func (g *shareGroup) targetEpochRecord(epoch int32, timestampMs int64) runtime.Record {
	return g.record(shareTargetEpochType, "", appendTag(kbin.AppendInt32(beginValue(), epoch), tagTargetTimestamp, kbin.AppendInt64(nil, timestampMs)))
}

func (g *shareGroup) targetRecord(member string, target assignment) runtime.Record {
	return g.record(shareTargetType, member, append(appendPartitions(beginValue(), target), 0))
}

func (g *shareGroup) currentRecord(m *shareMember) runtime.Record {
	b := kbin.AppendInt32(kbin.AppendInt32(beginValue(), m.epoch), m.previousEpoch)
	return g.record(shareCurrentType, m.id, append(appendPartitions(kbin.AppendInt8(b, int8(memberStable)), m.assigned), 0))
}

// statesRecord leaves out deleted topics that are not retained, whose state goes with them.
func (g *shareGroup) statesRecord(states shareStates, img *metadata.Image) runtime.Record {
	deleting := make(assignment, len(states.deleting))
	for i, id := range states.deleting {
		deleting[i].topic = id
	}
	b := beginValue()
	for _, list := range []assignment{states.initializing, states.initialized, deleting} {
		list = slices.DeleteFunc(slices.Clone(list), func(t topicPartitions) bool {
			_, exists := img.KeptTopic(t.topic)
			return !exists
		})
		b = kbin.AppendCompactArrayLen(b, len(list))
		for _, t := range list {
			topic, _ := img.KeptTopic(t.topic)
			if b = kbin.AppendCompactString(append(b, t.topic[:]...), topic.Name); t.partitions != nil {
				b = appendInts(b, t.partitions)
			}
			b = append(b, 0)
		}
	}
	return g.record(sharePartitionsType, "", appendTag(b, tagSightings, states.sightings.encode()))
}

// tombstones remove a group that has no members.
func (g *shareGroup) tombstones() []runtime.Record {
	return []runtime.Record{g.record(shareTargetEpochType, "", nil), g.record(sharePartitionsType, "", nil), g.record(shareGroupType, "", nil)}
}

func (s *Shard) replayShareRecord(k *shareKey, value []byte) error {
	g := s.share(k.group)
	if value == nil {
		if g != nil {
			s.replayShareTombstone(g, k)
		}
		return nil
	}
	r := &valueReader{Reader: kbin.Reader{Src: value}}
	if version := r.Int16(); version != consumerValueVersion {
		return fmt.Errorf("record of type %d for share group %q has unknown version %d", k.kind, k.group, version)
	}
	if g == nil {
		g = newShareGroup(k.group)
	}
	if err := g.replay(k, r); err != nil {
		return fmt.Errorf("record of type %d for share group %q: %w", k.kind, k.group, err)
	}
	s.removeGroup(k.group) // an earlier group of the name, whose tombstones were compacted away
	s.supersede(k.group)
	s.groups[k.group] = g
	return nil
}

func (s *Shard) replayShareTombstone(g *shareGroup, k *shareKey) {
	switch k.kind {
	case shareGroupType:
		delete(s.groups, g.name)
	case shareMemberType:
		delete(g.members, k.member)
		s.timers.cancel(sessionKey(g.name, k.member))
	case shareTargetType:
		delete(g.target, k.member)
	}
}

// replay changes the group only if the value can be read to its end.
func (g *shareGroup) replay(k *shareKey, r *valueReader) error {
	m := shareMember{id: k.member}
	if have := g.members[k.member]; have != nil {
		m = *have
	}
	switch k.kind {
	case shareGroupType:
		epoch, hash := r.Int32(), r.Int64()
		return r.then(func() { g.epoch, g.metadataHash = epoch, hash })
	case shareMemberType:
		m.rackID, m.clientID, m.clientHost = r.CompactNullableString(), r.CompactString(), r.CompactString()
		m.topics = withoutDuplicates(r.strings())
		return r.then(func() { g.members[m.id] = &m })
	case shareTargetEpochType:
		epoch, timestampMs := r.targetEpoch()
		return r.then(func() { g.targetEpoch, g.targetMs = epoch, timestampMs })
	case shareTargetType:
		target := r.partitions(false)
		return r.then(func() { g.target[m.id] = target })
	case shareCurrentType:
		m.epoch, m.previousEpoch, _, m.assigned = r.Int32(), r.Int32(), r.Int8(), r.partitions(false)
		return r.then(func() { g.members[m.id] = &m })
	}
	implied := make(map[string]sighting) // for a record that Moldau 0.2.0 or Apache Kafka wrote
	states := shareStates{initializing: r.namedPartitions(implied), initialized: r.namedPartitions(implied)}
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		states.deleting = append(states.deleting, ids.TopicID(r.Uuid()))
		r.CompactString()
		r.tags(nil)
	}
	states.sightings = r.sightings(slices.SortedFunc(maps.Values(implied), func(a, b sighting) int { return strings.Compare(a.name, b.name) }))
	return r.then(func() { g.states = states })
}

// namedPartitions also notes in seen how many partitions each topic has at least.
func (r *valueReader) namedPartitions(seen map[string]sighting) assignment {
	b := newAssignmentBuilder()
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		topic, name, partitions := ids.TopicID(r.Uuid()), r.CompactString(), r.ints()
		r.tags(nil)
		for _, p := range partitions {
			b.add(topic, p, 0)
			seen[name] = sighting{name: name, topic: topic, partitions: max(p+1, seen[name].partitions)}
		}
	}
	return b.build()
}

// targetEpoch reads the target assignment metadata of a consumer group or a share group.
func (r *valueReader) targetEpoch() (epoch int32, timestampMs int64) {
	epoch = r.Int32()
	r.tags(func(tag uint32, field *valueReader) {
		if tag == tagTargetTimestamp {
			timestampMs = field.Int64()
		}
	})
	return epoch, timestampMs
}
