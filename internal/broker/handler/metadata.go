package handler

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Metadata: v0-v13
//
//	v1 null means all topics and empty none; v4 AllowAutoTopicCreation; v7 leader epoch (KIP-320);
//	v8 authorized operations (KIP-430); v10 topic ids in answers (KIP-516); v12 topics by id; v13 top-level error
//
// A topic that is created on demand is created behind the answer, UNKNOWN_TOPIC_OR_PARTITION: the client asks again.
func init() {
	register(API{
		Key: kmsg.Metadata, Min: 0, Max: 13, serve: serveMetadata,
		Rights: "Describe on each topic; a list of all topics omits the others. Auto-creation needs Create on the cluster or the topic",
	})
}

func serveMetadata(h *Handlers, x *server.Exchange) {
	var req kmsg.MetadataRequest
	if !decode(x, &req) {
		return
	}
	resp := kmsg.NewPtrMetadataResponse()
	if err := checkMetadataTopics(&req); err != nil {
		refuseMetadata(resp, &req, err)
		reply(x, resp)
		return
	}
	h.catchUp(x)
	img, a := h.Image(), h.access(x)
	resp.AuthorizedOperations = a.operations(req.IncludeClusterAuthorizedOperations, acl.Cluster, acl.ClusterName)
	if req.Topics == nil || x.Version == 0 && len(req.Topics) == 0 {
		h.replyAllTopics(x, a, formOf(x, &req), resp)
		return
	}
	h.describeBrokers(img, x.Conn.Listener(), resp)
	seen := make(map[topicKey]bool) // grows with the topics that differ: a request may name one millions of times
	for i := range req.Topics {
		asked := &req.Topics[i]
		k := topicKey{id: asked.TopicID}
		if asked.Topic != nil {
			k.name = *asked.Topic
		}
		if !seen[k] {
			seen[k] = true
			resp.Topics = append(resp.Topics, h.metadataTopic(x, a, img, &req, asked))
		}
	}
	reply(x, resp)
}

// topicKey is a topic as a request names it.
type topicKey struct {
	name string
	id   ids.TopicID
}

// checkMetadataTopics refuses what versions 10 and 11 have room for but do not allow.
func checkMetadataTopics(req *kmsg.MetadataRequest) error {
	for i := range req.Topics {
		t := &req.Topics[i]
		if req.Version < 12 && t.TopicID != ids.ZeroUUID {
			return fmt.Errorf("topic ids require Metadata v12 or later: %w", kerr.InvalidRequest)
		}
		if t.Topic == nil && t.TopicID == ids.ZeroUUID || t.Topic == nil && req.Version < 12 {
			return fmt.Errorf("topic %d of the request has neither a name nor an id: %w", i, kerr.InvalidRequest)
		}
	}
	return nil
}

func refuseMetadata(resp *kmsg.MetadataResponse, req *kmsg.MetadataRequest, err error) {
	empty := ""
	for i := range req.Topics {
		t := kmsg.NewMetadataResponseTopic()
		t.ErrorCode = code(err)
		if t.Topic = req.Topics[i].Topic; t.Topic == nil {
			t.Topic = &empty
		}
		t.TopicID = req.Topics[i].TopicID
		resp.Topics = append(resp.Topics, t)
	}
	resp.ErrorCode = code(err)
}

func (h *Handlers) describeBrokers(img *metadata.Image, listener string, resp *kmsg.MetadataResponse) {
	for b := range img.Brokers() {
		e, ok := b.Endpoint(listener)
		if !ok || b.Fenced {
			continue
		}
		resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: int32(b.ID), Host: e.Host, Port: int32(e.Port), Rack: b.Rack})
	}
	cluster := img.ClusterID()
	resp.ClusterID = &cluster
	resp.ControllerID = h.controllerIn(img)
}

// controllerIn returns whom clients take for the controller: this broker, which passes on what that decides, or while it is fenced another
// one, as some clients (kafkajs) give up where the brokers they are told of do not have it.
func (h *Handlers) controllerIn(img *metadata.Image) int32 {
	if b, ok := img.Broker(h.Node); ok && b.Fenced {
		for other := range img.Brokers() {
			if !other.Fenced {
				return int32(other.ID)
			}
		}
	}
	return int32(h.Node)
}

// metadataTopic describes one topic of a request. A denial repeats the name or the id that was
// asked for, and never reveals the other.
func (h *Handlers) metadataTopic(x *server.Exchange, a *access, img *metadata.Image, req *kmsg.MetadataRequest, asked *kmsg.MetadataRequestTopic) kmsg.MetadataResponseTopic {
	out := kmsg.NewMetadataResponseTopic()
	if asked.TopicID != ids.ZeroUUID { // Java's clients send an empty name along with an id
		out.TopicID, out.ErrorCode = asked.TopicID, kerr.UnknownTopicID.Code
		if t, ok := img.TopicByID(asked.TopicID); ok {
			if out.ErrorCode = code(a.check(acl.Describe, acl.Topic, t.Name)); out.ErrorCode == 0 {
				return formOf(x, req).describe(a, img, t, nil)
			}
		}
		return out
	}
	name := *asked.Topic
	if out.Topic, out.ErrorCode = asked.Topic, code(a.check(acl.Describe, acl.Topic, name)); out.ErrorCode != 0 {
		return out
	}
	if t, ok := img.Topic(name); ok {
		return formOf(x, req).describe(a, img, t, nil)
	}
	out.IsInternal = isInternal(name)
	if req.AllowAutoTopicCreation || x.Version < 4 {
		if out.ErrorCode = code(h.autoCreate(x, a, name)); out.ErrorCode != 0 {
			return out
		}
	}
	out.AuthorizedOperations = a.operations(req.IncludeTopicAuthorizedOperations, acl.Topic, name)
	out.ErrorCode = kerr.UnknownTopicOrPartition.Code
	if !validTopicName(name) {
		out.ErrorCode = kerr.InvalidTopicException.Code
	}
	return out
}

// topicForm is what the description of a topic depends on, besides the metadata and the client's rights.
type topicForm struct {
	version        int16
	listener       string
	withOperations bool
}

func formOf(x *server.Exchange, req *kmsg.MetadataRequest) topicForm {
	return topicForm{version: x.Version, listener: x.Conn.Listener(), withOperations: req.IncludeTopicAuthorizedOperations}
}

// describe reuses the memory of spare, which is nil or the partitions of an earlier result.
func (f topicForm) describe(a *access, img *metadata.Image, t *metadata.Topic, spare []kmsg.MetadataResponseTopicPartition) kmsg.MetadataResponseTopic {
	out := kmsg.NewMetadataResponseTopic()
	out.Topic = &t.Name
	out.TopicID = t.ID
	out.IsInternal = isInternal(t.Name)
	out.AuthorizedOperations = a.operations(f.withOperations, acl.Topic, t.Name)
	out.Partitions = slices.Grow(spare[:0], len(t.Partitions))[:len(t.Partitions)]
	for i, p := range t.Partitions {
		leader, err := reachableLeader(img, p, f.listener)
		if err == kerr.ListenerNotFound && f.version < 6 {
			err = kerr.LeaderNotAvailable
		}
		out.Partitions[i] = kmsg.MetadataResponseTopicPartition{
			ErrorCode:       code(err),
			Partition:       int32(i),
			Leader:          int32(leader),
			LeaderEpoch:     int32(p.LeaderEpoch),
			Replicas:        appendNodes(out.Partitions[i].Replicas[:0], p.Replicas),
			ISR:             appendNodes(out.Partitions[i].ISR[:0], p.ISR),
			OfflineReplicas: offline(img, p, f.listener),
		}
	}
	return out
}

// reachableLeader returns the leader of a partition, or why a client of a listener has none.
func reachableLeader(img *metadata.Image, p *metadata.Partition, listener string) (ids.NodeID, error) {
	if _, _, err := reachable(img, p.Leader, listener); err != nil {
		return ids.NoNode, err
	}
	return p.Leader, nil
}

// reachable returns a broker and where clients of a listener find it, or why they do not (Java: KRaftMetadataCache).
func reachable(img *metadata.Image, node ids.NodeID, listener string) (*metadata.Broker, metadata.Endpoint, error) {
	b, known := img.Broker(node)
	if !known || b.Fenced { // one that alone has everything leads on while it starts again
		return nil, metadata.Endpoint{}, kerr.LeaderNotAvailable
	}
	e, ok := b.Endpoint(listener)
	if !ok {
		return nil, metadata.Endpoint{}, kerr.ListenerNotFound
	}
	return b, e, nil
}

// offline returns the replicas whose brokers are not at work or do not have the listener, or whose directories are offline.
func offline(img *metadata.Image, p *metadata.Partition, listener string) []int32 {
	out := []int32{}
	for _, id := range p.Replicas {
		b, known := img.Broker(id)
		if known && !b.Fenced && img.Online(b, p) {
			if _, ok := b.Endpoint(listener); ok {
				continue
			}
		}
		out = append(out, int32(id))
	}
	return out
}

func nodes(in []ids.NodeID) []int32 { return appendNodes([]int32{}, in) }

func appendNodes(dst []int32, in []ids.NodeID) []int32 {
	dst = slices.Grow(dst, len(in))
	for _, n := range in {
		dst = append(dst, int32(n))
	}
	return dst
}
