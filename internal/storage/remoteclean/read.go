package remoteclean

import (
	"context"
	"fmt"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/compact"
)

// read calls each for the batches of s that end above from, until it returns false. A batch is valid
// during the call. txns first learns the aborted transactions of s.
func (st *step) read(ctx context.Context, s bucket.Segment, from ids.Offset, txns *compact.Txns, each func(record.Batch) (more bool, err error)) error {
	b := st.edit.Bucket()
	partition := st.edit.Manifest().Partition
	index, err := b.Index(ctx, partition, s)
	if err != nil {
		return err
	}
	txns.TakeKept() // only a local transaction index needs them
	txns.Expect(index.AbortedIn(from, s.End))
	st.readBytes += max(s.Bytes, st.cfg.SegmentBytes/smallSegmentsPerFull)
	for _, block := range index.Blocks[index.BlockAt(from):] {
		if err := st.cfg.throttle(ctx, block.Bytes); err != nil {
			return err
		}
		st.block, err = b.Block(ctx, partition, s, block, st.block)
		if err != nil {
			return err
		}
		st.stats.BytesRead += block.Bytes
		more, err := eachBatch(ctx, st.block, from, each)
		if err != nil {
			return fmt.Errorf("compacting %s: %w", partition.ObjectName(s), err)
		}
		if !more {
			break
		}
	}
	return nil
}

// eachBatch calls each for the batches in data that end above from, until it returns false.
func eachBatch(ctx context.Context, data []byte, from ids.Offset, each func(record.Batch) (more bool, err error)) (more bool, err error) {
	for len(data) > 0 {
		if err := ctx.Err(); err != nil {
			return false, err
		}
		var b record.Batch
		b, data, err = record.First(data)
		if err != nil {
			return false, err
		}
		if b.NextOffset() <= from {
			continue
		}
		if more, err := each(b); err != nil || !more {
			return false, err
		}
	}
	return true, nil
}
