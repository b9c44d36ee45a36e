package handler

import (
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// Produce: v3-v13. v0-v2 are advertised, because librdkafka turns features off otherwise
// (KAFKA-18659), but rejected.
//
//	v5 log start offset; v7 zstd (KIP-110); v8 record errors (KIP-467); v9 flexible;
//	v10 current leader (KIP-951); v11 TRANSACTION_ABORTABLE;
//	v12 implicit transaction partitions (KIP-890); v13 topic ids (KIP-516)
//
// A request goes through five stages, each a method of produceCall that visits all of its batches:
//
//  1. resolve checks the ACLs, and finds the partitions.
//  2. verify checks transactional batches with the transaction coordinator.
//  3. append validates each batch, and writes it to the leader's log.
//  4. await waits, with acks=all, until the high watermarks have passed the batches.
//  5. respond encodes the response.
//
// The first three run on the connection's goroutine, so that batches reach the logs in the order in
// which they were sent. While a request waits in the fourth, the connection serves the next one.
func init() {
	register(API{
		Key: kmsg.Produce, Min: 0, Max: 13, serve: produce,
		ServedFirst: 3, overlap: server.OverlapAlways, batches: true, frameBytesMax: math.MaxInt,
		Remark: "versions 0 to 2 are advertised, because clients disable features otherwise, but rejected",
		Rights: "Write on each topic, also for `__admin_client`, and on the transactional id for transactional batches",
	})
}

// The first versions of Produce that support TRANSACTION_ABORTABLE, and transaction.version 2.
const (
	produceAbortableSince   = 11
	produceEpochPerTxnSince = 12
)

func produce(h *Handlers, x *server.Exchange) {
	req, err := wire.ReadProduceRequest(x.Version, x.Body)
	if err != nil {
		x.Close(fmt.Errorf("cannot decode Produce v%d request: %w", x.Version, err))
		return
	}
	chargeProduce(x, req.Acks)
	c := h.produceCalls.get(h, x)
	c.rejected = h.rejectedBatches.begin(x.Conn)
	if producer := c.resolve(&req); producer != txn.NoProducer {
		c.verify(string(req.TransactionalID), producer)
	}
	x.Resume()
	c.append(req.Acks)
	if req.Acks == 0 {
		c.finishWithoutResponse()
		return
	}
	c.await(time.Duration(req.TimeoutMs) * time.Millisecond)
}

// resolve lists the batches of the request and finds their partitions. It returns the producer of
// the transactional batches, or NoProducer if there are none.
func (c *produceCall) resolve(req *wire.ProduceRequest) txn.Producer {
	producer, requestErr := checkProduce(req)
	c.grants = c.h.grants(c.x)
	if producer != txn.NoProducer {
		requestErr = c.grants.checkBytes(acl.Write, acl.TransactionalID, req.TransactionalID)
		if requestErr != nil {
			producer = txn.NoProducer
		}
	}
	for topics := req.Topics(); topics.Next(); {
		t := c.addTopic(&topics)
		for parts := topics.Partitions(); parts.Next(); {
			b := c.addBatch(t, &parts)
			b.err = requestErr
			if requestErr != nil {
				continue
			}
			b.partition, b.err = c.findWritable(&topics, parts.Partition, req.Acks)
			if c.retry.shouldRetry(c.h, c.x, b.err) {
				b.partition, b.err = c.findWritable(&topics, parts.Partition, req.Acks)
			}
		}
	}
	return producer
}

// checkProduce returns the transactional producer of a request, or an error that applies to all of
// its partitions.
func checkProduce(req *wire.ProduceRequest) (txn.Producer, error) {
	if req.Acks < partition.AcksAll || req.Acks > 1 {
		return txn.NoProducer, fmt.Errorf("acks is %d, must be 0, 1 or -1: %w", req.Acks, kerr.InvalidRequiredAcks)
	}
	found := txn.NoProducer
	for topics := req.Topics(); topics.Next(); {
		for parts := topics.Partitions(); parts.Next(); {
			switch p, transactional := txnProducerOf(parts.Records); {
			case !transactional:
			case req.TransactionalID == nil:
				return txn.NoProducer, fmt.Errorf("the request has a transactional batch but no transactional id: %w",
					kerr.TransactionalIDAuthorizationFailed)
			case p.ID < 0 || found != txn.NoProducer && p != found:
				return txn.NoProducer, fmt.Errorf("the transactional batches of a request must have one producer id and epoch: %w",
					kerr.InvalidProducerIDMapping)
			default:
				found = p
			}
		}
	}
	return found, nil
}

// txnProducerOf reads the header of a batch that is not validated yet.
func txnProducerOf(records []byte) (p txn.Producer, transactional bool) {
	b, _, err := record.First(records)
	if err != nil || !b.Attributes().Transactional() {
		return txn.NoProducer, false
	}
	return txn.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch()}, true
}

// adminClientID is the client id with which Kafka's own tools may write to internal topics.
const adminClientID = "__admin_client"

// findWritable finds a partition that this broker leads and the client may write to.
func (c *produceCall) findWritable(t *wire.ProduceTopics, number int32, acks int16) (*partition.Partition, error) {
	p, err := c.findAuthorized(t, number)
	if err != nil {
		return nil, err
	}
	if topic := p.TopicPartition().Topic; isInternal(topic) && c.x.ClientID != adminClientID {
		return nil, fmt.Errorf("clients cannot produce to internal topic %s: %w",
			topic, kerr.InvalidTopicException)
	}
	return p, p.Writable(acks, c.h.lease())
}

// findAuthorized checks the client's Write permission on the topic, and looks the partition up.
func (c *produceCall) findAuthorized(t *wire.ProduceTopics, number int32) (*partition.Partition, error) {
	if t.Name != nil {
		if err := c.grants.checkBytes(acl.Write, acl.Topic, t.Name); err != nil {
			return nil, err
		}
		return c.h.Partitions.ByName(t.Name, number)
	}
	if err := c.grants.checkTopicID(acl.Write, t.ID); err != nil {
		return nil, err
	}
	return c.h.Partitions.ByID(t.ID, number)
}

// verify checks that each transactional batch belongs to the producer's open transaction.
func (c *produceCall) verify(transactionalID string, producer txn.Producer) {
	var writes []txnWrite
	var batches []*produceBatch
	for i := range c.batches {
		b := &c.batches[i]
		if _, transactional := txnProducerOf(b.records); transactional && b.err == nil {
			writes = append(writes, txnWrite{partition: b.partition})
			batches = append(batches, b)
		}
	}
	c.h.verifyWrites(c.x, txnWriter{
		transactionalID: transactionalID, producer: producer,
		epochPerTxn: c.x.Version >= produceEpochPerTxnSince, knowsAbortable: c.x.Version >= produceAbortableSince,
	}, writes)
	for i, b := range batches {
		b.guard = writes[i].guard
		b.err = c.verifyError(writes[i].err)
	}
}

// verifyError turns a transient error from the transaction coordinator into one that every producer
// retries. Java: ReplicaManager.handleProduceAppend.
func (c *produceCall) verifyError(err error) error {
	switch code(err) {
	case kerr.ConcurrentTransactions.Code:
		if c.x.Version >= produceEpochPerTxnSince {
			return err
		}
	case kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code, kerr.NotCoordinator.Code:
	default:
		return err
	}
	return fmt.Errorf("cannot verify the transaction for now (%v): %w", err, kerr.NotEnoughReplicas)
}

// leaderHint returns the current leader of a partition that this broker does not lead (KIP-951).
func (c *produceCall) leaderHint(t *produceTopic, b *produceBatch) wire.LeaderIDAndEpoch {
	if b.out.ErrorCode != kerr.NotLeaderForPartition.Code {
		return wire.LeaderIDAndEpoch{}
	}
	return c.hints.leaderOf(c.h, c.x, b.out.ErrorCode, string(t.name), t.id, b.out.Partition)
}
