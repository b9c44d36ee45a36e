package handler

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// updateForLink serves a group of an OffsetFetch that carries another node's update, and reports whether it does.
func (h *Handlers) updateForLink(x *server.Exchange, g *kmsg.OffsetFetchRequestGroup, answer func(kmsg.OffsetFetchResponseGroup)) bool {
	if _, node := x.Conn.Node(); !node {
		return false
	}
	update, _ := linkapi.GroupUpdateField.Get(&g.UnknownTags) // the sender misses the state in the response
	if update == nil {
		return false
	}
	out := kmsg.OffsetFetchResponseGroup{Group: g.Group}
	h.askForLink(&group.LinkUpdate{Group: g.Group, GroupUpdate: *update}, func(state linkapi.GroupState, err error) {
		out.ErrorCode = code(err)
		linkapi.GroupStateField.Set(&out.UnknownTags, state)
		answer(out)
	})
	return true
}

func (h *Handlers) askForLink(req *group.LinkUpdate, answer func(linkapi.GroupState, error)) {
	h.Groups.Request(h.coordinatorPartition(&groupCoordinator, req.Group), req, false, func(response any, err error) {
		state, _ := response.(linkapi.GroupState)
		answer(state, err)
	})
}

// askAfterHandOver is askGroup for an OffsetFetch of one group. If that names partitions which a link copies, the
// consumer may just have left the source, so its last offsets are fetched from there first.
func (h *Handlers) askAfterHandOver(x *server.Exchange, message *kmsg.OffsetFetchRequest, answer func(any, error)) {
	name := message.Groups[0].Group
	copied := h.copiedPartitions(message.Groups[0].Topics)
	if len(copied) == 0 {
		h.askGroup(x, name, message, false, answer)
		return
	}
	ctx := x.Context()
	h.askForLink(&group.LinkUpdate{Group: name}, func(state linkapi.GroupState, err error) {
		if err != nil {
			answer(nil, err)
			return
		}
		go func() {
			pending := h.Links.HandOver(ctx, name, state, copied)
			h.askGroup(x, name, message, false, func(response any, err error) {
				if fetched, ok := response.(*kmsg.OffsetFetchResponse); ok && len(pending) > 0 {
					h.withhold(x, &fetched.Groups[0], pending, message.RequireStable)
				}
				answer(response, err)
			})
		}()
	})
}

// copiedPartitions returns those of the named partitions that a link copies, each once.
func (h *Handlers) copiedPartitions(topics []kmsg.OffsetFetchRequestGroupTopic) (copied []linkapi.Place) {
	for i := range topics {
		t, ok := h.PendingImage().Topic(topics[i].Topic)
		if !ok || t.Link == nil || !t.Link.State.Copies() {
			continue
		}
		for _, partition := range topics[i].Partitions {
			if partition >= 0 && int(partition) < len(t.Partitions) {
				copied = append(copied, linkapi.Place{Topic: t.ID, Partition: partition})
			}
		}
	}
	return slices.DeleteFunc(copied, again[linkapi.Place]())
}

// withhold makes the client ask again. Only one that asks for stable offsets knows an error for single partitions.
func (h *Handlers) withhold(x *server.Exchange, g *kmsg.OffsetFetchResponseGroup, pending []linkapi.Place, stable bool) {
	if !stable && g.ErrorCode == 0 {
		g.Topics = nil
		if g.ErrorCode = notCoordinator(x); g.ErrorCode == kerr.NotCoordinator.Code {
			g.ErrorCode = kerr.CoordinatorLoadInProgress.Code
		}
		return
	}
	withheld := make(map[ids.TopicPartition]bool, len(pending))
	for _, at := range pending {
		if t, ok := h.PendingImage().TopicByID(at.Topic); ok {
			withheld[ids.TopicPartition{Topic: t.Name, Partition: at.Partition}] = true
		}
	}
	for _, t := range g.Topics {
		for i, p := range t.Partitions {
			if withheld[ids.TopicPartition{Topic: t.Topic, Partition: p.Partition}] {
				t.Partitions[i] = noOffset(p.Partition, kerr.UnstableOffsetCommit.Code)
			}
		}
	}
}
