package bucket

import (
	"bytes"
	"context"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/segment"
)

// Salvage writes segments for the offsets from base, where a segment begins, to end. They have the
// batches of every block that is still intact, and no records in place of the others.
//
// A gap may take the marker of an aborted transaction with it. Consumers do not need that, because the
// gap is a block of its own, and each read returns one block with its own aborted transactions.
func (e *Edit) Salvage(ctx context.Context, base, end ids.Offset, nowMs int64) ([]Segment, error) {
	v := &salvage{edit: e, next: base, end: end, nowMs: nowMs}
	for s, err := range e.bucket.Segments(ctx, &e.next, base) {
		if err != nil {
			return nil, err
		}
		if s.Base >= end {
			break
		}
		if err := v.copySegment(ctx, s); err != nil {
			return nil, err
		}
	}
	err := v.skipTo(ctx, end)
	return v.written, err
}

type salvage struct {
	edit      *Edit
	next, end ids.Offset // what is not written yet
	nowMs     int64
	written   []Segment
}

func (v *salvage) copySegment(ctx context.Context, s Segment) error {
	b := v.edit.bucket
	p := v.edit.next.Partition
	index, err := b.Index(ctx, p, s)
	if IsLost(err) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, block := range index.Blocks {
		data, err := b.Block(ctx, p, s, block, nil)
		if err == nil {
			err = v.copyBlock(ctx, block.Base, data, index.AbortedIn(block.Base, block.End), s.UploadedMs)
		} else if IsLost(err) {
			continue
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// copyBlock writes the batches of data that end at or below v.end as a segment.
func (v *salvage) copyBlock(ctx context.Context, base ids.Offset, data []byte, aborted []segment.AbortedTxn, uploadedMs int64) error {
	built := NewBuilder(base)
	for built.Bytes() < int64(len(data)) {
		batch, _, err := record.First(data[built.Bytes():])
		if err != nil {
			return err
		}
		if batch.NextOffset() > v.end {
			break
		}
		if err := built.Add(batch); err != nil {
			return err
		}
	}
	if built.Bytes() == 0 {
		return nil
	}
	if err := v.skipTo(ctx, base); err != nil {
		return err
	}
	s, err := v.edit.PutSegment(ctx, built, bytes.NewReader(data), aborted, uploadedMs)
	v.written = append(v.written, s)
	v.next = s.End
	return err
}

func (v *salvage) skipTo(ctx context.Context, end ids.Offset) error {
	if v.next >= end {
		return nil
	}
	s, err := v.edit.PutEmpty(ctx, v.next, end, v.nowMs)
	v.written = append(v.written, s)
	v.next = end
	return err
}

// PutEmpty is PutSegment for offsets that have no records. Like one that compaction has emptied, the
// segment has one empty batch.
func (e *Edit) PutEmpty(ctx context.Context, base, end ids.Offset, nowMs int64) (Segment, error) {
	epochs := epochCache(e.next.Epochs)
	batch := record.EmptyBatch(end, epochs.EpochAt(end-1))
	built := NewBuilder(base)
	if err := built.Add(batch); err != nil {
		return Segment{}, err
	}
	return e.PutSegment(ctx, built, bytes.NewReader(batch), nil, nowMs)
}
