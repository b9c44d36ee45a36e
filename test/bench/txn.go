package main

import (
	"context"
	"fmt"
	"time"

	"github.com/moldau/moldau/test/bench/internal/measure"

	"github.com/twmb/franz-go/pkg/kgo"
)

// txnLoad runs transactions one at a time, and gives each to the next of its producers.
//
// A coordinator responds to a commit before it has written the markers. A single producer therefore
// begins each transaction while its previous one is still ending, and Apache Kafka makes it back
// off. With many producers that does not happen, and the load measures the transaction itself.
type txnLoad struct {
	records    int
	partitions int
	values     [][]byte
	producers  []*kgo.Client

	total  *measure.Histogram // from the first record to the response to EndTxn
	endTxn *measure.Histogram // EndTxn alone
}

func runTxn(args []string) error {
	c := newConfig("txn")
	producers := c.Int("producers", 1, "producers, which take turns")
	records := c.Int("records", 10, "records per transaction, spread over all partitions")
	size := c.Int("size", 1024, "bytes of a record's value")
	abortEvery := c.Int64("abort-every", 0, "abort every n-th transaction; 0 to commit all")
	limit := c.Int64("transactions", 0, "transactions to run; 0 to run for -duration")
	duration := c.Duration("duration", 10*time.Second, "how long to run")
	ctx, cancel, err := c.parse(args)
	if err != nil {
		return err
	}
	defer cancel()
	if *producers < 1 || *records < 1 {
		return fmt.Errorf("-producers is %d and -records is %d; both must be at least 1", *producers, *records)
	}
	l := &txnLoad{records: *records, values: measure.Payloads(*size, 1)}
	defer l.close()
	if err := l.open(ctx, c, *producers); err != nil {
		return err
	}
	m, err := c.loadMeter(0)
	if err != nil {
		return err
	}
	var n int64
	for ; n < *limit || *limit == 0 && time.Since(m.Start) < *duration; n++ {
		commit := *abortEvery == 0 || (n+1)%*abortEvery != 0
		if err := l.transact(ctx, l.producers[n%int64(*producers)], commit); err != nil {
			return fmt.Errorf("transaction %d: %w", n, err)
		}
	}
	return l.result(m, n, *size).Print()
}

// open creates the topic and the producers. Each commits one transaction ahead of the measurement,
// which gets it a producer id and opens its connections.
func (l *txnLoad) open(ctx context.Context, c *config, producers int) (err error) {
	if l.partitions, err = c.ensureTopic(ctx); err != nil {
		return err
	}
	l.resetLatencies()
	defer l.resetLatencies()
	for i := range producers {
		cl, err := c.client(
			kgo.TransactionalID(fmt.Sprintf("bench-%d", i)),
			kgo.DefaultProduceTopic(c.topic),
			kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerBatchCompression(kgo.NoCompression()),
			kgo.ManualFlushing(), // one batch per partition and transaction
		)
		if err != nil {
			return err
		}
		l.producers = append(l.producers, cl)
		if err := l.transact(ctx, cl, true); err != nil {
			return fmt.Errorf("first transaction of producer %d: %w", i, err)
		}
	}
	return nil
}

func (l *txnLoad) resetLatencies() {
	l.total, l.endTxn = measure.NewHistogram(), measure.NewHistogram()
}

func (l *txnLoad) close() {
	for _, cl := range l.producers {
		cl.Close()
	}
}

func (l *txnLoad) transact(ctx context.Context, cl *kgo.Client, commit bool) error {
	start := time.Now()
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	var produced kgo.FirstErrPromise
	for i := range l.records {
		r := &kgo.Record{Partition: int32(i % l.partitions), Value: l.values[i%len(l.values)]}
		cl.Produce(ctx, r, produced.Promise())
	}
	if err := cl.Flush(ctx); err != nil {
		return err
	}
	if err := produced.Err(); err != nil {
		return err
	}
	flushed := time.Now()
	if err := cl.EndTransaction(ctx, kgo.TransactionEndTry(commit)); err != nil {
		return err
	}
	l.total.Record(time.Since(start))
	l.endTxn.Record(time.Since(flushed))
	return nil
}

func (l *txnLoad) result(m *measure.Meter, transactions int64, size int) *measure.Result {
	records := transactions * int64(l.records)
	r := m.Finish(records, records*int64(size))
	if transactions == 0 {
		return r
	}
	r.Latency = measure.Summarize(l.total)
	r.Extra["end_txn_p50_us"] = measure.Summarize(l.endTxn).P50
	r.Extra["transactions_s"] = measure.Round(float64(transactions) / r.Seconds)
	if r.Broker != nil {
		r.Extra["broker_us_per_transaction"] = measure.Round(r.Broker.CPU * 1e6 / float64(transactions))
	}
	return r
}
