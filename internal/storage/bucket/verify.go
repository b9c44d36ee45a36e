package bucket

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

	"github.com/moldau/moldau/internal/kafka/record"
)

// Verify downloads a segment, and checks every byte of it: the footer, the checksums of its index,
// blocks and batches, and that the index and s describe those batches.
func (b *Bucket) Verify(ctx context.Context, p Partition, s Segment) error {
	if s.Lost {
		return errUnlisted(s)
	}
	b, p, err := b.Home(p, s)
	if err != nil {
		return err
	}
	s.Source = Source{}
	key := p.SegmentKey(s)
	trailer := make([]byte, s.IndexBytes+footerBytes)
	if err := b.store.GetRange(ctx, key, s.Bytes, trailer); err != nil {
		return err
	}
	if footer := trailer[s.IndexBytes:]; !bytes.Equal(footer, appendFooter(nil, s.IndexBytes)) {
		return damaged(key, fmt.Errorf("its footer is %q", footer))
	}
	index, err := decodeIndex(p, s, trailer[:s.IndexBytes])
	if err != nil {
		return err
	}
	whole := NewBuilder(s.Base)
	var data []byte
	for _, block := range index.Blocks {
		if data, err = b.Block(ctx, p, s, block, data); err != nil {
			return err
		}
		if err := verifyBatches(block, data, whole); err != nil {
			return damaged(key, fmt.Errorf("the block of offsets %d to %d: %w", block.Base, block.End-1, err))
		}
	}
	found := whole.segment
	if found.Records != s.Records || found.MaxTimestamp != s.MaxTimestamp {
		return damaged(key, fmt.Errorf("it has %d records up to the timestamp %d, and is listed with %d up to %d",
			found.Records, found.MaxTimestamp, s.Records, s.MaxTimestamp))
	}
	return nil
}

// verifyBatches checks the batches of a block, and adds them to whole.
func verifyBatches(block Block, data []byte, whole *Builder) error {
	alone := NewBuilder(block.Base)
	for len(data) > 0 {
		batch, rest, err := record.First(data)
		if err != nil {
			return err
		}
		if !batch.CheckCRC() {
			return fmt.Errorf("the batch at offset %d: %w", batch.BaseOffset(), errChecksum)
		}
		if err := cmp.Or(whole.Add(batch), alone.Add(batch)); err != nil {
			return err
		}
		data = rest
	}
	if found := alone.segment; found.End != block.End || found.Records != block.Records || found.MaxTimestamp != block.MaxTimestamp {
		return fmt.Errorf("it has %d records up to offset %d and the timestamp %d, unlike its index", found.Records, found.End-1, found.MaxTimestamp)
	}
	return nil
}
