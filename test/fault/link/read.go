//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

type partitionID struct {
	topic     string
	partition int32
}

// isolation is a consumer's isolation level.
type isolation string

const (
	committed   isolation = "read_committed"
	uncommitted isolation = "read_uncommitted"
)

var isolations = []isolation{committed, uncommitted}

// bounds are the offsets of a partition.
type bounds struct{ start, stable, end int64 }

func (b bounds) limit(level isolation) int64 {
	if level == committed {
		return b.stable
	}
	return b.end
}

// A view is what consumers read from one partition of one side, without markers.
type view map[isolation][]*kgo.Record

// bounds returns those of each partition of a topic, of which there is at least one.
func (c *side) bounds(ctx context.Context, topic string) ([]bounds, error) {
	var listed [3]kadm.ListedOffsets
	for i, list := range []func(context.Context, ...string) (kadm.ListedOffsets, error){
		c.admin.ListStartOffsets, c.admin.ListCommittedOffsets, c.admin.ListEndOffsets,
	} {
		var err error
		listed[i], err = list(ctx, topic)
		if err = cmp.Or(err, listed[i].Error()); err != nil {
			return nil, fmt.Errorf("the offsets of %s on the %s: %w", topic, c.name, err)
		}
	}
	var all []bounds
	for p := range int32(len(listed[0][topic])) {
		all = append(all, bounds{start: listed[0][topic][p].Offset, stable: listed[1][topic][p].Offset, end: listed[2][topic][p].Offset})
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("the %s has no partitions of %s", c.name, topic)
	}
	return all, nil
}

// A witness is an ordinary consumer of a topic, from its start.
type witness struct {
	client  *kgo.Client
	records map[int32][]*kgo.Record
	next    map[int32]int64
}

func (c *side) newWitness(topic string, level isolation) (*witness, error) {
	// A marker is the only sign that a consumer has reached the end of a log that ends with one.
	opts := []kgo.Opt{kgo.ConsumeTopics(topic), kgo.KeepControlRecords(), kgo.FetchMaxWait(time.Second), kgo.MetadataMaxAge(5 * time.Second)}
	if level == committed {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	client, err := c.newClient(opts...)
	return &witness{client: client, records: make(map[int32][]*kgo.Record), next: make(map[int32]int64)}, err
}

// poll waits for records until ctx ends.
func (w *witness) poll(ctx context.Context) error {
	fetches := w.client.PollFetches(ctx)
	for r := range fetches.RecordsAll() {
		w.next[r.Partition] = r.Offset + 1
		if !r.Attrs.IsControl() {
			w.records[r.Partition] = append(w.records[r.Partition], r)
		}
	}
	return fetches.Err()
}

// readTo reads each partition up to its limit.
func (w *witness) readTo(ctx context.Context, all []bounds, level isolation, silence time.Duration) error {
	for p, b := range all {
		for max(w.next[int32(p)], b.start) < b.limit(level) {
			limited, cancel := context.WithTimeout(ctx, silence)
			err := w.poll(limited)
			cancel()
			if err != nil {
				return fmt.Errorf("partition %d under %s, at offset %d of %+v: %w", p, level, w.next[int32(p)], b, err)
			}
		}
	}
	return nil
}

// read returns the view of each partition. If no record comes for the time of silence, it returns what it has,
// and context.DeadlineExceeded.
func (c *side) read(ctx context.Context, topic string, silence time.Duration) (views []view, failure error) {
	var all []bounds
	err := await(ctx, "the offsets are known", func(ctx context.Context) (err error) {
		all, err = c.bounds(ctx, topic)
		return err
	})
	if err != nil {
		return nil, err
	}
	for range all {
		views = append(views, view{})
	}
	for _, level := range isolations {
		w, err := c.newWitness(topic, level)
		if err != nil {
			return nil, err
		}
		if err := w.readTo(ctx, all, level, silence); err != nil {
			failure = fmt.Errorf("reading %s on the %s: %w", topic, c.name, err)
		}
		w.client.Close()
		for p := range views {
			views[p][level] = w.records[int32(p)]
		}
	}
	return views, failure
}
