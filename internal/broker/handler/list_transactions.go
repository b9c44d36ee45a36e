package handler

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// ListTransactions: v0-v2 (KIP-664)
//
//	v1 filter by duration (KIP-994); v2 filter by pattern (KIP-1152)
func init() {
	register(API{
		Key: kmsg.ListTransactions, Min: 0, Max: 2, serve: listTransactions,
		Remark: "a pattern may have up to 1,000 bytes",
		Rights: "none; transactional ids without Describe are omitted",
	})
}

// txnPatternBytesMax bounds a pattern, whose compiled form can be a thousand times as large.
const txnPatternBytesMax = 1000

func listTransactions(h *Handlers, x *server.Exchange) {
	req := kmsg.NewPtrListTransactionsRequest()
	if !decode(x, req) {
		return
	}
	a := h.access(x)
	reportsHidden := len(req.ProducerIDFilters) > 0 && wire.HiddenProducersAsked(&req.UnknownTags)
	x.Defer()
	x.FreeBody()
	h.listLocalTxns(req, func(resp *kmsg.ListTransactionsResponse) {
		var hidden []int64
		resp.TransactionStates = slices.DeleteFunc(resp.TransactionStates, func(t kmsg.ListTransactionsResponseTransactionState) bool {
			if a.allows(acl.Describe, acl.TransactionalID, t.TransactionalID) {
				return false
			}
			hidden = append(hidden, t.ProducerID)
			return true
		})
		if reportsHidden {
			wire.AttachHiddenProducers(&resp.UnknownTags, hidden)
		}
		slices.SortFunc(resp.TransactionStates, func(a, b kmsg.ListTransactionsResponseTransactionState) int {
			return cmp.Compare(a.TransactionalID, b.TransactionalID)
		})
		reply(x, resp)
	})
}

// listLocalTxns calls done with all transactional ids that this broker coordinates and that match req.
func (h *Handlers) listLocalTxns(req *kmsg.ListTransactionsRequest, done func(*kmsg.ListTransactionsResponse)) {
	resp := kmsg.NewPtrListTransactionsResponse()
	list := &txn.List{OlderThanMs: req.DurationFilterMillis}
	var err error
	if list.Pattern, err = txnPattern(req.TransactionalIDPattern); err != nil {
		resp.ErrorCode = kerr.InvalidRegularExpression.Code
		done(resp)
		return
	}
	list.States, resp.UnknownStateFilters = txnStates(req.StateFilters)
	if len(req.ProducerIDFilters) > 0 {
		list.ProducerIDs = make(map[ids.ProducerID]bool)
		for _, id := range req.ProducerIDFilters {
			list.ProducerIDs[ids.ProducerID(id)] = true
		}
	}
	led := h.ledPartitions(&transactionCoordinator)
	h.Transactions.RequestAll(list, func(responses []any, err error) {
		// A tool would take a transaction that is left out for one that hangs.
		if err == nil && len(responses) < led {
			err = kerr.CoordinatorLoadInProgress
		}
		if resp.ErrorCode = code(err); err == nil {
			for _, r := range responses {
				resp.TransactionStates = append(resp.TransactionStates, r.([]kmsg.ListTransactionsResponseTransactionState)...)
			}
		}
		done(resp)
	})
}

// txnPattern compiles a pattern that must match a whole transactional id. It returns nil for none.
func txnPattern(pattern *string) (*regexp.Regexp, error) {
	switch {
	case pattern == nil || *pattern == "":
		return nil, nil
	case len(*pattern) > txnPatternBytesMax:
		return nil, kerr.InvalidRegularExpression
	}
	if _, err := regexp.Compile(*pattern); err != nil { // by itself, or "a)(b" would pass
		return nil, err
	}
	return regexp.Compile("^(?:" + *pattern + ")$")
}

// txnStates returns the states of these names, nil for no names, and the names that are of none.
func txnStates(names []string) (states map[kmsg.TransactionState]bool, unknown []string) {
	if len(names) == 0 {
		return nil, nil
	}
	states = make(map[kmsg.TransactionState]bool)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if state, err := kmsg.ParseTransactionState(name); err == nil && state.String() == name {
			states[state] = true
		} else {
			unknown = append(unknown, name)
		}
	}
	return states, unknown
}
