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

// A log takes any sequence number from a producer that it does not know. Of several batches that such a one has on their way, the first may
// meet a broker that does not know yet that it leads, or too few replicas in sync, and the second be taken. The first can never be written then,
// and librdkafka reports it as written, for a later one was. So a connection remembers what was refused for a reason that passes, and what was sent
// behind it before the client heard of that is refused as it is for producers that the log knows. Apache Kafka does that from 4.5 on where a log is
// empty (KAFKA-15591).

const (
	// refusedInFlight is how many requests may have been sent behind a refused one: idempotent producers have five in flight at most.
	refusedInFlight = 4
	// refusedFor is for how long they may be on their way.
	refusedFor = 30 * time.Second
	// refusedMax bounds what a connection remembers, some 40 KB at most: no budget counts that.
	refusedMax = 100
)

// rejectedByConn holds the rejectedBatches of the few connections that have any.
type rejectedByConn struct {
	conns sync.Map // *server.Conn to *rejectedBatches
}

// rejectedBatches are the batches that were recently rejected on one connection. They belong to the
// connection's goroutine.
type rejectedBatches struct {
	stopCleanup func() bool // cancels the removal that follows the connection's close
	requests    int         // of Produce since the first of them
	batches     map[refusedKey]refusedBatch
}

type refusedKey struct {
	topic     string
	id        ids.TopicID // of a topic without a name
	partition int32
	producer  ids.ProducerID
}

type refusedBatch struct {
	epoch    ids.ProducerEpoch
	sequence int32
	request  int
	at       time.Time
}

// behind tells whether b comes after the refused batch.
func (r refusedBatch) behind(b record.Batch) bool {
	return b.ProducerEpoch() == r.epoch && b.BaseSequence() > r.sequence
}

func (all *rejectedByConn) add(conn *server.Conn) *rejectedBatches {
	r := &rejectedBatches{batches: make(map[refusedKey]refusedBatch)}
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
	maps.DeleteFunc(r.batches, func(_ refusedKey, b refusedBatch) bool {
		return r.requests-b.request > refusedInFlight || now.Sub(b.at) > refusedFor
	})
	if len(r.batches) == 0 {
		r.stopCleanup()
		all.conns.Delete(conn)
		return nil
	}
	return r
}

func keyOfBatch(t *produceTopic, p *produceBatch) (refusedKey, record.Batch, bool) {
	b, _, err := record.First(p.records)
	if err != nil || b.Magic() != 2 || b.ProducerID() == ids.NoProducerID || len(t.name) > topicNameMax {
		return refusedKey{}, nil, false
	}
	return refusedKey{string(t.name), t.id, p.out.Partition, b.ProducerID()}, b, true
}

// recordRejected remembers that the batch at hand got an error.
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
	if first, known := r.batches[key]; known && first.behind(b) || !known && len(r.batches) >= refusedMax {
		return
	}
	r.batches[key] = refusedBatch{b.ProducerEpoch(), b.BaseSequence(), r.requests, time.Now()}
}

// checkOrder returns an error for a batch that comes behind a refused one, which has to come again first.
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
		return fmt.Errorf("%w: producer %d sent sequence %d, expected %d, which was rejected earlier", kerr.OutOfOrderSequenceNumber, b.ProducerID(), b.BaseSequence(), first.sequence)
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
		return fmt.Errorf("sequence %d of producer %d must be retried before this batch: %w", first.sequence, b.ProducerID(), kerr.NotEnoughReplicas)
	}
	return p.err
}
