//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// outputPartition is a partition of totals or pairs. One task writes it, so it shows that task's
// progress.
type outputPartition struct {
	topic     string
	partition int32
}

// sentinel is the progress of a partition that was read up to a record without a key, which the
// test writes at the end.
const sentinel = math.MaxInt64

type progress struct {
	newest int64 // the highest sequence number in a result
	pid    int   // of the process that wrote last
	at     time.Time
}

// reader follows the committed output. All fields are guarded by mu.
type reader struct {
	mu       sync.Mutex
	results  results
	progress map[outputPartition]progress
	// longestStall is the longest time that a partition has gone without output.
	longestStall time.Duration
}

// run reads until ctx ends or a record is wrong.
func (r *reader) run(ctx context.Context, client *kgo.Client) error {
	for {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			return nil
		}
		for _, e := range fetches.Errors() {
			if _, lost := errors.AsType[*kgo.ErrDataLoss](e.Err); lost {
				return e.Err // other errors are those of dead brokers
			}
		}
		for record := range fetches.RecordsAll() {
			if record.Attrs.IsControl() {
				continue
			}
			if err := r.add(record); err != nil {
				return fmt.Errorf("topic %s, partition %d, offset %d: %w", record.Topic, record.Partition, record.Offset, err)
			}
		}
	}
}

func (r *reader) add(record *kgo.Record) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if record.Key == nil {
		r.progress[outputPartition{record.Topic, record.Partition}] = progress{newest: sentinel}
		return nil
	}
	if record.Topic == pairs.Name() {
		var p stamped[pair]
		if err := json.Unmarshal(record.Value, &p); err != nil {
			return err
		}
		r.advance(record, max(p.Result.Order, p.Result.Payment), p.PID)
		return r.results.addPair(p.Result)
	}
	var t stamped[total]
	product, err := totals.KeySerde().Decode(record.Key)
	if err := errors.Join(err, json.Unmarshal(record.Value, &t)); err != nil {
		return err
	}
	r.advance(record, t.Result.Newest, t.PID)
	return r.results.addTotal(product, t.Result)
}

func (r *reader) advance(record *kgo.Record, newest int64, pid int) {
	key := outputPartition{record.Topic, record.Partition}
	last, ok := r.progress[key]
	if ok {
		r.longestStall = max(r.longestStall, time.Since(last.at))
	}
	r.progress[key] = progress{max(last.newest, newest), pid, time.Now()}
}

// reached returns nil if every task has committed a result of an input from sequence number id on.
func (r *reader) reached(id int64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.progress) < 2*partitions {
		return fmt.Errorf("only %d of %d partitions have output", len(r.progress), 2*partitions)
	}
	for key, p := range r.progress {
		if p.newest < id {
			return fmt.Errorf("partition %d of %s is at input %d, want %d", key.partition, key.topic, p.newest, id)
		}
	}
	return nil
}

// owned returns the number of partitions that a process was the last to write.
func (r *reader) owned(pid int) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.progress {
		if p.pid == pid {
			n++
		}
	}
	return n
}

// size returns the number of orders in the totals, and the number of pairs.
func (r *reader) size() (orders, pairs int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.results.counted(), int64(len(r.results.pairs))
}

func (r *reader) diff(want results) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.results.diff(want)
}

func (r *reader) stall() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.longestStall
}
