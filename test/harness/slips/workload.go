package slips

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// writeTimeout is how long a producer waits for its acknowledgements. It is more than half of a
	// broker's session.
	writeTimeout = 2 * time.Second
	sharedKeys   = 6
	// fillers is how many records, a third of delete.retention.ms apart, let the cleaner remove a marker.
	fillers = 10
)

// someRecords returns a record for each partition that has a leader.
func (o *operator) someRecords() []*entry {
	var all []*entry
	for _, p := range o.topics.written() {
		switch {
		case p.leader < 0:
		case p.topic == compactedTopic:
			all = append(all, o.keyed(fmt.Sprint("key-", o.rng.IntN(sharedKeys)), o.rng.IntN(3) == 0))
		default:
			all = append(all, o.ledger.add(p.partitionID, "", false))
		}
	}
	return all
}

// keyed returns a record for the compacted topic.
func (o *operator) keyed(key string, tombstone bool) *entry {
	return o.ledger.add(partitionID{topic: compactedTopic, topicID: o.topics.id(compactedTopic)}, key, tombstone)
}

func (e *entry) record() *kgo.Record {
	r := &kgo.Record{Topic: e.partition.topic, Partition: e.partition.index}
	if e.key != "" {
		r.Key = []byte(e.key)
	}
	if !e.tombstone {
		r.Value = []byte(e.value)
	}
	return r
}

// write sends records with a new idempotent producer, and returns those that were not acknowledged.
func (o *operator) write(ctx context.Context, entries []*entry) (unacked []*entry) {
	for i, offset := range o.produce(ctx, o.client(), entries) {
		if offset < 0 {
			unacked = append(unacked, entries[i])
		} else {
			o.ledger.acknowledge(entries[i], offset)
		}
	}
	return unacked
}

// produce returns the offset of each record, or -1. It closes the client, which ends all retries.
func (o *operator) produce(ctx context.Context, cl *kgo.Client, entries []*entry) []int64 {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	offsets := slices.Repeat([]int64{-1}, len(entries))
	var promises sync.WaitGroup
	promises.Add(len(entries))
	for i, e := range entries {
		cl.Produce(ctx, e.record(), func(r *kgo.Record, err error) {
			defer promises.Done()
			if err == nil {
				offsets[i] = r.Offset
			}
		})
	}
	_ = cl.Flush(ctx) // each promise gets the error
	cl.Close()
	promises.Wait()
	return offsets
}

// outliveRetention calls leave while a key has a value and a transaction is open. Then it deletes the
// key, aborts the transaction, keeps the cleaner busy for longer than delete.retention.ms, and has the
// same producer commit. A replica that missed all this, and never gets the tombstone or the abort
// marker, serves both records.
func (o *operator) outliveRetention(ctx context.Context, leave func() error) error {
	round := len(o.outcome.Slips)
	deleted := fmt.Sprint("deleted-", round)
	o.write(ctx, []*entry{o.keyed(deleted, false)})
	aborted := o.keyed(fmt.Sprint("aborted-", round), false)
	aborted.aborted = true
	abandoned, _, err := o.beginTransaction(ctx, aborted)
	if err != nil {
		return err
	}
	abandoned.Close()
	if err := leave(); err != nil {
		return err
	}
	if err := o.abortTransaction(ctx); err != nil {
		return err
	}
	o.write(ctx, []*entry{o.keyed(deleted, true)})
	for range fillers {
		time.Sleep(deleteRetention / 3)
		o.write(ctx, []*entry{o.keyed("filler", false)})
	}
	return o.commitTransaction(ctx, o.keyed(fmt.Sprint("committed-", round), false))
}

func (o *operator) transactionalClient() *kgo.Client {
	return o.client(kgo.TransactionalID("application"), kgo.TransactionTimeout(5*patience))
}

// beginTransaction writes a record in a transaction, which it leaves open.
func (o *operator) beginTransaction(ctx context.Context, e *entry) (cl *kgo.Client, offset int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	cl = o.transactionalClient()
	r := e.record()
	if err = cl.BeginTransaction(); err == nil {
		err = cl.ProduceSync(ctx, r).FirstErr()
	}
	if err != nil {
		cl.Close()
		return nil, 0, fmt.Errorf("writing in a transaction: %w", err)
	}
	return cl, r.Offset, nil
}

// abortTransaction aborts the open transaction as a restarted application does.
func (o *operator) abortTransaction(ctx context.Context) error {
	return await(ctx, "aborting a transaction", func(ctx context.Context) error {
		cl := o.transactionalClient()
		defer cl.Close()
		_, _, err := cl.ProducerID(ctx)
		return err
	})
}

func (o *operator) commitTransaction(ctx context.Context, e *entry) error {
	cl, offset, err := o.beginTransaction(ctx, e)
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := cl.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return fmt.Errorf("committing a transaction: %w", err)
	}
	o.ledger.acknowledge(e, offset)
	return nil
}
