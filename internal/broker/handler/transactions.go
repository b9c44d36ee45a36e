package handler

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/ids"
)

var (
	errEmptyTransactionalID = fmt.Errorf("the transactional id is empty: %w", kerr.InvalidRequest)
	errTransactionsOff      = fmt.Errorf("transactions are not enabled on this cluster yet; run moldau cluster upgrade: %w", kerr.UnsupportedVersion)
)

// checkTransactionalID returns why no coordinator has to be asked about an id.
func (h *Handlers) checkTransactionalID(id string) error {
	switch {
	case id == "":
		return errEmptyTransactionalID
	case len(id) > math.MaxInt16:
		return fmt.Errorf("the transactional id is longer than %d bytes: %w", math.MaxInt16, kerr.InvalidRequest)
	case !h.PendingImage().HasTransactions():
		return errTransactionsOff
	}
	return nil
}

// askTxn gives a request to this broker's transaction coordinator. answer must not block.
func (h *Handlers) askTxn(r *txn.Request, alone bool, answer func(txn.Result)) {
	if err := h.checkTransactionalID(r.TransactionalID); err != nil {
		answer(txn.Result{Err: err, Producer: txn.NoProducer})
		return
	}
	h.Transactions.Request(h.coordinatorPartition(&transactionCoordinator, r.TransactionalID), r, alone, func(response any, err error) {
		if err != nil {
			answer(txn.Result{Err: err, Producer: txn.NoProducer})
			return
		}
		answer(response.(txn.Result))
	})
}

// callTxn is askTxn for a handler that waits on the connection's goroutine. It brings the
// coordinator a new producer id if that needs one.
func (h *Handlers) callTxn(x *server.Exchange, id string, producer txn.Producer, op txn.Op) txn.Result {
	x.Flush()
	call := func(newID ids.ProducerID) txn.Result {
		done := make(chan txn.Result, 1)
		h.askTxn(&txn.Request{TransactionalID: id, Producer: producer, NewID: newID, Op: op}, true, func(r txn.Result) { done <- r })
		return <-done // the runtime answers within its commit timeout, or when it stops
	}
	result := call(ids.NoProducerID)
	if !errors.Is(result.Err, txn.ErrNeedsProducerID) {
		return result
	}
	newID, err := h.newProducerID(x)
	if err != nil {
		return txn.Result{Err: err, Producer: txn.NoProducer}
	}
	return call(newID)
}

// newProducerID returns a producer id that was never used, or an error that clients retry.
func (h *Handlers) newProducerID(x *server.Exchange) (ids.ProducerID, error) {
	ctx, cancel := context.WithTimeout(x.Context(), controllerRequestTimeout) // includes its turn: without a controller many wait
	defer cancel()
	id, err := h.producerIDs.next(ctx)
	if err != nil {
		h.Logger.Debug("could not allocate a producer id; the client will retry", "peer", x.Conn.RemoteAddr(), "cause", err)
		return ids.NoProducerID, kerr.CoordinatorLoadInProgress // any other is fatal to Java producers before 3.9
	}
	return id, nil
}

// txnErrorCode is the code of err in a version of an API that knows PRODUCER_FENCED from fencedSince on.
func txnErrorCode(err error, version, fencedSince int16) int16 {
	if version < fencedSince && errors.Is(err, kerr.ProducerFenced) {
		return kerr.InvalidProducerEpoch.Code
	}
	return code(err)
}

func producerOf(id int64, epoch int16) txn.Producer {
	return txn.Producer{ID: ids.ProducerID(id), Epoch: ids.ProducerEpoch(epoch)}
}
