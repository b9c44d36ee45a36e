package handler

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// OffsetFetch: v1-v10
//
//	v2 all topics; v5 leader epoch (KIP-320); v7 RequireStable (KIP-447); v8 several groups (KIP-709);
//	v9 member epochs (KIP-848); v10 topic ids (KIP-848)
func init() {
	register(API{
		Key: kmsg.OffsetFetch, Min: 1, Max: 10, serve: offsetFetch,
		Remark: "at most 30,000 groups per request; the rest get COORDINATOR_LOAD_IN_PROGRESS",
		Rights: "Describe on each group and topic; a list of all offsets omits the other topics",
	})
}

// manyGroupsSince is the first version of OffsetFetch that asks about several groups.
const manyGroupsSince = 8

func offsetFetch(h *Handlers, x *server.Exchange) {
	req := kmsg.NewPtrOffsetFetchRequest()
	if !decode(x, req) {
		return
	}
	if x.Version < manyGroupsSince {
		offsetFetchOne(h, x, req)
		return
	}
	beyond := groupsBeyond(req.Groups)
	req.Groups = firstGroups(req.Groups)
	if x.Version >= topicIDsSince && slices.ContainsFunc(req.Groups, h.namesUnknownTopic) {
		h.catchUp(x)
	}
	a := h.access(x)
	x.Defer()
	x.FreeBody()
	named := again[string]()
	req.Groups = slices.DeleteFunc(req.Groups, func(g kmsg.OffsetFetchRequestGroup) bool { return named(g.Group) })
	resp := kmsg.NewPtrOffsetFetchResponse()
	resp.Groups = append(make([]kmsg.OffsetFetchResponseGroup, len(req.Groups), len(req.Groups)+len(beyond)), beyond...)
	all := newGather(len(req.Groups), func() { reply(x, resp) })
	for i := range req.Groups {
		h.fetchOffsets(x, a, &req.Groups[i], req.RequireStable, func(g kmsg.OffsetFetchResponseGroup) {
			resp.Groups[i] = g
			all.end()
		})
	}
	all.end()
}

// groupsBeyond refuses the groups after the first, so that they are asked for again: Java's admin client fails where one is left out. Nobody has ten times as many.
func groupsBeyond(named []kmsg.OffsetFetchRequestGroup) (refused []kmsg.OffsetFetchResponseGroup) {
	for i := groupsMax; i < min(10*groupsMax, len(named)); i++ {
		g := kmsg.NewOffsetFetchResponseGroup()
		g.Group, g.ErrorCode = named[i].Group, kerr.CoordinatorLoadInProgress.Code
		refused = append(refused, g)
	}
	return refused
}

// offsetFetchOne answers in the form of versions that know one group alone.
func offsetFetchOne(h *Handlers, x *server.Exchange, req *kmsg.OffsetFetchRequest) {
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = req.Group
	if req.Topics != nil {
		g.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
	}
	for _, t := range req.Topics {
		out := kmsg.NewOffsetFetchRequestGroupTopic()
		out.Topic, out.Partitions = t.Topic, t.Partitions
		g.Topics = append(g.Topics, out)
	}
	x.Defer()
	x.FreeBody()
	h.fetchOffsets(x, h.access(x), &g, req.RequireStable, func(g kmsg.OffsetFetchResponseGroup) {
		resp := kmsg.NewPtrOffsetFetchResponse()
		resp.ErrorCode = g.ErrorCode
		if g.ErrorCode != 0 && (g.ErrorCode != kerr.GroupAuthorizationFailed.Code || x.Version == 1) {
			g.Topics = refuseFetchOffsets(req, x.Version, g.ErrorCode)
		}
		for _, t := range g.Topics {
			out := kmsg.NewOffsetFetchResponseTopic()
			out.Topic = t.Topic
			for _, p := range t.Partitions {
				q := kmsg.NewOffsetFetchResponseTopicPartition()
				q.Partition, q.Offset, q.LeaderEpoch, q.Metadata, q.ErrorCode = p.Partition, p.Offset, p.LeaderEpoch, p.Metadata, p.ErrorCode
				out.Partitions = append(out.Partitions, q)
			}
			resp.Topics = append(resp.Topics, out)
		}
		reply(x, resp)
	})
}

// partitionsRefusedMax is the last version of OffsetFetch that says the error of a group with each partition too. Version 1 has no other place for it; aiokafka does not
// look at that, takes an answer without partitions for one without offsets, and goes to the log's end. librdkafka would report each to its application in version 7.
const partitionsRefusedMax = 6

// refuseFetchOffsets says the error of a group with each partition.
func refuseFetchOffsets(req *kmsg.OffsetFetchRequest, version, errorCode int16) []kmsg.OffsetFetchResponseGroupTopic {
	if version > partitionsRefusedMax {
		return nil
	}
	var topics []kmsg.OffsetFetchResponseGroupTopic
	for _, t := range req.Topics {
		out := kmsg.NewOffsetFetchResponseGroupTopic()
		out.Topic = t.Topic
		for _, n := range t.Partitions {
			out.Partitions = append(out.Partitions, noOffset(n, errorCode))
		}
		topics = append(topics, out)
	}
	return topics
}

// noOffset is the answer about a partition of which nothing has been committed.
func noOffset(partition int32, errorCode int16) kmsg.OffsetFetchResponseGroupTopicPartition {
	p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
	p.Partition, p.Offset, p.LeaderEpoch, p.Metadata, p.ErrorCode = partition, -1, -1, kmsg.StringPtr(""), errorCode
	return p
}

// fetchOffsets asks for the offsets of one group.
func (h *Handlers) fetchOffsets(x *server.Exchange, a *access, g *kmsg.OffsetFetchRequestGroup, stable bool, answer func(kmsg.OffsetFetchResponseGroup)) {
	if err := a.check(acl.Describe, acl.Group, g.Group); err != nil {
		answer(kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: code(err)})
		return
	}
	if h.lease().Check() != nil {
		out := kmsg.NewOffsetFetchResponseGroup()
		out.Group, out.ErrorCode = g.Group, notCoordinator(x)
		answer(out)
		return
	}
	if h.updateForLink(x, g, answer) {
		return
	}
	byID := x.Version >= topicIDsSince
	var unknown []kmsg.OffsetFetchResponseGroupTopic
	if byID && g.Topics != nil {
		g.Topics, unknown = h.nameTopics(g.Topics)
	}
	denied := a.keepDescribable(g)
	message := kmsg.NewPtrOffsetFetchRequest()
	message.Version, message.RequireStable = max(x.Version, manyGroupsSince), stable
	message.Groups = []kmsg.OffsetFetchRequestGroup{*g}
	name := g.Group
	h.askAfterHandOver(x, message, func(response any, err error) {
		out := kmsg.NewOffsetFetchResponseGroup()
		out.Group, out.ErrorCode = name, code(err)
		if fetched, ok := response.(*kmsg.OffsetFetchResponse); ok && err == nil {
			out = fetched.Groups[0]
		}
		if out.ErrorCode == kerr.CoordinatorNotAvailable.Code || out.ErrorCode == kerr.NotCoordinator.Code {
			out.ErrorCode = notCoordinator(x) // Java consumers before 3.9 take the first for the end
		}
		out.Topics = slices.DeleteFunc(out.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) bool { return !a.allows(acl.Describe, acl.Topic, t.Topic) })
		if byID && out.ErrorCode == 0 {
			out.Topics = append(unknown, h.identifyTopics(out.Topics)...)
		}
		if out.ErrorCode == 0 {
			out.Topics = append(out.Topics, denied...)
		}
		answer(out)
	})
}

// keepDescribable removes the topics that the client may not describe from g, and returns their responses.
func (a *access) keepDescribable(g *kmsg.OffsetFetchRequestGroup) (denied []kmsg.OffsetFetchResponseGroupTopic) {
	g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.OffsetFetchRequestGroupTopic) bool {
		err := a.check(acl.Describe, acl.Topic, t.Topic)
		if err != nil {
			denied = append(denied, noOffsets(&t, code(err)))
		}
		return err != nil
	})
	return denied
}

// noOffsets returns the response that gives every partition of t the same error.
func noOffsets(t *kmsg.OffsetFetchRequestGroupTopic, errorCode int16) kmsg.OffsetFetchResponseGroupTopic {
	out := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic, TopicID: t.TopicID}
	for _, n := range t.Partitions {
		out.Partitions = append(out.Partitions, noOffset(n, errorCode))
	}
	return out
}

// notCoordinator is what a client is told that is to ask another broker for offsets. librdkafka does not ask again after NOT_COORDINATOR, and leaves the partitions
// unread until the next rebalance; after KAFKA_STORAGE_ERROR it looks for the coordinator and goes on.
func notCoordinator(x *server.Exchange) int16 {
	identity := x.Conn.Identity()
	name, version := identity.SoftwareName, identity.SoftwareVersion
	if strings.Contains(name+" "+version, "rdkafka") || strings.HasPrefix(name, "confluent-kafka-") || name == "ClickHouse" {
		return kerr.KafkaStorageError.Code
	}
	return kerr.NotCoordinator.Code
}

// namesUnknownTopic tells whether a group is asked about a topic id that this broker does not know, or not yet.
func (h *Handlers) namesUnknownTopic(g kmsg.OffsetFetchRequestGroup) bool {
	img := h.PendingImage()
	return slices.ContainsFunc(g.Topics, func(t kmsg.OffsetFetchRequestGroupTopic) bool {
		_, known := img.TopicByID(t.TopicID)
		return !known
	})
}

// nameTopics fills in the names of topics that are asked for by id. Partitions of ids that there are not are answered.
func (h *Handlers) nameTopics(topics []kmsg.OffsetFetchRequestGroupTopic) (known []kmsg.OffsetFetchRequestGroupTopic, unknown []kmsg.OffsetFetchResponseGroupTopic) {
	img := h.PendingImage()
	known = []kmsg.OffsetFetchRequestGroupTopic{} // not null, which asks for all
	for _, t := range topics {
		if topic, ok := img.TopicByID(t.TopicID); ok {
			t.Topic = topic.Name
			known = append(known, t)
			continue
		}
		unknown = append(unknown, noOffsets(&t, kerr.UnknownTopicID.Code))
	}
	return known, unknown
}

// identifyTopics fills in the ids of topics. One that is gone has none and is left out.
func (h *Handlers) identifyTopics(topics []kmsg.OffsetFetchResponseGroupTopic) []kmsg.OffsetFetchResponseGroupTopic {
	img := h.PendingImage()
	known := topics[:0]
	for _, t := range topics {
		if topic, ok := img.Topic(t.Topic); ok {
			t.TopicID = topic.ID
			known = append(known, t)
		}
	}
	return known
}
