package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// ShareStateChange is what a shard sends to have share state created, reset or deleted. The sender
// carries out Requests, sets Err to the first error, and hands the change back to the shard.
type ShareStateChange struct {
	Requests []share.Request
	Err      error

	group      string
	initialize assignment    // becomes initialized
	deleted    []ids.TopicID // are no longer deleting
	dropGroup  bool
	// done replies to the administrator who has asked for the change; nil if a heartbeat caused it.
	done func(*event, error)
}

// errShareBusy keeps members and administrators away from a group whose state is being changed.
var errShareBusy = refuse(kerr.CoordinatorLoadInProgress, "the group's offsets are being changed; retry the request")

// sendShareChange writes the states that hold while a change is under way, and sends the change after them.
func (s *Shard) sendShareChange(ev *event, g *shareGroup, meanwhile shareStates, change *ShareStateChange) {
	change.group = g.name
	ev.write(g.statesRecord(meanwhile, s.image()))
	ev.out.Sends = append(ev.out.Sends, change)
	ev.after(func() { s.share(g.name).sending = change })
}

// shareStateChanged takes the result of a change. After a failure the partitions stay initializing
// or deleting, and the next heartbeat or request repeats the change.
func (s *Shard) shareStateChanged(ev *event, change *ShareStateChange) {
	g := s.share(change.group)
	g.sending = nil
	switch {
	case change.Err != nil:
		s.logger.Warn("cannot change the state of a share group", "group", g.name, "err", change.Err)
	case change.dropGroup:
		ev.write(g.tombstones()...)
	default:
		next := g.states
		next.initializing = next.initializing.without(change.initialize)
		next.initialized = next.initialized.with(change.initialize)
		next.deleting = slices.DeleteFunc(slices.Clone(next.deleting), func(id ids.TopicID) bool { return slices.Contains(change.deleted, id) })
		ev.write(g.statesRecord(next, s.image()))
		if !g.isEmpty() {
			s.bumpShare(ev, g, g.metadataHash, "partitions were initialized")
		}
	}
	if change.done != nil {
		change.done(ev, change.Err)
	}
}

// initializeShareState has state created for the partitions of topics that lack it, once any deletion
// that has failed is completed. It reports whether it has sent a change.
func (s *Shard) initializeShareState(ev *event, g *shareGroup, topics []string, epoch int32) bool {
	img := s.image()
	if len(g.states.deleting) > 0 {
		s.deleteShareState(ev, g, nil, new(ShareStateChange))
		return true
	}
	meanwhile, sighted := g.states, false
	meanwhile.sightings, sighted = g.states.sightings.with(topics, img)
	missing := partitionsOf(img, topics).without(g.states.initialized)
	if len(missing) == 0 {
		if sighted {
			ev.write(g.statesRecord(meanwhile, img))
		}
		return false
	}
	change, first := &ShareStateChange{initialize: missing}, meanwhile.sightings.byName()
	for _, key := range shareKeys(g.name, missing) {
		topic, _ := img.TopicByID(key.Topic)
		state := share.State{StateEpoch: epoch, Start: first[topic.Name].startOffset(key)}
		change.Requests = append(change.Requests, share.Request{Op: share.Initialize, Key: key, State: state})
	}
	meanwhile.initializing = meanwhile.initializing.with(missing)
	s.sendShareChange(ev, g, meanwhile, change)
	return true
}

// deleteShareState completes a change that deletes the state of topics, and of those that are
// deleting already.
func (s *Shard) deleteShareState(ev *event, g *shareGroup, topics []ids.TopicID, change *ShareStateChange) {
	change.deleted = slices.Concat(g.states.deleting, topics)
	slices.SortFunc(change.deleted, compareTopics)
	change.deleted = slices.Compact(change.deleted)
	for _, id := range change.deleted {
		if t, ok := s.image().KeptTopic(id); ok { // the share coordinator cleans up after deleted topics
			for p := range t.Partitions {
				change.Requests = append(change.Requests, share.Request{Op: share.Delete, Key: share.Key{Group: g.name, Topic: id, Partition: int32(p)}})
			}
		}
	}
	stays := func(id ids.TopicID, _ int32) bool { return !slices.Contains(change.deleted, id) }
	meanwhile := shareStates{deleting: change.deleted, sightings: g.states.sightings.without(change.deleted, s.image())}
	meanwhile.initializing, _ = g.states.initializing.split(stays)
	meanwhile.initialized, _ = g.states.initialized.split(stays)
	s.sendShareChange(ev, g, meanwhile, change)
}

func (s *Shard) deleteShareGroup(ev *event, g *shareGroup, done func(*event, error)) {
	if g.sending != nil {
		done(ev, errShareBusy)
		return
	}
	var topics []ids.TopicID
	for _, t := range slices.Concat(g.states.initializing, g.states.initialized) {
		topics = append(topics, t.topic)
	}
	s.deleteShareState(ev, g, topics, &ShareStateChange{dropGroup: true, done: done})
}

// partitionsOf returns all partitions of the topics that exist.
func partitionsOf(img *metadata.Image, topics []string) assignment {
	var all assignment
	for _, name := range topics {
		if t, ok := img.Topic(name); ok {
			partitions := make([]int32, len(t.Partitions))
			for p := range partitions {
				partitions[p] = int32(p)
			}
			all = append(all, topicPartitions{topic: t.ID, partitions: partitions})
		}
	}
	slices.SortFunc(all, func(a, b topicPartitions) int { return compareTopics(a.topic, b.topic) })
	return all
}

// without returns the partitions of a that are not in b.
func (a assignment) without(b assignment) assignment {
	kept, _ := a.split(func(id ids.TopicID, p int32) bool { return !b.topic(id).has(p) })
	return kept
}

// with returns the partitions of both.
func (a assignment) with(b assignment) assignment {
	all := newAssignmentBuilder()
	for _, t := range slices.Concat(a, b) {
		for _, p := range t.partitions {
			all.add(t.topic, p, 0)
		}
	}
	return all.build()
}
