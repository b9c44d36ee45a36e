//go:build linux

package main

import (
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/history"
)

const (
	// Writer 0 is only idempotent. The others are transactional, and their transactions overlap.
	tieredWriters = 3
	// A writer sends a burst of records to random partitions, and then pauses.
	tieredBurst      = 10
	tieredBurstPause = 100 * time.Millisecond
	// tieredValueBytes is doubled by the hexadecimal encoding, which lets the readers print values.
	tieredValueBytes = 150
)

// A tieredWriter belongs to one goroutine.
type tieredWriter struct {
	*tieredRun
	number int32
	rng    *rand.Rand
	next   [partitions]int64 // the Seq of the next record
}

func (r *tieredRun) newWriter(number int32) *tieredWriter {
	return &tieredWriter{tieredRun: r, number: number, rng: rand.New(rand.NewPCG(r.rng.Uint64(), 0))}
}

func (w *tieredWriter) transactional() bool { return w.number > 0 }

// write writes until running ends. As an application would, a transactional writer takes a new client
// after an error. It always ends with a commit, so that no transaction is open or in doubt at the end.
func (w *tieredWriter) write(ctx, running context.Context) error {
	for {
		err := w.writeWithNewClient(ctx, running)
		if err == nil {
			return nil
		}
		if !w.transactional() || ctx.Err() != nil {
			return fmt.Errorf("writer %d: %w", w.number, err)
		}
		w.say("writer %d takes a new client: %v", w.number, err)
		if err := pause(ctx, time.Second); err != nil {
			return err
		}
	}
}

func (w *tieredWriter) writeWithNewClient(ctx, running context.Context) error {
	opts := []kgo.Opt{kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner())}
	if w.transactional() {
		opts = append(opts, kgo.TransactionalID(topic+strconv.Itoa(int(w.number))))
	}
	cl, err := w.load.Client(opts...)
	if err != nil {
		return err
	}
	defer cl.Close()
	for last := false; !last; {
		last = running.Err() != nil
		if w.transactional() {
			err = w.transact(ctx, cl, last || w.rng.IntN(4) > 0)
		} else {
			err = w.writePlain(ctx, cl)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *tieredWriter) writePlain(ctx context.Context, cl *kgo.Client) error {
	records, err := w.burst(ctx, cl)
	if err == nil {
		w.written.add(records, committed)
	}
	return err
}

// transact runs one transaction. Some last for several segments, so that objects begin and end in them.
func (w *tieredWriter) transact(ctx context.Context, cl *kgo.Client, commit bool) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	bursts := 1 + w.rng.IntN(3)
	if w.rng.IntN(20) == 0 {
		bursts = 50
	}
	var records []history.Read
	for range bursts {
		more, err := w.burst(ctx, cl)
		if err != nil {
			return err // the next client aborts the transaction
		}
		records = append(records, more...)
	}
	err := cl.EndTransaction(ctx, kgo.TransactionEndTry(commit))
	switch {
	case !commit:
		w.written.add(records, aborted)
	case err != nil:
		w.written.add(records, inDoubt)
	default:
		w.written.add(records, committed)
	}
	return err
}

// burst writes some records, and returns them as a reader would get them.
func (w *tieredWriter) burst(ctx context.Context, cl *kgo.Client) ([]history.Read, error) {
	records := make([]*kgo.Record, tieredBurst)
	written := make([]history.Read, tieredBurst)
	for i := range records {
		p := w.rng.Int32N(partitions)
		id := history.ID{Producer: w.number, Partition: p, Seq: w.next[p]}
		w.next[p]++
		records[i] = &kgo.Record{Partition: p, Value: hex.AppendEncode(nil, history.Value(id, tieredValueBytes))}
		written[i] = history.Read{Partition: p, ID: id}
	}
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return nil, err
	}
	for i, r := range records {
		written[i].Offset = r.Offset
	}
	return written, pause(ctx, tieredBurstPause)
}
