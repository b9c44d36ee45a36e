package handler

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// verifyTimeout bounds the wait for the transaction coordinator. It is a little more than it takes
// to replace a broker that hangs; the producer retries after it.
const verifyTimeout = 4 * time.Second

// txnWriter is a producer that writes records or offsets in a transaction.
type txnWriter struct {
	transactionalID string
	producer        txn.Producer
	epochPerTxn     bool // it leaves it to the broker to add partitions (transaction.version 2)
	knowsAbortable  bool // it knows TRANSACTION_ABORTABLE
}

// txnWrite is one partition that a txnWriter wants to append to. verifyWrites fills in the rest.
type txnWrite struct {
	partition *partition.Partition
	guard     log.TxnGuard
	err       error
}

// verifyWrites asks the producer's coordinator about the partitions in which its transaction is not
// open yet, so that nothing is appended that no marker would follow (KIP-890). For a producer of
// transaction.version 2 that adds them. It blocks the connection, which keeps its batches in order.
// Java: ReplicaManager.maybeSendPartitionsToTransactionCoordinator.
func (h *Handlers) verifyWrites(x *server.Exchange, w txnWriter, writes []txnWrite) {
	var unknown []*txnWrite
	var partitions []ids.TopicPartition
	for i := range writes {
		write := &writes[i]
		guard, open := write.partition.Log().GuardTxn(w.producer.ID, w.producer.Epoch)
		guard.EpochPerTxn = w.epochPerTxn
		if write.guard = guard; !open {
			unknown, partitions = append(unknown, write), append(partitions, write.partition.TopicPartition())
		}
	}
	enabled := h.PendingImage().HasTransactions()
	if len(unknown) == 0 || enabled && !w.epochPerTxn && !h.Config().VerifyTxnPartitions {
		return
	}
	result := txn.Result{Missing: partitions} // without coordinators no transaction is open
	if enabled {
		result = h.askAboutPartitions(x, w, partitions)
	}
	slices.SortFunc(result.Missing, ids.TopicPartition.Compare)
	for _, write := range unknown {
		_, missing := slices.BinarySearchFunc(result.Missing, write.partition.TopicPartition(), ids.TopicPartition.Compare)
		write.err = w.verifyError(result.Err, missing)
	}
}

func (w txnWriter) verifyError(err error, missing bool) error {
	switch {
	case errors.Is(err, kerr.ProducerFenced): // not final: after a timeout the producer may go on
		return fmt.Errorf("epoch %d of producer %d has been superseded: %w", w.producer.Epoch, w.producer.ID, kerr.InvalidProducerEpoch)
	case err != nil || !missing:
		return err
	case w.knowsAbortable:
		return fmt.Errorf("the partition is not in an ongoing transaction: %w", kerr.TransactionAbortable)
	}
	return fmt.Errorf("the partition is not in an ongoing transaction: %w", kerr.InvalidTxnState)
}

// askAboutPartitions has the producer's coordinator, on whichever broker, add or verify partitions.
func (h *Handlers) askAboutPartitions(x *server.Exchange, w txnWriter, partitions []ids.TopicPartition) txn.Result {
	if w.transactionalID == "" {
		return txn.Result{Err: errEmptyTransactionalID}
	}
	leader, err := h.coordinatorNode(&transactionCoordinator, w.transactionalID)
	if err != nil {
		return txn.Result{Err: err}
	}
	if leader != h.Node {
		return h.askRemoteCoordinator(x, leader, w, partitions)
	}
	var op txn.Op = txn.Verify{Partitions: partitions}
	if w.epochPerTxn {
		op = txn.Add{Partitions: partitions, EpochPerTxn: true}
	}
	return h.callTxn(x, w.transactionalID, w.producer, op)
}

func (h *Handlers) askRemoteCoordinator(x *server.Exchange, node ids.NodeID, w txnWriter, partitions []ids.TopicPartition) (result txn.Result) {
	t := kmsg.AddPartitionsToTxnRequestTransaction{
		TransactionalID: w.transactionalID, ProducerID: int64(w.producer.ID), ProducerEpoch: int16(w.producer.Epoch), VerifyOnly: !w.epochPerTxn,
	}
	for topic, numbers := range ids.ByTopic(partitions) {
		t.Topics = append(t.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: topic, Partitions: numbers})
	}
	ctx, cancel := context.WithTimeout(x.Context(), verifyTimeout)
	defer cancel()
	resp, err := h.ToBroker(ctx, node, &kmsg.AddPartitionsToTxnRequest{Version: addPartitionsMax, Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{t}})
	if err != nil {
		return txn.Result{Err: fmt.Errorf("%w (%v)", kerr.CoordinatorNotAvailable, err)}
	}
	answered := 0
	for _, t := range resp.(*kmsg.AddPartitionsToTxnResponse).Transactions {
		for _, topic := range t.Topics {
			for _, p := range topic.Partitions {
				answered++
				switch p.ErrorCode {
				case 0:
				case kerr.TransactionAbortable.Code:
					result.Missing = append(result.Missing, ids.TopicPartition{Topic: topic.Topic, Partition: p.Partition})
				case kerr.OperationNotAttempted.Code, kerr.UnknownTopicOrPartition.Code: // its metadata lags, or ours
					result.Err = fmt.Errorf("the coordinator does not know every partition: %w", kerr.CoordinatorNotAvailable)
				default:
					result.Err = kerr.ErrorForCode(p.ErrorCode)
				}
			}
		}
	}
	if answered == 0 {
		result.Err = fmt.Errorf("broker %d returned no partition: %w", node, kerr.CoordinatorNotAvailable)
	}
	return result
}
