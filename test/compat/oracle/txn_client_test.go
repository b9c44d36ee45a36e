package oracle

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// txnTopic is the topic of the cases that do not read back what they wrote.
	txnTopic = "txn"
	// txnTimeoutMax is the default of transaction.max.timeout.ms. No run takes that long.
	txnTimeoutMax = 900_000
	// transactionalBit is the attribute of a batch that belongs to a transaction.
	transactionalBit = 0x10
)

// A protocol is the set of request versions with which a client runs its transactions.
type protocol struct {
	name                           string
	addPartitions, produce, endTxn int16
}

var (
	// explicit clients add partitions themselves and keep their epoch.
	explicit = protocol{"transaction.version 1", 3, 11, 4}
	// implicit clients get a new epoch with every transaction (KIP-890).
	implicit = protocol{"transaction.version 2", 5, 12, 5}

	protocols = []protocol{explicit, implicit}
)

// protocolOf returns the protocol of a client that sends version v of an API, which belongs to
// transaction.version 2 from implicitSince on.
func protocolOf(v, implicitSince int16) protocol {
	if v >= implicitSince {
		return implicit
	}
	return explicit
}

// A producer is a transactional producer at one epoch.
type producer struct {
	txnID string
	id    int64
	epoch int16
}

func (p producer) init(timeoutMs int32) *kmsg.InitProducerIDRequest {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &p.txnID, timeoutMs
	return req
}

// resume asks for the next epoch of the same incarnation (KIP-360).
func (p producer) resume() *kmsg.InitProducerIDRequest {
	req := p.init(txnTimeoutMax)
	req.ProducerID, req.ProducerEpoch = p.id, p.epoch
	return req
}

// add fills in both the form of clients (to version 3) and that of brokers.
func (p producer) add(topic string, partitions ...int32) *kmsg.AddPartitionsToTxnRequest {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = p.txnID, p.id, p.epoch
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: partitions}}
	req.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{{
		TransactionalID: p.txnID, ProducerID: p.id, ProducerEpoch: p.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: topic, Partitions: partitions}},
	}}
	return req
}

func (p producer) verify(topic string, partitions ...int32) *kmsg.AddPartitionsToTxnRequest {
	req := p.add(topic, partitions...)
	req.Transactions[0].VerifyOnly = true
	return req
}

func (p producer) addOffsets(group string) *kmsg.AddOffsetsToTxnRequest {
	return &kmsg.AddOffsetsToTxnRequest{TransactionalID: p.txnID, ProducerID: p.id, ProducerEpoch: p.epoch, Group: group}
}

func (p producer) end(commit bool) *kmsg.EndTxnRequest {
	return &kmsg.EndTxnRequest{TransactionalID: p.txnID, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit}
}

// An impostor is a producer that the coordinator must reject.
type impostor struct {
	what string
	producer
}

// impostors returns wrong variants of p, whose epoch is at least 1.
func (p producer) impostors() []impostor {
	return []impostor{
		{"a zombie epoch", producer{p.txnID, p.id, p.epoch - 1}},
		{"a future epoch", producer{p.txnID, p.id, p.epoch + 1}},
		{"another producer id", producer{p.txnID, p.id + 1_000_000, p.epoch}},
		{"an unknown transactional id", producer{p.txnID + "-nosuch", p.id, p.epoch}},
		{"an empty transactional id", producer{"", p.id, p.epoch}},
	}
}

// unusedTxnID returns a producer of which only the transactional id is set.
func (s *suite) unusedTxnID() producer {
	s.txnIDs++
	return producer{txnID: s.topic("t" + strconv.Itoa(s.txnIDs)), id: -1, epoch: -1}
}

// incarnate starts a new incarnation of p, which has no open transaction.
func (s *suite) incarnate(p producer, timeoutMs int32) producer {
	s.t.Helper()
	resp := s.quiet(at(5, p.init(timeoutMs))).(*kmsg.InitProducerIDResponse)
	s.must("InitProducerId", resp.ErrorCode)
	return producer{p.txnID, resp.ProducerID, resp.ProducerEpoch}
}

// newProducer returns a producer at epoch 1, which has fenced an incarnation at epoch 0.
func (s *suite) newProducer() producer {
	s.t.Helper()
	return s.incarnate(s.incarnate(s.unusedTxnID(), txnTimeoutMax), txnTimeoutMax)
}

// begin adds partition 0 of a topic to the transaction of p, and returns p.
func (s *suite) begin(p producer, by protocol, topic string) producer {
	s.t.Helper()
	resp := s.quiet(at(by.addPartitions, p.add(s.topic(topic), 0))).(*kmsg.AddPartitionsToTxnResponse)
	if by == implicit {
		s.must("AddPartitionsToTxn", resp.Transactions[0].Topics[0].Partitions[0].ErrorCode)
	} else {
		s.must("AddPartitionsToTxn", resp.Topics[0].Partitions[0].ErrorCode)
	}
	return p
}

// finish ends the transaction of p, waits for its markers, and returns the producer of the next.
func (s *suite) finish(p producer, by protocol, commit bool) producer {
	s.t.Helper()
	resp := s.quiet(at(by.endTxn, p.end(commit))).(*kmsg.EndTxnResponse)
	s.must("EndTxn", resp.ErrorCode)
	s.awaitMarkers(p)
	if by == implicit {
		p.id, p.epoch = resp.ProducerID, resp.ProducerEpoch
	}
	return p
}

// txnProduce writes two records in the transaction of p to partition 0 of a topic.
func (s *suite) txnProduce(p producer, topic string, sequence int32) *kmsg.ProduceRequest {
	b := batch{records: simple(2).records, attributes: transactionalBit, producer: p.id, epoch: p.epoch, sequence: sequence}
	req := s.produceTo(topic, b.encode())
	req.TransactionID = &p.txnID
	return req
}

func (s *suite) must(what string, code int16) {
	s.t.Helper()
	if code != 0 {
		s.t.Fatalf("%s after %q: %v", what, s.entries[len(s.entries)-1].title, kerr.ErrorForCode(code))
	}
}

func describeTxns(ids ...string) *kmsg.DescribeTransactionsRequest {
	return &kmsg.DescribeTransactionsRequest{TransactionalIDs: ids}
}

func (s *suite) txnState(p producer) string {
	return s.quiet(describeTxns(p.txnID)).(*kmsg.DescribeTransactionsResponse).TransactionStates[0].State
}

// awaitMarkers waits until no markers of p are being written. Until then Apache Kafka responds
// with CONCURRENT_TRANSACTIONS, where Moldau holds the request.
func (s *suite) awaitMarkers(p producer) {
	s.t.Helper()
	s.until("the markers of "+p.txnID, func() bool { return !strings.HasPrefix(s.txnState(p), "Prepare") })
}

// recordState records the state in which the last request left the transactional id of p.
func (s *suite) recordState(p producer) {
	s.t.Helper()
	last := s.entries[len(s.entries)-1]
	s.awaitMarkers(p)
	s.good(0, fmt.Sprintf("after %s %s", kmsg.NameForKey(last.key), last.title), describeTxns(p.txnID))
}

// awaitTxnCoordinator has the coordinator's topic created, and waits until it is loaded.
func (s *suite) awaitTxnCoordinator() {
	s.until("transaction coordinator", func() bool {
		req := &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorType: 1, CoordinatorKey: s.topic("t")}
		return s.quiet(req).(*kmsg.FindCoordinatorResponse).ErrorCode == 0
	})
	var ids []string
	for c := range 50 { // consecutive hash codes: one id for each partition
		ids = append(ids, "nosuch-"+string(rune('A'+c)))
	}
	s.until("every partition of the transaction coordinator", func() bool {
		states := s.quiet(describeTxns(ids...)).(*kmsg.DescribeTransactionsResponse).TransactionStates
		return !slices.ContainsFunc(states, func(t kmsg.DescribeTransactionsResponseTransactionState) bool {
			return t.ErrorCode != kerr.TransactionalIDNotFound.Code
		})
	})
}
