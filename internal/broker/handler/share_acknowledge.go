package handler

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/queue"
	"github.com/moldau/moldau/internal/broker/server"
)

// ShareAcknowledge: v1-v2 (KIP-932)
//
//	v2 renewal of locks (KIP-1222)
func init() {
	register(API{Key: kmsg.ShareAcknowledge, Min: 1, Max: 2, serve: shareAcknowledge, Rights: "Read on the group and on each topic"})
}

func shareAcknowledge(h *Handlers, x *server.Exchange) {
	var req kmsg.ShareAcknowledgeRequest
	if !decode(x, &req) {
		return
	}
	a := h.access(x)
	s, err := h.shareAcknowledgeSession(a, &req)
	if err != nil {
		reply(x, &kmsg.ShareAcknowledgeResponse{ErrorCode: code(err), ErrorMessage: message(err)})
		return
	}
	var acks []acknowledgement
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			k := acknowledgement{id: queue.PartitionID{Topic: t.TopicID, Partition: p.Partition}}
			for _, b := range p.AcknowledgementBatches {
				k.add(ackBatch{b.FirstOffset, b.LastOffset, b.AcknowledgeTypes}, req.IsRenewAck)
			}
			acks = append(acks, k)
		}
	}
	h.acknowledge(a, s, acks)
	if req.ShareSessionEpoch == queue.CloseEpoch {
		s.Close()
	}
	x.Park()
	awaitCommits(x, acks)
	resp := h.shareAcknowledgeResponse(x, acks)
	resp.AcquisitionLockTimeoutMillis = int32(s.Policy().LockDuration.Milliseconds())
	reply(x, resp)
}

func (h *Handlers) shareAcknowledgeSession(a *access, req *kmsg.ShareAcknowledgeRequest) (*queue.Session, error) {
	if err := h.checkShareMember(a, req.GroupID, req.MemberID); err != nil {
		return nil, err
	}
	if req.ShareSessionEpoch == queue.OpenEpoch {
		return nil, fmt.Errorf("only ShareFetch can open a share session: %w", kerr.InvalidShareSessionEpoch)
	}
	return h.Queues.Resume(*req.GroupID, *req.MemberID, req.ShareSessionEpoch)
}

func (h *Handlers) shareAcknowledgeResponse(x *server.Exchange, acks []acknowledgement) *kmsg.ShareAcknowledgeResponse {
	resp := kmsg.NewPtrShareAcknowledgeResponse()
	var hints leaderHints
	var messages errorMessageBudget
	for i, k := range acks {
		if i == 0 || k.id.Topic != acks[i-1].id.Topic {
			resp.Topics = append(resp.Topics, kmsg.ShareAcknowledgeResponseTopic{TopicID: k.id.Topic})
		}
		p := kmsg.ShareAcknowledgeResponseTopicPartition{Partition: k.id.Partition}
		p.ErrorCode, p.ErrorMessage = messages.outcome(k.err)
		p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = h.shareLeader(x, &hints, k.id, p.ErrorCode)
		t := &resp.Topics[len(resp.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	for _, n := range hints.nodes {
		resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint{NodeID: int32(n.ID), Host: n.Host, Port: n.Port, Rack: n.Rack})
	}
	return resp
}
