package streams

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/window"
)

// Windowed is a key within a window. The library sets Start and End in UTC, so that its values can
// be compared with == and used as map keys.
type Windowed[K any] struct {
	Key        K
	Start, End time.Time
}

func joinWindowed[K any](key K, span window.Span) Windowed[K] {
	return Windowed[K]{key, timeOf(span.Start), timeOf(span.End)}
}

func splitWindowed[K any](w Windowed[K]) (K, window.Span) {
	return w.Key, window.Span{Start: w.Start.UnixMilli(), End: w.End.UnixMilli()}
}

// WindowedSerde returns a serde for windowed keys: the bytes of inner, then the end and the start
// as 8 bytes of Unix milliseconds each. Java's SessionWindowedDeserializer reads that, for any kind
// of window. All windows of a key go to the partition of the key.
func WindowedSerde[K any](inner Serde[K]) Serde[Windowed[K]] {
	if inner == nil {
		return nil
	}
	return windowedSerde[K]{inner, task.PartitionKeyOf(inner)}
}

type windowedSerde[K any] struct {
	inner             Serde[K]
	innerPartitionKey func([]byte) []byte
}

// spanBytes is the length of an end and a start.
const spanBytes = 16

func (s windowedSerde[K]) Encode(dst []byte, w Windowed[K]) ([]byte, error) {
	dst, err := s.inner.Encode(dst, w.Key)
	if err != nil {
		return nil, err
	}
	dst = binary.BigEndian.AppendUint64(dst, uint64(w.End.UnixMilli()))
	return binary.BigEndian.AppendUint64(dst, uint64(w.Start.UnixMilli())), nil
}

func (s windowedSerde[K]) Decode(data []byte) (Windowed[K], error) {
	n := len(data) - spanBytes
	if n < 0 {
		return Windowed[K]{}, fmt.Errorf("a windowed key ends with %d bytes of times, and this has only %d bytes", spanBytes, len(data))
	}
	key, err := s.inner.Decode(data[:n:n])
	end, start := binary.BigEndian.Uint64(data[n:]), binary.BigEndian.Uint64(data[n+8:])
	return joinWindowed(key, window.Span{Start: int64(start), End: int64(end)}), err
}

// PartitionKey returns the function that picks the inner key. See task.PartitionKeyOf.
func (s windowedSerde[K]) PartitionKey() task.PartitionKey { return s.innerKey }

func (s windowedSerde[K]) innerKey(key []byte) []byte {
	if len(key) < spanBytes {
		return key
	}
	return s.innerPartitionKey(key[:len(key)-spanBytes])
}

func (s windowedSerde[K]) format() string { return formatOf(s.inner) + " with a window" }
