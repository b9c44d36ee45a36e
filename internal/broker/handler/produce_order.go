package handler

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// A log accepts any sequence number from a producer that it does not know. Suppose that such a
// producer has several batches in flight. The first may be rejected, because the broker does not know
// yet that it is the leader or because the ISR is too small, and the second accepted. The first can
// then never be written, and librdkafka reports it as delivered because a later one was.
//
// So each connection remembers the batches that were rejected with a retriable error. A batch that was
// sent after one of them, before the client saw the error, is rejected as out of order, as it is for a
// producer that the log knows. Apache Kafka does this for empty logs from 4.5 on (KAFKA-15591).

const (
	// rejectedInFlight is how many requests may have been sent after a rejected one. Idempotent
	// producers have at most five in flight.
	rejectedInFlight = 4
	// rejectedFor is how long those requests may take to arrive.
	rejectedFor = 30 * time.Second
	// rejectedMax bounds the batches that a connection remembers, to about 40 KB that no budget counts.
	rejectedMax = 100
)

// rejectedByConn holds the rejectedBatches of the few connections that have any.
type rejectedByConn struct {
	conns sync.Map // *server.Conn to *rejectedBatches
}

// rejectedBatches are the batches that were recently rejected on one connection. They belong to the
// connection's goroutine.
type rejectedBatches struct {
	stopCleanup func() bool // cancels the removal that follows the connection's close
	requests    int         // Produce requests since the first rejection
	batches     map[rejectedKey]rejectedBatch
}

type rejectedKey struct {
	topic     string
	id        ids.TopicID // of a topic without a name
	partition int32
	producer  ids.ProducerID
}

type rejectedBatch struct {
	epoch    ids.ProducerEpoch
	sequence int32
	request  int
	at       time.Time
}

// behind reports whether b comes after the rejected batch.
func (r rejectedBatch) behind(b record.Batch) bool {
	return b.ProducerEpoch() == r.epoch && b.BaseSequence() > r.sequence
}

func (all *rejectedByConn) add(conn *server.Conn) *rejectedBatches {
	r := &rejectedBatches{batches: make(map[rejectedKey]rejectedBatch)}
	all.conns.Store(conn, r)
	r.stopCleanup = conn.AfterClose(func() { all.conns.Delete(conn) })
	return r
}

// begin starts a Produce request. It drops the rejections that the client knows of by now and
// returns the rest, or nil.
func (all *rejectedByConn) begin(conn *server.Conn) *rejectedBatches {
	found, ok := all.conns.Load(conn)
	if !ok {
		return nil
	}
	r := found.(*rejectedBatches)
	r.requests++
	now := time.Now()
	maps.DeleteFunc(r.batches, func(_ rejectedKey, b rejectedBatch) bool {
		return r.requests-b.request > rejectedInFlight || now.Sub(b.at) > rejectedFor
	})
	if len(r.batches) == 0 {
		r.stopCleanup()
		all.conns.Delete(conn)
		return nil
	}
	return r
}

func keyOfBatch(t *produceTopic, p *produceBatch) (rejectedKey, record.Batch, bool) {
	b, _, err := record.First(p.records)
	if err != nil || b.Magic() != 2 || b.ProducerID() == ids.NoProducerID || len(t.name) > topicNameMax {
		return rejectedKey{}, nil, false
	}
	return rejectedKey{
		topic:     string(t.name),
		id:        t.id,
		partition: p.out.Partition,
		producer:  b.ProducerID(),
	}, b, true
}

// recordRejected remembers a batch that was rejected with a retriable error.
func (c *produceCall) recordRejected(t *produceTopic, p *produceBatch) {
	if !kerr.IsRetriable(kerr.ErrorForCode(p.out.ErrorCode)) {
		return
	}
	key, b, ok := keyOfBatch(t, p)
	if !ok {
		return
	}
	if c.rejected == nil {
		c.rejected = c.h.rejectedBatches.add(c.x.Conn)
	}
	r := c.rejected
	if first, known := r.batches[key]; known && first.behind(b) || !known && len(r.batches) >= rejectedMax {
		return
	}
	r.batches[key] = rejectedBatch{
		epoch:    b.ProducerEpoch(),
		sequence: b.BaseSequence(),
		request:  r.requests,
		at:       time.Now(),
	}
}

// checkOrder returns an error for a batch that follows a rejected one, which must be retried first.
func (c *produceCall) checkOrder(t *produceTopic, p *produceBatch) error {
	r := c.rejected
	if r == nil {
		return nil
	}
	key, b, ok := keyOfBatch(t, p)
	if !ok {
		return nil
	}
	first, known := r.batches[key]
	if !known || !first.behind(b) {
		delete(r.batches, key)
	} else if !p.partition.Log().KnowsProducer(b.ProducerID()) {
		return fmt.Errorf("%w: producer %d sent sequence %d, expected %d, which was rejected earlier",
			kerr.OutOfOrderSequenceNumber, b.ProducerID(), b.BaseSequence(), first.sequence)
	}
	return nil
}

// keepTransaction returns the error of a rejected batch. A transactional batch that is out of order
// because the one before it must be retried gets a retriable error too: librdkafka aborts its
// transaction on any OUT_OF_ORDER_SEQUENCE_NUMBER.
func (c *produceCall) keepTransaction(t *produceTopic, p *produceBatch) error {
	if c.rejected == nil || code(p.err) != kerr.OutOfOrderSequenceNumber.Code {
		return p.err
	}
	key, b, ok := keyOfBatch(t, p)
	if first, known := c.rejected.batches[key]; ok && known && first.behind(b) && b.Attributes().Transactional() {
		return fmt.Errorf("sequence %d of producer %d must be retried before this batch: %w",
			first.sequence, b.ProducerID(), kerr.NotEnoughReplicas)
	}
	return p.err
}
