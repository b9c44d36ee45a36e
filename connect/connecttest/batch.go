package connecttest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/store"
)

// A batch is one that Poll has returned, with what a worker takes from it at once.
type batch struct {
	connect.Batch
	items    []int
	offsets  map[string]connect.SourceOffset // as they are read back, by partition
	snapshot string
	written  []int64 // for the receipt
}

func (r *sourceRun) newBatch(polled connect.Batch) (*batch, error) {
	b := &batch{Batch: polled, offsets: map[string]connect.SourceOffset{}}
	b.Records, b.Offsets = slices.Clone(b.Records), slices.Clone(b.Offsets)
	for _, record := range b.Records {
		if err := checkRecord(record); err != nil {
			return nil, fmt.Errorf("the source returned an invalid record: %w", err)
		}
		if item, ok := r.system.Item(record); ok && (item < 0 || item >= len(r.topics.copies)) {
			return nil, fmt.Errorf("the source returned item %d, which the system does not have, as %s", item, record.Value)
		} else if ok {
			b.items = append(b.items, item)
		}
	}
	for _, offset := range b.Offsets {
		partition, stored, err := throughJSON(offset)
		if err == nil && r.plugin.ValidateOffset != nil {
			err = call(r.ctx, "ValidateOffset", func() error { return r.plugin.ValidateOffset(r.connector.Config, stored) })
		}
		if err != nil {
			return nil, fmt.Errorf("the source returned an invalid offset, %v: %w", offset, err)
		}
		b.offsets[partition] = stored
	}
	b.snapshot = b.text()
	return b, nil
}

func checkRecord(r connect.Record) error {
	if r.Partition != nil && *r.Partition < 0 {
		return errors.New("its partition is negative")
	}
	err := plugins.CheckTopic(r.Topic)
	check := func(part string, d connect.Data) {
		if invalid := d.Validate(); invalid != nil {
			err = cmp.Or(err, fmt.Errorf("%s: %w", part, invalid))
		}
	}
	check("key", r.Key)
	check("value", r.Value)
	for _, h := range r.Headers {
		check("header "+h.Key, h.Value)
	}
	return err
}

// throughJSON returns an offset as the next task gets it, and its partition as JSON.
func throughJSON(offset connect.SourceOffset) (partition string, stored connect.SourceOffset, err error) {
	key, value, err := store.MarshalOffset(offset)
	if err != nil {
		return "", stored, err
	}
	if stored.Partition, err = store.ParseFlat(key); err == nil && value != nil {
		stored.Offset, err = store.ParseFlat(value)
	}
	return string(key), stored, err
}

func (b *batch) text() string {
	var text strings.Builder
	for _, r := range b.Records {
		fmt.Fprintln(&text, r.Key, r.Value, r.Headers)
	}
	fmt.Fprint(&text, b.Offsets)
	return text.String()
}

func (b *batch) checkUnchanged() error {
	if now := b.text(); now != b.snapshot {
		return fmt.Errorf("the source changed values or offsets after Poll had returned them, from\n%.500s\nto\n%.500s", b.snapshot, now)
	}
	return nil
}

// topics stands in for the topics of a source's records and offsets.
type topics struct {
	copies  []int // of each item
	ends    map[connect.TopicPartition]int64
	offsets map[string]connect.SourceOffset
}

func newTopics(items int) *topics {
	return &topics{copies: make([]int, items), ends: map[connect.TopicPartition]int64{}, offsets: map[string]connect.SourceOffset{}}
}

func (t *topics) store(b *batch, exactlyOnce bool) error {
	for _, item := range b.items {
		if t.copies[item]++; exactlyOnce && t.copies[item] > 1 {
			return fmt.Errorf("item %d was stored twice, although the plugin has ExactlyOnce", item)
		}
	}
	for _, r := range b.Records {
		tp := connect.TopicPartition{Topic: r.Topic}
		if r.Partition != nil {
			tp.Partition = *r.Partition
		}
		b.written = append(b.written, t.ends[tp])
		t.ends[tp]++
	}
	maps.Copy(t.offsets, b.offsets)
	return nil
}

func (t *topics) missing() (items []int) {
	for item, copies := range t.copies {
		if copies == 0 {
			items = append(items, item)
		}
	}
	return items
}

func (t *topics) storedOffsets() (offsets []connect.SourceOffset) {
	for _, partition := range slices.Sorted(maps.Keys(t.offsets)) {
		if o := t.offsets[partition]; o.Offset != nil {
			offsets = append(offsets, connect.SourceOffset{Partition: maps.Clone(o.Partition), Offset: maps.Clone(o.Offset)})
		}
	}
	return offsets
}
