package kclient

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/kafka/record"
)

// What a kgo.Record and one of its headers take in memory besides their bytes.
const (
	recordOverhead = 200
	headerOverhead = 48
)

// recordCopies is how often a large record is in memory at once: decompressed, copied and shown.
const recordCopies = 3

// ErrChecksum is the error for a batch whose checksum is wrong.
var ErrChecksum = errors.New("the checksum of the batch is wrong")

// Records yields the records of a batch, each valid until the next. It decompresses as it goes, and
// takes the memory for that from budget.Memory. An error ends it: a *budget.Error, that of ctx,
// ErrChecksum, or one that wraps record.ErrCorrupt, also for a batch of more than bytesMax.
func Records(ctx context.Context, b record.Batch, bytesMax int64) iter.Seq2[*record.Record, error] {
	return func(yield func(*record.Record, error) bool) {
		if !b.CheckCRC() {
			yield(nil, ErrChecksum)
			return
		}
		memory, base := budget.Memory.Hold(ctx), b.InflateBytes()
		defer memory.Release()
		refused := memory.Grow(ctx, base)
		if refused != nil {
			yield(nil, refused)
			return
		}
		reserve := func(size int) error {
			if need := recordCopies * int64(size); need > memory.Max() {
				refused = memory.TooLarge(need)
			} else {
				refused = memory.Resize(ctx, base+int64(size))
			}
			return refused
		}
		var current record.Record
		for r, err := range b.RecordsReserving(bytesMax, reserve) {
			current = r
			if refused != nil {
				err = refused
			} else if err == nil {
				err = ctx.Err()
			}
			if !yield(&current, err) || err != nil {
				return
			}
		}
	}
}

// View points v at the offset, timestamp, key, value and headers of r. It reuses the slice of headers.
func View(v *kgo.Record, r *record.Record) {
	v.Offset, v.Timestamp = int64(r.Offset), time.UnixMilli(r.Timestamp)
	v.Key, v.Value, v.Headers = r.Key, r.Value, v.Headers[:0]
	if r.HeaderCount() > 0 {
		for h := range r.Headers() {
			v.Headers = append(v.Headers, kgo.RecordHeader(h))
		}
	}
}

// Clone returns a record in memory of its own.
func Clone(view *kgo.Record) *kgo.Record {
	r := *view
	r.Key, r.Value, r.Headers = bytes.Clone(r.Key), bytes.Clone(r.Value), nil
	for _, h := range view.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Key, Value: bytes.Clone(h.Value)})
	}
	return &r
}

// Cost returns about how much memory a record takes.
func Cost(r *kgo.Record) int {
	cost := recordOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		cost += headerOverhead + len(h.Key) + len(h.Value)
	}
	return cost
}
