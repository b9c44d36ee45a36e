package restore

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/segment"
)

// A committedReader passes the records that a read_committed consumer would get to a function.
type committedReader struct {
	start   ids.Offset
	aborted map[ids.ProducerID][]segment.AbortedTxn
	each    func(key, value []byte) error
}

// readCommitted downloads the log of a scanned partition whose open transactions have been ended.
func (p *part) readCommitted(ctx context.Context, each func(key, value []byte) error) error {
	r := committedReader{start: p.Start, each: each}
	for _, s := range p.segments {
		if err := p.readSegment(ctx, s, &r); err != nil {
			return err
		}
	}
	r.setAborted(p.aborted)
	for b, err := range p.tail(ctx) {
		if err == nil {
			err = r.read(b)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *part) readSegment(ctx context.Context, s bucket.Segment, r *committedReader) error {
	index, err := p.source.Index(ctx, p.key, s)
	if err != nil {
		return err
	}
	r.setAborted(index.AbortedIn(0, math.MaxInt64))
	var content []byte
	for _, block := range index.Blocks[index.BlockAt(p.Start):] {
		if content, err = p.source.Block(ctx, p.key, s, block, content); err != nil {
			return err
		}
		batches, err := splitBatches(content)
		for i := 0; i < len(batches) && err == nil; i++ {
			err = r.read(batches[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// setAborted takes the aborted transactions of the batches that follow, ordered by marker.
func (r *committedReader) setAborted(txns []segment.AbortedTxn) {
	r.aborted = map[ids.ProducerID][]segment.AbortedTxn{}
	for _, t := range txns {
		r.aborted[t.ProducerID] = append(r.aborted[t.ProducerID], t)
	}
}

func (r *committedReader) isAborted(b record.Batch) bool {
	txns := r.aborted[b.ProducerID()]
	i, _ := slices.BinarySearchFunc(txns, b.BaseOffset(), func(t segment.AbortedTxn, o ids.Offset) int { return cmp.Compare(t.LastOffset, o) })
	return b.Attributes().Transactional() && i < len(txns) && txns[i].FirstOffset <= b.BaseOffset()
}

func (r *committedReader) read(b record.Batch) error {
	if b.Attributes().Control() || r.isAborted(b) {
		return nil
	}
	for rec, err := range b.Records() {
		if err == nil && rec.Offset >= r.start {
			err = r.each(rec.Key, rec.Value)
		}
		if err != nil {
			return inconsistent("the batch at offset %d: %v", b.BaseOffset(), err)
		}
	}
	return nil
}
