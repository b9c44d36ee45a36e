package handler

import (
	"cmp"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/queue"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// ShareFetch: v1-v2 (KIP-932)
//
//	v2 acquire mode (KIP-1206), renewal of locks (KIP-1222)
//
// Its acknowledgements are applied first, and are committed while records are acquired.
func init() {
	register(API{
		Key: kmsg.ShareFetch, Min: 1, Max: 2, serve: shareFetch,
		Remark: "responds as soon as any record is acquired, whatever MinBytes and BatchSize say",
		Rights: "Read on the group and on each topic",
	})
}

// recordLimitMode is the ShareAcquireMode in which MaxRecords is a strict bound.
const recordLimitMode = 1

func shareFetch(h *Handlers, x *server.Exchange) {
	var req kmsg.ShareFetchRequest
	if !decode(x, &req) {
		return
	}
	a := h.access(x)
	named, acks := shareFetchPartitions(&req)
	s, err := h.shareFetchSession(x, a, &req, named, len(acks) > 0)
	if err != nil {
		rejectShareFetch(x, &req, err)
		return
	}
	h.acknowledge(a, s, acks)
	allowed := beginFetch(x)
	var deliveries []queue.Delivery
	if req.ShareSessionEpoch == queue.CloseEpoch {
		s.Close()
	} else if req.MaxRecords > 0 && req.MaxBytes > 0 && allowed.throttleMillis == 0 {
		deliveries = s.Fetch(h.shareFetchRequest(x, a, &req, allowed.maxBytes))
	}
	awaitCommits(x, acks)

	r := shareFetchReply{h: h, x: x}
	r.resp.ThrottleMillis, r.resp.AcquisitionLockTimeoutMillis = allowed.throttleMillis, int32(s.Policy().LockDuration.Milliseconds())
	if req.ShareSessionEpoch == queue.OpenEpoch { // the first response names every partition
		for _, id := range named {
			r.partition(id)
		}
	}
	allowed.charge(r.send(acks, deliveries))
}

// shareFetchPartitions returns the partitions that a request names, and those with acknowledgements.
func shareFetchPartitions(req *kmsg.ShareFetchRequest) (named []queue.PartitionID, acks []acknowledgement) {
	for i := range req.Topics {
		t := &req.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			k := acknowledgement{id: queue.PartitionID{Topic: t.TopicID, Partition: p.Partition}}
			for _, b := range p.AcknowledgementBatches {
				k.add(ackBatch{b.FirstOffset, b.LastOffset, b.AcknowledgeTypes}, req.IsRenewAck)
			}
			if named = append(named, k.id); len(p.AcknowledgementBatches) > 0 {
				acks = append(acks, k)
			}
		}
	}
	return named, acks
}

// shareFetchSession opens or continues the session of a request, and updates its partitions.
func (h *Handlers) shareFetchSession(x *server.Exchange, a *access, req *kmsg.ShareFetchRequest, named []queue.PartitionID, hasAcks bool) (s *queue.Session, err error) {
	if err := h.checkShareMember(a, req.GroupID, req.MemberID); err != nil {
		return nil, err
	}
	switch {
	case req.IsRenewAck && (req.MaxBytes != 0 || req.MinBytes != 0 || req.MaxRecords != 0 || req.MaxWaitMillis != 0):
		err = fmt.Errorf("a request that renews locks must set MaxBytes, MinBytes, MaxRecords and MaxWaitMs to 0: %w", kerr.InvalidRequest)
	case req.ShareSessionEpoch != queue.OpenEpoch:
		s, err = h.Queues.Resume(*req.GroupID, *req.MemberID, req.ShareSessionEpoch)
	case hasAcks:
		err = fmt.Errorf("a request that opens a share session cannot acknowledge records: %w", kerr.InvalidRequest)
	default:
		s, err = h.Queues.Open(*req.GroupID, *req.MemberID, x.Conn.AfterClose)
	}
	if err != nil {
		return nil, err
	}
	var forgotten []queue.PartitionID
	for _, t := range req.ForgottenTopicsData {
		for _, p := range t.Partitions {
			forgotten = append(forgotten, queue.PartitionID{Topic: t.TopicID, Partition: p})
		}
	}
	return s, s.Update(named, forgotten)
}

// shareWaitMax bounds a fetch's wait: nobody notices meanwhile that its client has gone, and it
// would go on acquiring records for that client.
const shareWaitMax = 30 * time.Second

func shareWait(req *kmsg.ShareFetchRequest) time.Duration {
	return min(time.Duration(req.MaxWaitMillis)*time.Millisecond, shareWaitMax)
}

func (h *Handlers) shareFetchRequest(x *server.Exchange, a *access, req *kmsg.ShareFetchRequest, quotaBytes int32) *queue.FetchRequest {
	var revoked error
	return &queue.FetchRequest{
		Records: int(req.MaxRecords), Bytes: int(min(req.MaxBytes, h.Config().FetchMaxBytes, quotaBytes)),
		Exact: req.ShareAcquireMode == recordLimitMode, Wait: shareWait(req), Park: x.Park,
		Principal: x.Conn.Identity().Principal.Name,
		Allowed: func(id queue.PartitionID) error {
			if a != nil && a.rules != h.Image().ACLs() { // a right may have been revoked during the wait
				if a = h.access(x); a.check(acl.Read, acl.Group, *req.GroupID) != nil {
					revoked = fmt.Errorf("the client may no longer read from the group: %w", kerr.TopicAuthorizationFailed) // the one that clients expect of a partition
				}
			}
			return cmp.Or(revoked, h.checkSharePartition(a, id))
		},
	}
}

// rejectShareFetch responds with an error of the whole request. If there is no room for a session
// it waits first, as Kafka does, because clients ask again at once.
func rejectShareFetch(x *server.Exchange, req *kmsg.ShareFetchRequest, err error) {
	if code(err) == kerr.ShareSessionLimitReached.Code {
		select {
		case <-x.Park():
		case <-time.After(shareWait(req)):
		}
	}
	reply(x, &kmsg.ShareFetchResponse{ErrorCode: code(err), ErrorMessage: message(err)})
}
