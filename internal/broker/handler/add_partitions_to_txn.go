package handler

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// AddPartitionsToTxn: v0-v5
//
//	v2 PRODUCER_FENCED; v4 from brokers: several transactions, verification; v5 TRANSACTION_ABORTABLE (KIP-890)
//
// A transaction gets all the partitions of a request or none.
func init() {
	register(API{
		Key: kmsg.AddPartitionsToTxn, Min: 0, Max: addPartitionsMax, serve: addPartitionsToTxn,
		// A broker sends these for many producers over one connection.
		overlap: server.OverlapFromNodes,
		Rights:  "Write on the transactional id and on each topic; from version 4, ClusterAction on the cluster instead",
	})
}

const (
	addPartitionsFencedSince  = 2
	addPartitionsBrokersSince = 4
	addPartitionsMax          = 5
)

func addPartitionsToTxn(h *Handlers, x *server.Exchange) {
	var req kmsg.AddPartitionsToTxnRequest
	if !decode(x, &req) {
		return
	}
	a := h.access(x)
	if x.Version < addPartitionsBrokersSince {
		req.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{soleTransaction(&req)}
	} else if err := a.checkCluster(acl.ClusterAction); err != nil {
		reply(x, &kmsg.AddPartitionsToTxnResponse{ErrorCode: code(err)})
		return
	}
	partitions := make([][]ids.TopicPartition, len(req.Transactions))
	for i, t := range req.Transactions {
		for _, topic := range t.Topics {
			partitions[i] = ids.AppendPartitions(partitions[i], topic.Topic, topic.Partitions)
		}
		slices.SortFunc(partitions[i], ids.TopicPartition.Compare) // here, and not under the shard's lock
		partitions[i] = slices.Compact(partitions[i])
	}
	if slices.ContainsFunc(partitions, func(p []ids.TopicPartition) bool { return slices.ContainsFunc(p, h.unknownPartition) }) {
		h.catchUp(x)
	}
	version, alone := x.Version, x.Version < addPartitionsBrokersSince && x.Unpipelined()
	x.Defer()
	x.FreeBody()
	results := make([]kmsg.AddPartitionsToTxnResponseTransaction, len(req.Transactions))
	all := newGather(len(results), func() { reply(x, addPartitionsResponse(version, results)) })
	for i := range req.Transactions {
		t := &req.Transactions[i]
		h.addPartitions(a, t, partitions[i], version, alone, func(errorCode func(ids.TopicPartition) int16) {
			results[i] = transactionResult(t, errorCode)
			all.end()
		})
	}
	all.end()
}

func (h *Handlers) unknownPartition(tp ids.TopicPartition) bool {
	_, known := h.PendingImage().Partition(tp)
	return !known
}

// addPartitions decides on one transaction, and gives answer the error code of each partition.
func (h *Handlers) addPartitions(a *access, t *kmsg.AddPartitionsToTxnRequestTransaction, partitions []ids.TopicPartition, version int16, alone bool,
	answer func(errorCode func(ids.TopicPartition) int16),
) {
	if version < addPartitionsBrokersSince {
		if err := a.check(acl.Write, acl.TransactionalID, t.TransactionalID); err != nil {
			answer(func(ids.TopicPartition) int16 { return code(err) })
			return
		}
	}
	invalid := func(tp ids.TopicPartition) int16 {
		switch {
		case version < addPartitionsBrokersSince && (isInternal(tp.Topic) || a.check(acl.Write, acl.Topic, tp.Topic) != nil):
			return kerr.TopicAuthorizationFailed.Code
		case h.unknownPartition(tp):
			return kerr.UnknownTopicOrPartition.Code
		}
		return kerr.OperationNotAttempted.Code
	}
	if slices.ContainsFunc(partitions, func(tp ids.TopicPartition) bool { return invalid(tp) != kerr.OperationNotAttempted.Code }) {
		answer(invalid)
		return
	}
	r := &txn.Request{TransactionalID: t.TransactionalID, Producer: producerOf(t.ProducerID, t.ProducerEpoch), NewID: ids.NoProducerID}
	if r.Op = (txn.Add{Partitions: partitions, EpochPerTxn: version >= addPartitionsBrokersSince}); t.VerifyOnly {
		r.Op = txn.Verify{Partitions: partitions}
	}
	h.askTxn(r, alone, func(result txn.Result) {
		slices.SortFunc(result.Missing, ids.TopicPartition.Compare)
		answer(func(tp ids.TopicPartition) int16 {
			if _, missing := slices.BinarySearchFunc(result.Missing, tp, ids.TopicPartition.Compare); missing {
				return kerr.TransactionAbortable.Code
			}
			return txnErrorCode(result.Err, version, addPartitionsFencedSince)
		})
	})
}

// soleTransaction returns the request of a client in the form that brokers send.
func soleTransaction(req *kmsg.AddPartitionsToTxnRequest) kmsg.AddPartitionsToTxnRequestTransaction {
	t := kmsg.AddPartitionsToTxnRequestTransaction{TransactionalID: req.TransactionalID, ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch}
	for _, topic := range req.Topics {
		t.Topics = append(t.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic(topic))
	}
	return t
}

func transactionResult(t *kmsg.AddPartitionsToTxnRequestTransaction, errorCode func(ids.TopicPartition) int16) kmsg.AddPartitionsToTxnResponseTransaction {
	out := kmsg.AddPartitionsToTxnResponseTransaction{TransactionalID: t.TransactionalID}
	for _, topic := range t.Topics {
		result := kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: topic.Topic}
		for _, n := range topic.Partitions {
			result.Partitions = append(result.Partitions, kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{
				Partition: n, ErrorCode: errorCode(ids.TopicPartition{Topic: topic.Topic, Partition: n}),
			})
		}
		out.Topics = append(out.Topics, result)
	}
	return out
}

func addPartitionsResponse(version int16, results []kmsg.AddPartitionsToTxnResponseTransaction) *kmsg.AddPartitionsToTxnResponse {
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	if version >= addPartitionsBrokersSince {
		resp.Transactions = results
		return resp
	}
	for _, topic := range results[0].Topics {
		out := kmsg.AddPartitionsToTxnResponseTopic{Topic: topic.Topic}
		for _, p := range topic.Partitions {
			out.Partitions = append(out.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}
