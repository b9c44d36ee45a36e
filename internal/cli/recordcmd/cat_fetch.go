package recordcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/kclient"
)

// A timestampFixer restores timestamps beyond the year 2262, such as those of a producer that counts
// microseconds. franz-go converts timestamps to nanoseconds, which wraps them around; the fixer reads
// such records again and decodes them itself.
type timestampFixer struct {
	topic     string
	partition int32
	exact     map[int64]int64 // milliseconds by offset, of the last fetch
}

// fix corrects the timestamp of r if necessary.
func (f *timestampFixer) fix(ctx context.Context, client *kgo.Client, timeout time.Duration, r *kgo.Record) error {
	// A wrapped timestamp is not a whole millisecond, except near multiples of 2^58: the largest
	// int64 becomes -1. Old message formats have no timestamp at all.
	if ns := r.Timestamp.UnixNano(); ns >= 0 && ns%int64(time.Millisecond) == 0 || r.Attrs.TimestampType() < 0 {
		return nil
	}
	if _, ok := f.exact[r.Offset]; !ok || f.topic != r.Topic || f.partition != r.Partition {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		exact, err := exactTimestamps(ctx, client, r)
		if err != nil {
			return fmt.Errorf("reading a timestamp: %w", err)
		}
		*f = timestampFixer{topic: r.Topic, partition: r.Partition, exact: exact}
	}
	if ms, ok := f.exact[r.Offset]; ok {
		r.Timestamp = time.UnixMilli(ms)
	} else if r.Timestamp.UnixNano()%int64(time.Millisecond) != 0 {
		return fmt.Errorf("the timestamp at offset %d of %s-%d is after the year 2262 and could not be read; print the record with a -f format without %%d", r.Offset, r.Topic, r.Partition)
	}
	return nil
}

// exactTimestamps returns the timestamps of r and of some records after it, by offset.
func exactTimestamps(ctx context.Context, client *kgo.Client, r *kgo.Record) (map[int64]int64, error) {
	const lookahead = 10_000
	exact := make(map[int64]int64)
	reader := kclient.Reader{Client: client, Topic: r.Topic, Partition: r.Partition}
	err := reader.Read(ctx, r.Offset, r.Offset+lookahead, func(found *kgo.Record) error {
		exact[found.Offset] = found.Timestamp.UnixMilli()
		return nil
	})
	if len(exact) > 0 || errors.Is(err, kerr.OffsetNotAvailable) { // the partition may end before the range does
		return exact, nil
	}
	return nil, err
}
