package bucket

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/segment"
)

const (
	// SegmentBytes is the size up to which writers fill a segment. It is small enough to be repeated
	// after a failure or to be held in memory, and large enough for requests to cost little.
	SegmentBytes = 64 << 20
	// BlockBytes is the size up to which a Builder fills a block.
	BlockBytes = 4 << 20

	// segmentBytesMax is the size of the largest batch, which gets a segment of its own.
	segmentBytesMax = math.MaxInt32

	// The footer of a segment's object is the size of the index as a uint32, and then footerMagic.
	footerMagic = "MOLDAUSG"
	footerBytes = 4 + int64(len(footerMagic))
)

// A Builder computes the index of a segment from its batches. It does not keep them.
type Builder struct {
	// BlockBytes may be lowered before the first batch is added.
	BlockBytes int64

	segment Segment
	blocks  []Block
	crc     uint32 // of all batches
}

// NewBuilder returns a builder of the segment that begins at base.
func NewBuilder(base ids.Offset) *Builder {
	s := Segment{Base: base, End: base, FirstTimestamp: record.NoTimestamp, MaxTimestamp: record.NoTimestamp}
	return &Builder{BlockBytes: BlockBytes, segment: s}
}

// End returns the offset after the last batch.
func (b *Builder) End() ids.Offset { return b.segment.End }

// Bytes returns the size of the batches.
func (b *Builder) Bytes() int64 { return b.segment.Bytes }

// Add adds the next batch, whose own checksum the caller has verified.
func (b *Builder) Add(batch record.Batch) error {
	s := &b.segment
	if batch.NextOffset() <= s.End || s.Bytes > 0 && batch.BaseOffset() < s.End {
		return fmt.Errorf("a batch of offsets %d to %d cannot follow offset %d", batch.BaseOffset(), batch.LastOffset(), s.End-1)
	}
	size := int64(len(batch))
	if len(b.blocks) == 0 || b.blocks[len(b.blocks)-1].Bytes+size > b.BlockBytes {
		b.blocks = append(b.blocks, Block{Base: s.End, Position: s.Bytes, MaxTimestamp: record.NoTimestamp})
	}
	block := &b.blocks[len(b.blocks)-1]
	block.End = batch.NextOffset()
	block.Bytes += size
	block.CRC = checksum.Add(block.CRC, batch)
	b.crc = checksum.Add(b.crc, batch)
	s.End = block.End
	s.Bytes += size
	if batch.Count() <= 0 {
		return nil
	}
	if s.Records == 0 {
		s.FirstTimestamp = batch.MaxTimestamp()
	}
	block.Records += int64(batch.Count())
	block.MaxTimestamp = max(block.MaxTimestamp, batch.MaxTimestamp())
	s.Records += int64(batch.Count())
	s.MaxTimestamp = max(s.MaxTimestamp, block.MaxTimestamp)
	return nil
}

// object is a segment's object, ready to be written.
type object struct {
	segment Segment
	content *io.SectionReader
	crc     uint32
}

// finish returns the object that consists of data, which holds the batches, and their index.
func (b *Builder) finish(p Partition, id ObjectID, data io.ReaderAt, aborted []segment.AbortedTxn) (object, error) {
	s := b.segment
	if s.Bytes == 0 {
		return object{}, errors.New("a segment needs at least one batch")
	}
	index := Index{Partition: p, ID: id, Blocks: b.blocks}
	for _, t := range aborted {
		if t.Overlaps(s.Base, s.End) {
			index.Aborted = append(index.Aborted, AbortedTxn{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset, LastOffset: t.LastOffset})
		}
	}
	slices.SortFunc(index.Aborted, compareMarkers)
	index.Aborted = slices.Compact(index.Aborted)
	trailer := encodeDocument(kindIndex, &index)
	s.ID = id
	s.IndexBytes = int64(len(trailer))
	trailer = appendFooter(trailer, s.IndexBytes)
	whole := &withTrailer{data: data, dataBytes: s.Bytes, trailer: trailer}
	return object{segment: s, content: io.NewSectionReader(whole, 0, s.ObjectBytes()), crc: checksum.Add(b.crc, trailer)}, nil
}

func appendFooter(dst []byte, indexBytes int64) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(indexBytes))
	return append(dst, footerMagic...)
}

func compareMarkers(a, b AbortedTxn) int { return cmp.Compare(a.LastOffset, b.LastOffset) }

// withTrailer reads the first dataBytes of data, followed by trailer. A SectionReader bounds it.
type withTrailer struct {
	data      io.ReaderAt
	dataBytes int64
	trailer   []byte
}

func (w *withTrailer) ReadAt(p []byte, position int64) (n int, err error) {
	if position < w.dataBytes {
		head := p[:min(int64(len(p)), w.dataBytes-position)]
		n, err = w.data.ReadAt(head, position)
		if n < len(head) {
			// The cause is not wrapped, because io.EOF would pass for the end of the object.
			return n, fmt.Errorf("reading the batches to upload: %v", err)
		}
	}
	return n + copy(p[n:], w.trailer[max(position-w.dataBytes, 0):]), nil
}
