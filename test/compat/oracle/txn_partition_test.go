package oracle

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// produceInTxn writes in transactions. To version 11 the broker verifies that the partition was
// added; from version 12 on it adds the partition.
func (s *suite) produceInTxn(v int16) {
	if v < 3 {
		return
	}
	topic, by := fmt.Sprint("txn-produce", v), protocolOf(v, 12)
	s.make(topic, 1, "retention.ms", "-1")
	p := s.newProducer()
	for _, i := range p.impostors() {
		s.bad(v, "transaction: "+i.what, s.txnProduce(i.producer, topic, 0))
	}
	if by == explicit {
		s.bad(v, "transaction: none is open", s.txnProduce(p, topic, 0))
		s.begin(p, by, txnTopic)
		s.bad(v, "transaction: a partition that was not added", s.txnProduce(p, topic, 0))
		s.begin(p, by, topic)
	} else {
		s.bad(v, "transaction: a first sequence above zero", s.txnProduce(p, topic, 5))
	}
	s.good(v, "transaction: the first batch", s.txnProduce(p, topic, 0))
	s.recordState(p)
	s.good(v, "transaction: the second batch", s.txnProduce(p, topic, 2))
	s.good(v, "transaction: the second batch again", s.txnProduce(p, topic, 2))
	s.bad(v, "transaction: a gap", s.txnProduce(p, topic, 9))
	s.bad(v, "transaction: a zombie epoch while it is open", s.txnProduce(producer{p.txnID, p.id, p.epoch - 1}, topic, 4))
	plain := batch{records: simple(1).records, producer: p.id, epoch: p.epoch, sequence: 4}
	s.bad(v, "transaction: a batch outside of it", s.produceTo(topic, plain.encode()))
	next := s.finish(p, by, true)
	s.bad(v, "transaction: a batch delayed past the commit", s.txnProduce(p, topic, 4))
	s.recordState(p)
	if by == implicit {
		s.bad(v, "transaction: the next does not start at sequence zero", s.txnProduce(next, topic, 4))
		s.good(v, "transaction: the next", s.txnProduce(next, topic, 0))
		s.bad(v, "transaction: a batch delayed into the next", s.txnProduce(p, topic, 4))
	} else {
		s.good(v, "transaction: the next", s.txnProduce(s.begin(next, by, topic), topic, 4))
	}
	s.finish(next, by, false)
	s.recordPartition(topic, fmt.Sprintf("transactions of Produce v%d", v))
}

func (s *suite) fetchCommitted(topic string, offset int64) *kmsg.FetchRequest {
	req := s.fetchFrom(topic, 0, offset)
	req.IsolationLevel = 1
	return req
}

// recordPartition records what a read_committed consumer sees of partition 0, and its producers.
func (s *suite) recordPartition(topic, after string) {
	s.good(12, "read committed after "+after, s.fetchCommitted(topic, 0))
	req := kmsg.NewPtrDescribeProducersRequest()
	req.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: s.topic(topic), Partitions: []int32{0}}}
	s.good(0, "after "+after, req)
}

func (s *suite) write(p producer, topic string, sequence int32) {
	s.t.Helper()
	resp := s.quiet(at(implicit.produce, s.txnProduce(p, topic, sequence))).(*kmsg.ProduceResponse)
	s.must("Produce", resp.Topics[0].Partitions[0].ErrorCode)
}

// readCommitted reads a partition with an aborted, a committed and an open transaction.
func (s *suite) readCommitted() {
	const topic = "txn-read"
	s.make(topic, 1, "retention.ms", "-1")
	aborted, committed, open := s.newProducer(), s.newProducer(), s.newProducer()
	s.write(aborted, topic, 0)
	s.write(committed, topic, 0)
	s.write(aborted, topic, 2)
	s.finish(aborted, implicit, false)  // offset 6
	s.finish(committed, implicit, true) // offset 7
	s.write(open, topic, 0)
	s.quiet(at(12, s.produceTo(topic, batch{records: simple(1).records, first: firstTime + 60_000}.encode())))
	each(1, func(v int16) {
		s.good(v, "transactions, read committed", s.fetchCommitted(topic, 0))
		s.good(v, "transactions, read uncommitted", s.fetchFrom(topic, 0, 0))
	})
	for _, offset := range []int64{4, 6, 7, 8, 10} {
		s.good(12, "transactions, read committed from offset "+itoa(offset), s.fetchCommitted(topic, offset))
	}
	each(2, func(v int16) {
		req := s.offsetsOf(topic, 0, -1)
		req.IsolationLevel = 1
		s.good(v, "the last stable offset", req)
	})
}

func (p producer) marker(commit bool, coordinatorEpoch int32, topic string, partitions ...int32) *kmsg.WriteTxnMarkersRequest {
	return &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
		ProducerID: p.id, ProducerEpoch: p.epoch, Committed: commit, CoordinatorEpoch: coordinatorEpoch,
		Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: partitions}},
	}}}
}

// writeMarkers takes the part of the coordinator, or of an operator who aborts a transaction.
func (s *suite) writeMarkers(v int16) {
	name := fmt.Sprint("txn-markers", v)
	s.make(name, 2, "retention.ms", "-1")
	p, topic := s.newProducer(), s.topic(name)
	s.write(p, name, 0)
	s.bad(v, "a zombie epoch", producer{p.txnID, p.id, p.epoch - 1}.marker(true, 5, topic, 0))
	s.bad(v, "no producer id", producer{id: -1}.marker(true, 5, topic, 0))
	s.bad(v, "no producer epoch", producer{id: p.id, epoch: -1}.marker(true, 5, topic, 0))
	s.bad(v, "an unknown topic", p.marker(true, 5, s.topic("nosuch"), 0))
	s.recordPartition(name, fmt.Sprintf("rejected markers of version %d", v))
	s.good(v, "a commit", p.marker(true, 5, topic, 0))
	s.good(v, "a commit, retried", p.marker(true, 5, topic, 0))
	s.good(v, "a partition that was not written to", p.marker(true, 5, topic, 1))
	s.bad(v, "an unknown partition among others", p.marker(true, 5, topic, 1, 9))
	s.write(p, name, 2)
	s.bad(v, "a stale coordinator epoch", p.marker(true, 4, topic, 0))
	if v >= 2 { // KIP-1228
		late, bumped := p.marker(true, 5, topic, 0), producer{p.txnID, p.id, p.epoch + 1}.marker(false, 6, topic, 0)
		late.Markers[0].TransactionVersion, bumped.Markers[0].TransactionVersion = 2, 2
		s.bad(v, "transaction.version 2 without a new epoch", late)
		s.good(v, "transaction.version 2", bumped)
		s.good(v, "transaction.version 2, retried", bumped)
	} else {
		s.good(v, "an abort by a new coordinator", p.marker(false, 6, topic, 0))
	}
	s.good(v, "no marker", kmsg.NewPtrWriteTxnMarkersRequest())
	s.recordPartition(name, fmt.Sprintf("markers of version %d", v))
}

// deletedTopicInTxn commits a transaction of which one topic no longer exists.
func (s *suite) deletedTopicInTxn() {
	const deleted, kept = "txn-deleted", "txn-kept"
	s.make(deleted, 1)
	s.make(kept, 1, "retention.ms", "-1")
	p := s.newProducer()
	s.write(p, deleted, 0)
	s.write(p, kept, 0)
	s.quiet(&kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{s.topic(deleted)}, TimeoutMillis: 30_000})
	s.gone(deleted)
	s.until("the partition is closed", func() bool {
		resp := s.quiet(at(5, s.offsetsOf(deleted, 0, -1))).(*kmsg.ListOffsetsResponse)
		return resp.Topics[0].Partitions[0].ErrorCode == 3
	})
	each(27, func(v int16) { s.bad(v, "a deleted topic", p.marker(true, 0, s.topic(deleted), 0)) })
	s.good(5, "commit with a deleted topic", p.end(true))
	s.recordState(p)
	s.recordPartition(kept, "a commit with a deleted topic")
}
