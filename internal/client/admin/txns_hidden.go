package admin

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/wire"
)

// findHiddenProducers returns the producers of ownerless transactions that have one running under a
// transactional id which the client may not describe. Only Moldau's brokers report those.
func findHiddenProducers(ctx context.Context, client *kgo.Client, open []OpenTxn) (map[int64]bool, error) {
	req := kmsg.NewPtrListTransactionsRequest()
	req.StateFilters = wire.RunningTxnStates
	for _, t := range open {
		if t.Owner == nil {
			req.ProducerIDFilters = append(req.ProducerIDFilters, t.ProducerID)
		}
	}
	if len(req.ProducerIDFilters) == 0 {
		return nil, nil
	}
	wire.AskHiddenProducers(&req.UnknownTags)
	hidden := make(map[int64]bool)
	for _, shard := range client.RequestSharded(ctx, req) {
		resp, _ := shard.Resp.(*kmsg.ListTransactionsResponse)
		err := shard.Err
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			return nil, fmt.Errorf("not every transaction coordinator responds: %w", err)
		}
		for _, id := range wire.AttachedHiddenProducers(&resp.UnknownTags) {
			hidden[id] = true
		}
	}
	return hidden, nil
}

// checkNoneHidden fails if one of the transactions that seem to hang is that of a hidden producer.
func checkNoneHidden(suspects []OpenTxn, hidden map[int64]bool) error {
	for _, t := range suspects {
		if hidden[t.ProducerID] {
			return explainf(kerr.TransactionalIDAuthorizationFailed, "producer %d is running a transaction, and an ACL denies Describe on its transactional id", t.ProducerID)
		}
	}
	return nil
}
