package handler

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// OffsetCommit: v2-v10
//
//	v5 without retention time (KIP-211); v6 leader epoch (KIP-320); v7 static members (KIP-345);
//	v9 member epochs (KIP-848); v10 topic ids (KIP-848)
func init() {
	register(API{
		Key: kmsg.OffsetCommit, Min: 2, Max: 10, serve: offsetCommit,
		// Behind a JoinGroup, a commit would be checked against the generation that the join ends.
		overlap: server.OverlapAppends,
		Rights:  "Read on the group and on each topic",
	})
}

// topicIDsSince is the first version of OffsetCommit and OffsetFetch that names topics by their ids.
const topicIDsSince = 10

func offsetCommit(h *Handlers, x *server.Exchange) {
	req := kmsg.NewPtrOffsetCommitRequest()
	if !decode(x, req) {
		return
	}
	a := h.access(x)
	if err := a.check(acl.Read, acl.Group, req.Group); err != nil {
		reply(x, commitFailed(req, err))
		return
	}
	refused := h.keepCommitable(x, a, req)
	if len(req.Topics) == 0 {
		reply(x, refused)
		return
	}
	toGroup(h, x, req.Group, req, func(resp *kmsg.OffsetCommitResponse, err error) {
		reply(x, commitResponse(req, refused, resp, err))
	})
}

// keepCommitable removes the partitions that do not exist or that the client may not read from req, and returns their response.
func (h *Handlers) keepCommitable(x *server.Exchange, a *access, req *kmsg.OffsetCommitRequest) (refused *kmsg.OffsetCommitResponse) {
	if slices.ContainsFunc(req.Topics, func(t kmsg.OffsetCommitRequestTopic) bool { return h.committed(&t, req.Version) == nil }) {
		h.catchUp(x)
	}
	refused = kmsg.NewPtrOffsetCommitResponse()
	known := req.Topics[:0:0]
	for _, t := range req.Topics {
		if t.Partitions = h.commitable(a, &t, req.Version, refused); len(t.Partitions) > 0 {
			known = append(known, t)
		}
	}
	req.Topics = known
	return refused
}

// commitResponse joins refused with the coordinator's response to req, or with its error.
func commitResponse(req *kmsg.OffsetCommitRequest, refused, resp *kmsg.OffsetCommitResponse, err error) *kmsg.OffsetCommitResponse {
	if err != nil {
		resp = commitFailed(req, err)
	}
	return mergeCommits(refused, resp)
}

// commitFailed returns the response that gives every partition of req the same error.
func commitFailed(req *kmsg.OffsetCommitRequest, err error) *kmsg.OffsetCommitResponse {
	resp := kmsg.NewPtrOffsetCommitResponse()
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			answerCommit(resp, &req.Topics[i], req.Topics[i].Partitions[j].Partition, code(err))
		}
	}
	return resp
}

// committed returns the topic that offsets are committed of, nil where this broker does not know it, or not yet.
func (h *Handlers) committed(t *kmsg.OffsetCommitRequestTopic, version int16) *metadata.Topic {
	img := h.PendingImage()
	topic, found := img.Topic(t.Topic)
	if version >= topicIDsSince {
		topic, found = img.TopicByID(t.TopicID)
	}
	if !found {
		return nil
	}
	return topic
}

// commitable returns the partitions of t that there are, fills its name in, and refuses the others.
func (h *Handlers) commitable(a *access, t *kmsg.OffsetCommitRequestTopic, version int16, refused *kmsg.OffsetCommitResponse) []kmsg.OffsetCommitRequestTopicPartition {
	topic, none := h.committed(t, version), kerr.UnknownTopicOrPartition.Code
	if version >= topicIDsSince {
		none = kerr.UnknownTopicID.Code
	}
	if topic != nil {
		t.Topic, t.TopicID = topic.Name, topic.ID
	}
	if topic != nil || version < topicIDsSince {
		if err := a.check(acl.Read, acl.Topic, t.Topic); err != nil {
			topic, none = nil, code(err)
		}
	}
	var known []kmsg.OffsetCommitRequestTopicPartition
	for _, p := range t.Partitions {
		switch {
		case topic == nil:
			answerCommit(refused, t, p.Partition, none)
		case p.Partition < 0 || int(p.Partition) >= len(topic.Partitions):
			answerCommit(refused, t, p.Partition, kerr.UnknownTopicOrPartition.Code)
		default:
			known = append(known, p)
		}
	}
	return known
}

// answerCommit adds the answer about one partition of t.
func answerCommit(resp *kmsg.OffsetCommitResponse, t *kmsg.OffsetCommitRequestTopic, partition int32, errorCode int16) {
	p := kmsg.NewOffsetCommitResponseTopicPartition()
	p.Partition, p.ErrorCode = partition, errorCode
	if n := len(resp.Topics); n == 0 || resp.Topics[n-1].Topic != t.Topic || resp.Topics[n-1].TopicID != t.TopicID {
		out := kmsg.NewOffsetCommitResponseTopic()
		out.Topic, out.TopicID = t.Topic, t.TopicID
		resp.Topics = append(resp.Topics, out)
	}
	out := &resp.Topics[len(resp.Topics)-1]
	out.Partitions = append(out.Partitions, p)
}

// mergeCommits puts the answers of the coordinator behind those that it was not asked for, by topics, as Kafka does.
func mergeCommits(refused, resp *kmsg.OffsetCommitResponse) *kmsg.OffsetCommitResponse {
	if len(refused.Topics) == 0 {
		return resp
	}
	type key struct {
		name string
		id   ids.TopicID
	}
	at := make(map[key]int, len(refused.Topics))
	for i := range refused.Topics {
		at[key{refused.Topics[i].Topic, refused.Topics[i].TopicID}] = i
	}
	for _, t := range resp.Topics {
		if i, ok := at[key{t.Topic, t.TopicID}]; ok {
			refused.Topics[i].Partitions = append(refused.Topics[i].Partitions, t.Partitions...)
		} else {
			refused.Topics = append(refused.Topics, t)
		}
	}
	return refused
}
