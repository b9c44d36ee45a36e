package handler

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// InitProducerId: v0-v5 (KIP-98)
//
//	v3 producer id and epoch to go on from (KIP-360); v4 PRODUCER_FENCED; v5 TRANSACTION_ABORTABLE (KIP-890)
func init() {
	register(API{
		Key: kmsg.InitProducerID, Min: 0, Max: 5, serve: initProducerID,
		waits:  true,
		Rights: "Write on the transactional id; without one, IdempotentWrite on the cluster or Write on any topic",
	})
}

const initProducerIDFencedSince = 4

func initProducerID(h *Handlers, x *server.Exchange) {
	req := kmsg.NewPtrInitProducerIDRequest()
	if !decode(x, req) {
		return
	}
	result := h.initProducer(x, req)
	resp := kmsg.NewPtrInitProducerIDResponse()
	resp.ErrorCode = txnErrorCode(result.Err, x.Version, initProducerIDFencedSince)
	resp.ProducerID, resp.ProducerEpoch = int64(result.Producer.ID), int16(result.Producer.Epoch)
	reply(x, resp)
}

func (h *Handlers) initProducer(x *server.Exchange, req *kmsg.InitProducerIDRequest) txn.Result {
	result, before := txn.Result{Producer: txn.NoProducer}, producerOf(req.ProducerID, req.ProducerEpoch)
	result.Err = h.access(x).checkProducer(req.TransactionalID)
	switch id, timeoutMs := req.TransactionalID, req.TransactionTimeoutMillis; {
	case result.Err != nil:
	case (before.ID == ids.NoProducerID) != (before.Epoch == ids.NoProducerEpoch):
		result.Err = kerr.InvalidRequest
	case id == nil:
		if result.Producer.ID, result.Err = h.newProducerID(x); result.Err == nil {
			result.Producer.Epoch = 0
		}
	case *id != "" && (timeoutMs <= 0 || timeoutMs > h.Config().TransactionTimeoutMaxMs):
		result.Err = kerr.InvalidTransactionTimeout
	default:
		result = h.callTxn(x, *id, before, txn.Init{TimeoutMs: timeoutMs})
	}
	return result
}

// checkProducer is check for obtaining a producer id (KIP-679).
func (a *access) checkProducer(transactionalID *string) error {
	switch {
	case transactionalID != nil:
		return a.check(acl.Write, acl.TransactionalID, *transactionalID)
	case a.allowsAny(acl.Write, acl.Topic):
		return nil
	}
	return a.checkCluster(acl.IdempotentWrite)
}

// producerIDs hands out the producer ids of one block of this broker after the other (KIP-730).
type producerIDs struct {
	allocate func(context.Context) (ids.ProducerID, int32, error)

	// turn has a token while nobody uses what follows. It is kept while a block is fetched: whoever needs an id meanwhile needs
	// that block. A lock would not let go of those who have waited long enough.
	turn  chan struct{}
	first ids.ProducerID // the next id
	left  int32
}

func newProducerIDs(allocate func(context.Context) (ids.ProducerID, int32, error)) *producerIDs {
	p := &producerIDs{allocate: allocate, turn: make(chan struct{}, 1)}
	p.turn <- struct{}{}
	return p
}

func (p *producerIDs) next(ctx context.Context) (ids.ProducerID, error) {
	select {
	case <-p.turn:
	case <-ctx.Done():
		return ids.NoProducerID, fmt.Errorf("waiting for a block of producer ids: %w", kerr.RequestTimedOut)
	}
	defer func() { p.turn <- struct{}{} }()
	if p.left == 0 {
		first, count, err := p.allocate(ctx)
		if err != nil {
			return ids.NoProducerID, err
		}
		p.first, p.left = first, count
	}
	id := p.first
	p.first++
	p.left--
	return id, nil
}
