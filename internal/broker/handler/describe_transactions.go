package handler

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// DescribeTransactions: v0 (KIP-664)
func init() {
	register(API{
		Key: kmsg.DescribeTransactions, Min: 0, Max: 0, serve: describeTransactions,
		Remark: "only the first 30,000 transactional ids of a request are described",
		Rights: "Describe on each transactional id; topics without Describe are omitted",
	})
}

func describeTransactions(h *Handlers, x *server.Exchange) {
	var req kmsg.DescribeTransactionsRequest
	if !decode(x, &req) {
		return
	}
	named := slices.DeleteFunc(firstGroups(req.TransactionalIDs), again[string]())
	a := h.access(x)
	x.Defer()
	x.FreeBody()
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	resp.TransactionStates = make([]kmsg.DescribeTransactionsResponseTransactionState, len(named))
	all := newGather(len(named), func() { reply(x, resp) })
	for i, id := range named {
		answer := func(response any, err error) {
			state, _ := response.(kmsg.DescribeTransactionsResponseTransactionState)
			if err != nil {
				state.TransactionalID, state.ErrorCode = id, code(err)
			}
			state.Topics = slices.DeleteFunc(state.Topics, func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
				return !a.allows(acl.Describe, acl.Topic, t.Topic)
			})
			resp.TransactionStates[i] = state
			all.end()
		}
		if err := cmp.Or(a.check(acl.Describe, acl.TransactionalID, id), h.checkTransactionalID(id)); err != nil {
			answer(nil, err)
			continue
		}
		h.Transactions.Request(h.coordinatorPartition(&transactionCoordinator, id), &txn.Describe{TransactionalID: id}, false, answer)
	}
	all.end()
}
