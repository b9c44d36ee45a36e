package handler

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// EndTxn: v0-v5
//
//	v2 PRODUCER_FENCED; v4 TRANSACTION_ABORTABLE; v5 a new epoch for every transaction (KIP-890)
//
// The response leaves when the decision is committed. The markers follow.
func init() {
	register(API{
		Key: kmsg.EndTxn, Min: 0, Max: 5, serve: endTxn,
		Rights: "Write on the transactional id",
	})
}

const (
	endTxnFencedSince      = 2
	endTxnEpochPerTxnSince = 5
)

func endTxn(h *Handlers, x *server.Exchange) {
	var req kmsg.EndTxnRequest
	if !decode(x, &req) {
		return
	}
	op := txn.End{Commit: req.Commit, EpochPerTxn: x.Version >= endTxnEpochPerTxnSince}
	result := txn.Result{Producer: txn.NoProducer, Err: h.access(x).check(acl.Write, acl.TransactionalID, req.TransactionalID)}
	producer := producerOf(req.ProducerID, req.ProducerEpoch)
	if result.Err == nil {
		result = h.callTxn(x, req.TransactionalID, producer, op)
	}
	if req.Commit && h.Links != nil && errors.Is(result.Err, kerr.InvalidProducerIDMapping) {
		result.Err = h.Links.Recommit(x.Context(), req.TransactionalID, producer.ID, producer.Epoch)
	}
	resp := kmsg.NewPtrEndTxnResponse()
	resp.ErrorCode = txnErrorCode(result.Err, x.Version, endTxnFencedSince)
	resp.ProducerID, resp.ProducerEpoch = int64(result.Producer.ID), int16(result.Producer.Epoch)
	reply(x, resp)
}
