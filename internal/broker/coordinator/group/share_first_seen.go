package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// A sighting is what a topic name stood for when a share group first subscribed to it.
// share.auto.offset.reset applies only to those partitions. Any other partition of that name, added
// or in a topic that was created later, holds only records that are newer than the subscription.
type sighting struct {
	name       string
	topic      ids.TopicID // zero if there was no such topic
	partitions int32
}

// sightings are in the order in which they were made. The slice is replaced, never changed.
type sightings []sighting

const (
	// tagSightings is Moldau's tagged field of ShareGroupStatePartitionMetadataValue.
	tagSightings     = 10_000
	sightingsVersion = 1
	// absentSightingsMax bounds the remembered names that no topic has, which clients choose freely.
	absentSightingsMax = 1000
	topicNameBytesMax  = 249
)

func (all sightings) byName() map[string]sighting {
	found := make(map[string]sighting, len(all))
	for _, s := range all {
		found[s.name] = s
	}
	return found
}

// with adds those of the sorted names that are new, and reports whether there were any.
func (all sightings) with(names []string, img *metadata.Image) (next sightings, changed bool) {
	known := all.byName()
	next = slices.Clone(all)
	for _, name := range names {
		if _, ok := known[name]; ok || len(name) > topicNameBytesMax {
			continue
		}
		s := sighting{name: name}
		if t, ok := img.Topic(name); ok {
			s.topic, s.partitions = t.ID, int32(len(t.Partitions))
		}
		next = append(next, s)
	}
	next = next.bounded(names, img)
	return next, !slices.Equal(next, all)
}

// bounded drops absent topics beyond absentSightingsMax, in place: first the oldest that are not
// among the sorted names, then the newest.
func (all sightings) bounded(names []string, img *metadata.Image) sightings {
	absent := func(s sighting) bool {
		_, exists := img.Topic(s.name)
		return !exists
	}
	excess := -absentSightingsMax
	for _, s := range all {
		if absent(s) {
			excess++
		}
	}
	drop := func(s sighting) bool {
		if excess <= 0 || !absent(s) {
			return false
		}
		excess--
		return true
	}
	all = slices.DeleteFunc(all, func(s sighting) bool {
		_, subscribed := slices.BinarySearch(names, s.name)
		return !subscribed && drop(s)
	})
	slices.Reverse(all)
	all = slices.DeleteFunc(all, drop)
	slices.Reverse(all)
	return all
}

// without forgets the names of topics, so that the group begins anew in them.
func (all sightings) without(topics []ids.TopicID, img *metadata.Image) sightings {
	return slices.DeleteFunc(slices.Clone(all), func(s sighting) bool {
		t, exists := img.Topic(s.name)
		return exists && slices.Contains(topics, t.ID)
	})
}

// startOffset returns where a group begins in a partition of the topic with the sighting's name.
// ids.NoOffset leaves that to share.auto.offset.reset.
func (s sighting) startOffset(key share.Key) ids.Offset {
	if key.Topic == s.topic && key.Partition < s.partitions {
		return ids.NoOffset
	}
	return 0
}

// unstarted returns the partitions that are newer than the group's subscription and have no state yet.
func (g *shareGroup) unstarted(img *metadata.Image) (keys []share.Key) {
	for _, s := range g.states.sightings {
		t, exists := img.Topic(s.name)
		if !exists {
			continue
		}
		initialized := g.states.initialized.topic(t.ID).partitions
		for number := range int32(len(t.Partitions)) {
			key := share.Key{Group: g.name, Topic: t.ID, Partition: number}
			if _, found := slices.BinarySearch(initialized, number); !found && s.startOffset(key) == 0 {
				keys = append(keys, key)
			}
		}
	}
	return keys
}

// encode returns the value of tagSightings, or nil for none.
func (all sightings) encode() []byte {
	if len(all) == 0 {
		return nil
	}
	b := kbin.AppendCompactArrayLen([]byte{sightingsVersion}, len(all))
	for _, s := range all {
		b = kbin.AppendCompactString(b, s.name)
		b = kbin.AppendUuid(b, s.topic)
		b = kbin.AppendInt32(b, s.partitions)
	}
	return b
}

// sightings reads the tagged fields of a record. If they have none, it returns implied.
func (r *valueReader) sightings(implied sightings) sightings {
	found := implied
	r.tags(func(tag uint32, field *valueReader) {
		if tag != tagSightings || field.Int8() != sightingsVersion {
			return
		}
		var all sightings
		for n := field.CompactArrayLen(); n > 0 && field.Ok(); n-- {
			all = append(all, sighting{name: field.CompactString(), topic: field.Uuid(), partitions: field.Int32()})
		}
		if field.Ok() {
			found = all
		}
	})
	return found
}
