package whole

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// plainWriter is the number of the idempotent producer that each topic has to itself: one that finds
// records lost takes a new epoch, and could then repeat records of other topics.
const plainWriter = 0

func (w *tieredWorld) startWriters(faults context.Context) {
	for i, t := range w.model.liveTopics() {
		w.writing.Go(func() { w.writePlain(faults, t, w.random(10+uint64(i))) })
	}
	for writer := 1; writer <= 2; writer++ {
		w.writing.Go(func() { w.writeTransactions(faults, writer, w.random(20+uint64(writer))) })
	}
}

func (w *world) producerClient(opts ...kgo.Opt) *kgo.Client {
	return w.client(w.writers, append(producerOptions(), opts...)...)
}

func producerOptions() []kgo.Opt {
	return []kgo.Opt{
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(1024), // less than a segment
		kgo.ProduceRequestTimeout(patience),
		kgo.UnknownTopicRetries(-1),
	}
}

// produce hands a few records to a client, and counts those that fail.
func (w *tieredWorld) produce(cl *kgo.Client, t *tieredTopic, writer int, txn *modelTxn, rng *rand.Rand, failed *atomic.Int32) {
	for range 1 + rng.IntN(6) {
		r, record := w.model.newRecord(t, writer, txn, rng)
		cl.Produce(context.Background(), record, func(record *kgo.Record, err error) {
			if err != nil {
				if failed.Add(1) == 1 {
					w.trace.add("%s: writer %d gives up record %d: %v", t.name, writer, r.number, err)
				}
				return
			}
			w.model.acknowledged(r, record.Offset)
			w.coverage.count(coveredAcks)
		})
	}
}

// writePlain writes to a topic until the faults end or the topic is deleted.
func (w *tieredWorld) writePlain(faults context.Context, t *tieredTopic, rng *rand.Rand) {
	cl := w.producerClient()
	defer cl.Close()
	var failed atomic.Int32
	for faults.Err() == nil && !t.deleted.Load() {
		w.produce(cl, t, plainWriter, nil, rng, &failed)
		sleep(faults, between(rng, 0, 1500*time.Millisecond))
	}
	if t.deleted.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), recoveryMax)
	defer cancel()
	if err := cl.Flush(ctx); err != nil {
		w.failf("%s: %d records have no answer %v after everything has healed", t.name, cl.BufferedProduceRecords(), recoveryMax)
	}
}

// writeTransactions starts a new producer after every failure, which aborts what the last one has left.
func (w *tieredWorld) writeTransactions(faults context.Context, writer int, rng *rand.Rand) {
	topics := slices.DeleteFunc(w.model.liveTopics(), func(t *tieredTopic) bool { return t.kind == kindReborn })
	for faults.Err() == nil {
		cl := w.producerClient(kgo.TransactionalID(fmt.Sprint("writer-", writer)), kgo.TransactionTimeout(txnTimeout))
		closer := time.AfterFunc(recoveryMax, cl.Close) // ends the calls that take no context
		var err error
		for err == nil && faults.Err() == nil {
			err = w.transact(cl, writer, []*tieredTopic{pick(rng, topics...), pick(rng, topics...)}, rng)
			sleep(faults, between(rng, 0, time.Second/2))
		}
		if closer.Stop() {
			cl.Close()
		}
		w.trace.add("writer %d ends: %v", writer, err)
	}
}

// transact runs one transaction, which lasts long enough to span segments.
func (w *tieredWorld) transact(cl *kgo.Client, writer int, topics []*tieredTopic, rng *rand.Rand) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	txn := &modelTxn{outcome: txnAborted}
	var failed atomic.Int32
	for range 1 + rng.IntN(5) {
		w.produce(cl, pick(rng, topics...), writer, txn, rng, &failed)
		time.Sleep(between(rng, 0, 700*time.Millisecond))
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := cl.Flush(ctx); err != nil {
		return err
	}
	if failed.Load() > 0 {
		return fmt.Errorf("%d records have failed", failed.Load())
	}
	if rng.IntN(3) == 0 {
		return cl.EndTransaction(ctx, kgo.TryAbort)
	}
	txn.outcome = txnUnknown
	if err := cl.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return err
	}
	txn.outcome = txnCommitted
	return nil
}
