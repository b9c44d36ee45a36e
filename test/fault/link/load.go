//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// A writer sends a round of about roundRecords to each topic, and pauses for roundPause.
	roundRecords = 6
	roundPause   = 150 * time.Millisecond
	tableKeys    = 300
	// liveKeys is how many keys a writer keeps in a partition of a purged topic. It deletes the oldest, and never
	// uses a key again, so that nothing covers up a lost tombstone.
	liveKeys = 40
	// attemptTimeout bounds a transaction or a round. After it the writer starts anew.
	attemptTimeout = 20 * time.Second
)

var codecs = []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}

// A writer is one producer of the source. It belongs to one goroutine.
type writer struct {
	*stage
	id            int
	transactional bool
	dice          *rand.Rand
	written       int
	live          map[partitionID][]string // oldest first
}

// deletions has the tombstones that the source has acknowledged.
type deletions struct {
	sync.Mutex
	all []*kgo.Record
}

// newWriters returns a transactional writer for each codec, and two that are only idempotent.
func (s *stage) newWriters() (writers []*writer) {
	for id := range len(codecs) + 2 {
		writers = append(writers, &writer{
			stage:         s,
			id:            id,
			transactional: id < len(codecs),
			dice:          s.random(uint64(100 + id)),
			live:          make(map[partitionID][]string),
		})
	}
	return writers
}

// run starts anew after every error, as an application that is restarted. The judge checks that enough was written.
func (w *writer) run(ctx, lasting context.Context) error {
	opts := []kgo.Opt{kgo.ProducerBatchCompression(codecs[w.id%len(codecs)])}
	attempt := w.round
	if w.transactional {
		opts = append(opts, kgo.TransactionalID(fmt.Sprint("writer-", w.id)), kgo.TransactionTimeout(attemptTimeout))
		attempt = w.transact
	}
	for sleep(lasting, roundPause) {
		client, err := w.source.newClient(opts...)
		if err != nil {
			return err
		}
		for ok := true; ok && lasting.Err() == nil; {
			limited, cancel := context.WithTimeout(ctx, attemptTimeout)
			ok = attempt(limited, client)
			cancel()
		}
		client.Close()
	}
	return nil
}

// transact commits or aborts a transaction, or leaves it open for the writer's next client to fence. It
// reports whether the client can go on.
func (w *writer) transact(ctx context.Context, client *kgo.Client) bool {
	if client.BeginTransaction() != nil {
		return false
	}
	for range 1 + w.dice.IntN(8) {
		if !w.round(ctx, client) {
			return false
		}
	}
	fate := w.dice.IntN(30)
	return fate > 0 && client.EndTransaction(ctx, kgo.TransactionEndTry(fate >= 10)) == nil
}

func (w *writer) round(ctx context.Context, client *kgo.Client) bool {
	var records []*kgo.Record
	for _, t := range topics {
		partitions := t.partitions(w.grown.Load())
		if partitions == 0 || t.noTransactions && w.transactional {
			continue
		}
		partition := w.dice.Int32N(partitions)
		for range 1 + w.dice.IntN(2*roundRecords) {
			records = append(records, w.record(t, partition))
		}
	}
	results := client.ProduceSync(ctx, records...)
	w.deletions.Lock()
	for _, result := range results {
		if result.Err == nil && result.Record.Value == nil {
			w.deletions.all = append(w.deletions.all, result.Record)
		}
	}
	w.deletions.Unlock()
	return results.FirstErr() == nil && sleep(ctx, roundPause)
}

func (w *writer) record(t topic, partition int32) *kgo.Record {
	w.written++
	unique := fmt.Sprintf("%d-%d", w.id, w.written)
	r := &kgo.Record{
		Topic:     t.name,
		Partition: partition,
		Key:       []byte(unique),
		Value:     []byte(strings.Repeat(unique+" ", w.dice.IntN(30))),
		Timestamp: time.Now().Add(-time.Duration(w.dice.IntN(200)) * time.Millisecond),
		Headers:   []kgo.RecordHeader{{Key: "id", Value: []byte(unique)}, {Key: "null"}, {Key: "id", Value: []byte{}}}[:w.dice.IntN(4)],
	}
	id := partitionID{topic: t.name, partition: partition}
	switch {
	case t.purged && len(w.live[id]) >= liveKeys:
		r.Key = []byte(w.live[id][0])
		r.Value = nil
		w.live[id] = w.live[id][1:]
	case t.purged:
		w.live[id] = append(w.live[id], unique)
	case t.compacted:
		r.Key = fmt.Append(nil, w.dice.IntN(tableKeys))
		if w.dice.IntN(5) == 0 {
			r.Value = nil
		}
	case w.dice.IntN(10) == 0:
		r.Key = nil
	}
	return r
}
