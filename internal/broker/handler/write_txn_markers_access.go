package handler

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// checkMarkedProducers returns an error if a client wants to end a running transaction whose
// transactional id it may not describe. Coordinators hide that id from the client, so to any tool the
// transaction seems to hang. It blocks the connection while it asks the coordinators.
func (h *Handlers) checkMarkedProducers(x *server.Exchange, a *access, req *kmsg.WriteTxnMarkersRequest) error {
	if a.isUnrestricted() || len(req.Markers) == 0 || !h.PendingImage().HasTransactions() {
		return nil
	}
	list := kmsg.NewPtrListTransactionsRequest()
	list.StateFilters = wire.RunningTxnStates
	for _, m := range req.Markers {
		list.ProducerIDFilters = append(list.ProducerIDFilters, m.ProducerID)
	}
	ctx, cancel := context.WithTimeout(x.Context(), verifyTimeout)
	defer cancel()
	for b := range h.Image().Brokers() {
		if b.Fenced {
			continue
		}
		running, err := h.listTxnsOf(ctx, b.ID, list)
		if err != nil {
			return fmt.Errorf("%w (broker %d: %v)", kerr.CoordinatorNotAvailable, b.ID, err)
		}
		for _, t := range running {
			if err := a.check(acl.Describe, acl.TransactionalID, t.TransactionalID); err != nil {
				return err
			}
		}
	}
	return nil
}

// isUnrestricted reports whether no rule can deny the client anything.
func (a *access) isUnrestricted() bool {
	return a == nil || a.h.authorizer.Decide(a.rules, a.who, acl.Alter, acl.Cluster, acl.ClusterName).Reason == acl.SuperUser
}

// listTxnsOf asks one broker, which may be this one, with the rights of a node.
func (h *Handlers) listTxnsOf(ctx context.Context, node ids.NodeID, req *kmsg.ListTransactionsRequest) ([]kmsg.ListTransactionsResponseTransactionState, error) {
	if node != h.Node {
		resp, err := h.ToBroker(ctx, node, req)
		if err != nil {
			return nil, err
		}
		listed := resp.(*kmsg.ListTransactionsResponse)
		return listed.TransactionStates, kerr.ErrorForCode(listed.ErrorCode)
	}
	done := make(chan *kmsg.ListTransactionsResponse, 1)
	h.listLocalTxns(req, func(resp *kmsg.ListTransactionsResponse) { done <- resp })
	select {
	case listed := <-done:
		return listed.TransactionStates, kerr.ErrorForCode(listed.ErrorCode)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
