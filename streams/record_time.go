package streams

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams/internal/operator"
)

// SourceRecord is a decoded record with its place in a topic. Its Time is the Kafka timestamp,
// which is before 1970 if the record has none.
type SourceRecord[K, V any] struct {
	Record[K, V]
	Topic     string
	Partition int32
	Offset    int64
}

// WithRecordTime is [Topic.WithTime] for a function that sees the whole record, also that of a
// tombstone. An error fails the record. Of the two, the one that is called last takes effect.
//
//go:noinline
func (t Topic[K, V]) WithRecordTime(fn func(SourceRecord[K, V]) (time.Time, error)) Topic[K, V] {
	t.options = t.options.clone()
	t.options.eventTime = timeInRecord(fn)
	return t
}

// timeFinder returns the time of r, which is the decoded form of raw, in milliseconds. If it is nil,
// records keep their timestamps.
type timeFinder[K, V any] func(raw *kgo.Record, r operator.Record[K, V]) (int64, error)

//go:noinline
func timeInValue[K, V any](fn func(V) time.Time) timeFinder[K, V] {
	if fn == nil {
		return nil
	}
	return func(_ *kgo.Record, r operator.Record[K, V]) (int64, error) {
		if r.NullValue {
			return r.Time, nil
		}
		return fn(r.Value).UnixMilli(), nil
	}
}

//go:noinline
func timeInRecord[K, V any](fn func(SourceRecord[K, V]) (time.Time, error)) timeFinder[K, V] {
	if fn == nil {
		return nil
	}
	return func(raw *kgo.Record, r operator.Record[K, V]) (int64, error) {
		return foundTime(fn(SourceRecord[K, V]{
			Record: Record[K, V]{
				Key:       r.Key,
				Value:     r.Value,
				Time:      timeOf(r.Time),
				Headers:   slices.Clip(raw.Headers),
				NullKey:   r.NullKey,
				NullValue: r.NullValue,
			},
			Topic:     raw.Topic,
			Partition: raw.Partition,
			Offset:    raw.Offset,
		}))
	}
}

func foundTime(at time.Time, err error) (int64, error) {
	if err != nil {
		return 0, fmt.Errorf("finding the event time: %w", err)
	}
	return at.UnixMilli(), nil
}
