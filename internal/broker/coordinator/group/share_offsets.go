package group

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// idleShareGroup returns a share group whose offsets may be changed.
func (s *Shard) idleShareGroup(name string, create bool) (*shareGroup, error) {
	g, err := s.findShareGroup(name, create)
	switch {
	case err != nil:
		return nil, err
	case !g.isEmpty():
		return nil, refuse(kerr.NonEmptyGroup, fmt.Sprintf("share group %s has members; stop them first", name))
	case g.sending != nil:
		return nil, errShareBusy
	}
	return g, nil
}

// alterShareOffsets: v0. It creates the group if there is none, and forgets all progress beyond the
// new start offsets.
func (s *Shard) alterShareOffsets(ev *event, t runtime.Ticket, m *kmsg.AlterShareGroupOffsetsRequest) {
	resp := kmsg.NewPtrAlterShareGroupOffsetsResponse()
	done := func(ev *event, err error) {
		if err != nil {
			resp.ErrorCode, resp.ErrorMessage, resp.Topics = errorCode(err), errorMessage(err), nil
		}
		ev.reply(t, resp)
	}
	g, err := s.idleShareGroup(m.GroupID, true)
	if err != nil {
		done(ev, err)
		return
	}
	change, altered := &ShareStateChange{done: done}, newAssignmentBuilder()
	var names []string
	for i := range m.Topics {
		before := len(change.Requests)
		resp.Topics = append(resp.Topics, s.alterShareTopic(g, &m.Topics[i], change))
		if len(change.Requests) > before {
			names = append(names, m.Topics[i].Topic)
		}
	}
	for _, r := range change.Requests {
		altered.add(r.Key.Topic, r.Key.Partition, 0)
	}
	change.initialize = altered.build()
	meanwhile := g.states
	meanwhile.sightings, _ = meanwhile.sightings.with(withoutDuplicates(names), s.image())
	meanwhile.initializing = meanwhile.initializing.with(change.initialize.without(meanwhile.initialized))
	ev.write(g.epochRecord(g.epoch+1, g.metadataHash)) // the new state epoch
	s.sendShareChange(ev, g, meanwhile, change)
}

func (s *Shard) alterShareTopic(g *shareGroup, t *kmsg.AlterShareGroupOffsetsRequestTopic, change *ShareStateChange) kmsg.AlterShareGroupOffsetsResponseTopic {
	out := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic}
	topic, known := s.image().Topic(t.Topic)
	if known {
		out.TopicID = topic.ID
	}
	for _, p := range t.Partitions {
		var err error
		switch {
		case !known || p.Partition < 0 || int(p.Partition) >= len(topic.Partitions):
			err = refuse(kerr.UnknownTopicOrPartition, "there is no such partition")
		case p.StartOffset < 0:
			err = refuse(kerr.InvalidRequest, "a start offset must not be negative; delete the topic's offsets to start anew")
		case slices.Contains(g.states.deleting, topic.ID):
			err = refuse(kerr.InvalidRequest, "a deletion of this topic's offsets has failed; repeat it first")
		default:
			change.Requests = append(change.Requests, share.Request{
				Op: share.Initialize, Key: share.Key{Group: g.name, Topic: topic.ID, Partition: p.Partition},
				State: share.State{StateEpoch: g.epoch + 1, Start: ids.Offset(p.StartOffset)},
			})
		}
		out.Partitions = append(out.Partitions, kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition, ErrorCode: errorCode(err), ErrorMessage: errorMessage(err)})
	}
	return out
}

// deleteShareOffsets: v0
func (s *Shard) deleteShareOffsets(ev *event, t runtime.Ticket, m *kmsg.DeleteShareGroupOffsetsRequest) {
	resp := kmsg.NewPtrDeleteShareGroupOffsetsResponse()
	done := func(ev *event, err error) {
		if err != nil {
			resp.ErrorCode, resp.ErrorMessage, resp.Topics = errorCode(err), errorMessage(err), nil
		}
		ev.reply(t, resp)
	}
	g, err := s.idleShareGroup(m.GroupID, false)
	if err != nil {
		done(ev, err)
		return
	}
	var topics []ids.TopicID
	for _, asked := range m.Topics {
		out := kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: asked.Topic}
		switch topic, ok := s.image().Topic(asked.Topic); {
		case !ok:
			out.ErrorCode, out.ErrorMessage = kerr.UnknownTopicOrPartition.Code, new("there is no such topic")
		case !g.states.mayHave(topic.ID):
			out.ErrorCode, out.ErrorMessage = kerr.UnknownTopicOrPartition.Code, new("the group has no offsets for this topic")
		default:
			out.TopicID, topics = topic.ID, append(topics, topic.ID)
		}
		resp.Topics = append(resp.Topics, out)
	}
	if len(topics) == 0 {
		done(ev, nil)
		return
	}
	s.deleteShareState(ev, g, topics, &ShareStateChange{done: done})
}

func (s *shareStates) mayHave(id ids.TopicID) bool {
	return len(s.initialized.topic(id).partitions) > 0 || len(s.initializing.topic(id).partitions) > 0 || slices.Contains(s.deleting, id)
}
