package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/client/topiclog"
)

// Offsets holds the offsets of source connectors.
type Offsets struct {
	*topiclog.Log

	mu sync.Mutex
	// byConnector maps a connector, and a partition as JSON with sorted keys, to its offset.
	byConnector map[string]map[string]storedOffset
}

type storedOffset struct {
	connect.SourceOffset // Offset is nil if it was deleted
	// key is the record's key as it was written. Java orders a partition's fields differently, and
	// only a record with the same bytes replaces it, in the same partition of the topic.
	key []byte
}

// OpenOffsets opens an offsets topic.
func OpenOffsets(ctx context.Context, t topiclog.Topic) (o *Offsets, err error) {
	o = &Offsets{byConnector: map[string]map[string]storedOffset{}}
	o.Log, _, err = topiclog.Open(ctx, t, o.apply)
	return o, err
}

func (o *Offsets) apply(r *kgo.Record) (err error) {
	var key []json.RawMessage
	var connector string
	if json.Unmarshal(r.Key, &key) != nil || len(key) != 2 || json.Unmarshal(key[0], &connector) != nil {
		return errors.New("the key is not a connector's name and a source partition")
	}
	stored := storedOffset{key: slices.Clone(r.Key)}
	if stored.Partition, err = ParseFlat(key[1]); err != nil {
		return fmt.Errorf("partition: %w", err)
	}
	if r.Value != nil {
		if stored.Offset, err = ParseFlat(r.Value); err != nil {
			return fmt.Errorf("offset: %w", err)
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byConnector[connector] == nil {
		o.byConnector[connector] = map[string]storedOffset{}
	}
	o.byConnector[connector][string(encode(stored.Partition))] = stored
	return nil
}

// Read returns a connector's offsets from some topics, after a Sync of each. For a partition that
// several know, the last topic takes precedence.
func Read(ctx context.Context, connector string, topics ...*Offsets) (offsets []connect.SourceOffset, err error) {
	merged := map[string]storedOffset{}
	for _, o := range topics {
		if err := o.Sync(ctx); err != nil {
			return nil, err
		}
		o.mu.Lock()
		maps.Copy(merged, o.byConnector[connector])
		o.mu.Unlock()
	}
	for _, partition := range slices.Sorted(maps.Keys(merged)) {
		if stored := merged[partition]; stored.Offset != nil {
			offsets = append(offsets, connect.SourceOffset{Partition: maps.Clone(stored.Partition), Offset: maps.Clone(stored.Offset)})
		}
	}
	return offsets, nil
}

// MarshalOffset returns the JSON of a source partition, and of its offset or nil.
func MarshalOffset(offset connect.SourceOffset) (partition, value []byte, err error) {
	partition, err = marshal(offset.Partition)
	if err = errors.Join(err, checkFlat(offset.Partition)); err != nil {
		return nil, nil, fmt.Errorf("invalid source partition: %w", err)
	}
	value, err = marshal(offset.Offset)
	if err = errors.Join(err, checkFlat(offset.Offset)); err != nil {
		return nil, nil, fmt.Errorf("invalid source offset: %w", err)
	}
	if offset.Offset == nil {
		value = nil
	}
	return partition, value, nil
}

// Record returns the record that stores an offset. Records for one source partition have equal keys.
func (o *Offsets) Record(connector string, offset connect.SourceOffset) (*kgo.Record, error) {
	partition, value, err := MarshalOffset(offset)
	if err != nil {
		return nil, err
	}
	o.mu.Lock()
	key := o.byConnector[connector][string(partition)].key
	o.mu.Unlock()
	if key == nil {
		key = encode([]any{connector, json.RawMessage(partition)})
	}
	return &kgo.Record{Topic: o.Topic(), Partition: -1, Key: key, Value: value}, nil
}

// Write stores offsets outside any task.
func (o *Offsets) Write(ctx context.Context, connector string, offsets []connect.SourceOffset) error {
	var records []*kgo.Record
	for _, offset := range offsets {
		r, err := o.Record(connector, offset)
		if err != nil {
			return err
		}
		records = append(records, r)
	}
	return o.Append(ctx, records...)
}
