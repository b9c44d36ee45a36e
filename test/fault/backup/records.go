//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	legsTopic     = "legs"
	historyTopic  = "history" // is tiered
	balancesTopic = "balances"
	jobsTopic     = "jobs"
	receiptsTopic = "receipts"
	eventsTopic   = "events"
)

var (
	topics     = []string{legsTopic, historyTopic, balancesTopic, jobsTopic, receiptsTopic, eventsTopic}
	partitions = map[string]int32{legsTopic: 16, historyTopic: 3, balancesTopic: 3, jobsTopic: 3, receiptsTopic: 1, eventsTopic: 2}
)

type partition struct {
	topic string
	index int32
}

func partitionOf(r *kgo.Record) partition { return partition{topic: r.Topic, index: r.Partition} }

// A position identifies a record.
type position struct {
	partition
	offset int64
}

func positionOf(r *kgo.Record) position { return position{partition: partitionOf(r), offset: r.Offset} }

func (p position) String() string {
	return fmt.Sprintf("%s-%d at offset %d", p.topic, p.index, p.offset)
}

// logs has the records of each partition in order, without markers.
type logs map[partition][]*kgo.Record

func (l logs) add(r *kgo.Record) {
	if !r.Attrs.IsControl() {
		l[partitionOf(r)] = append(l[partitionOf(r)], r)
	}
}

// of returns a topic's records, partition by partition.
func (l logs) of(topic string) (all []*kgo.Record) {
	for i := range partitions[topic] {
		all = append(all, l[partition{topic: topic, index: i}]...)
	}
	return all
}

func (l logs) byPosition() map[position]*kgo.Record {
	all := map[position]*kgo.Record{}
	for _, records := range l {
		for _, r := range records {
			all[positionOf(r)] = r
		}
	}
	return all
}

func sameRecord(a, b *kgo.Record) bool {
	return a.Offset == b.Offset && bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) && a.Timestamp.UnixMilli() == b.Timestamp.UnixMilli()
}

// reader returns markers too, so that its user sees the last offset of each partition.
func (t *site) reader(level kgo.IsolationLevel, topics ...string) (*kgo.Client, error) {
	return t.client(superUser, kgo.ConsumeTopics(topics...), kgo.KeepControlRecords(), kgo.FetchIsolationLevel(level))
}

// listOffsets repeats one of kadm's listings until all partitions respond.
func listOffsets(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error)) (map[partition]int64, error) {
	offsets := map[partition]int64{}
	return offsets, await(ctx, "the offsets are listed", func(ctx context.Context) error {
		listed, err := list(ctx, topics...)
		listed.Each(func(o kadm.ListedOffset) { offsets[partition{topic: o.Topic, index: o.Partition}] = o.Offset })
		return errors.Join(err, listed.Error())
	})
}

// read returns the records below ends, which nobody may write to meanwhile.
func (t *site) read(ctx context.Context, level kgo.IsolationLevel, ends map[partition]int64) (logs, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	cl, err := t.reader(level, topics...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	unread := map[partition]int64{}
	for p, end := range ends {
		if end > 0 {
			unread[p] = end
		}
	}
	all := logs{}
	for len(unread) > 0 {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("reading up to %v: %w", unread, err)
		}
		for r := range fetches.RecordsAll() {
			all.add(r)
			if r.Offset+1 == ends[partitionOf(r)] {
				delete(unread, partitionOf(r))
			}
		}
	}
	return all, nil
}

// A witness keeps what the original cluster has served, aborted records included.
type witness struct {
	mu struct {
		sync.Mutex
		logs logs
		ends map[partition]int64
	}
}

func newWitness() *witness {
	w := new(witness)
	w.mu.logs = logs{}
	w.mu.ends = map[partition]int64{}
	return w
}

func (w *witness) watch(ctx context.Context, t *site) error {
	cl, err := t.reader(kgo.ReadUncommitted(), topics...)
	if err != nil {
		return err
	}
	defer cl.Close()
	for ctx.Err() == nil {
		fetches := cl.PollFetches(ctx)
		if loss, ok := errors.AsType[*kgo.ErrDataLoss](fetches.Err()); ok {
			return loss
		}
		w.mu.Lock()
		for r := range fetches.RecordsAll() {
			w.mu.logs.add(r)
			w.mu.ends[partitionOf(r)] = r.Offset + 1
		}
		w.mu.Unlock()
	}
	return nil
}

func (w *witness) reached(ends map[partition]int64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for p, end := range ends {
		if w.mu.ends[p] < end {
			return fmt.Errorf("it has not seen %v", position{partition: p, offset: end - 1})
		}
	}
	return nil
}

// checkPrefix checks that restored logs are a prefix of the original ones. With mayExceed they can also go
// beyond what the witness had read when the cluster was killed.
func (w *witness) checkPrefix(restored logs, mayExceed bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for p, records := range restored {
		seen := w.mu.logs[p]
		for i, r := range records {
			switch {
			case i >= len(seen) && mayExceed && r.Offset >= w.mu.ends[p]:
			case i >= len(seen):
				return fmt.Errorf("the original has no record in %v", positionOf(r))
			case !sameRecord(r, seen[i]):
				return fmt.Errorf("%v has %.80q, and the original has %.80q at offset %d", positionOf(r), r.Value, seen[i].Value, seen[i].Offset)
			}
		}
	}
	return nil
}
