package handler

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// AddOffsetsToTxn: v0-v4
//
//	v2 PRODUCER_FENCED; v4 TRANSACTION_ABORTABLE (KIP-890)
//
// It adds the group's partition of __consumer_offsets to the transaction.
func init() {
	register(API{
		Key: kmsg.AddOffsetsToTxn, Min: 0, Max: 4, serve: addOffsetsToTxn,
		Rights: "Write on the transactional id and Read on the group",
	})
}

const addOffsetsFencedSince = 2

func addOffsetsToTxn(h *Handlers, x *server.Exchange) {
	var req kmsg.AddOffsetsToTxnRequest
	if !decode(x, &req) {
		return
	}
	resp := kmsg.NewPtrAddOffsetsToTxnResponse()
	if err := h.access(x).checkTxnOffsets(req.TransactionalID, req.Group); err != nil {
		resp.ErrorCode = code(err)
		reply(x, resp)
		return
	}
	offsets := ids.TopicPartition{Topic: groupCoordinator.topic, Partition: h.coordinatorPartition(&groupCoordinator, req.Group)}
	result := h.callTxn(x, req.TransactionalID, producerOf(req.ProducerID, req.ProducerEpoch), txn.Add{Partitions: []ids.TopicPartition{offsets}})
	resp.ErrorCode = txnErrorCode(result.Err, x.Version, addOffsetsFencedSince)
	reply(x, resp)
}

// checkTxnOffsets is check for committing a group's offsets in a transaction.
func (a *access) checkTxnOffsets(transactionalID, group string) error {
	if err := a.check(acl.Write, acl.TransactionalID, transactionalID); err != nil {
		return err
	}
	return a.check(acl.Read, acl.Group, group)
}
