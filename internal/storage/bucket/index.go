package bucket

import (
	"context"
	"fmt"
	"slices"
	"sort"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/segment"
)

// An Index describes the batches of a segment, and follows them in its object.
type Index struct {
	Partition Partition `json:"partition"`
	ID        ObjectID  `json:"id"`
	// Blocks cover the segment's offsets and bytes without a gap.
	Blocks []Block `json:"blocks"`
	// Aborted holds every aborted transaction that has batches in the segment, wherever its marker is.
	// They are ordered by marker.
	Aborted []AbortedTxn `json:"aborted,omitempty"`
}

// A Block is a run of whole batches, and the unit in which a segment is read and verified. Its last
// batch ends at End.
type Block struct {
	Base         ids.Offset `json:"base"`
	End          ids.Offset `json:"end"`
	Position     int64      `json:"position"`
	Bytes        int64      `json:"bytes"`
	CRC          uint32     `json:"crc32c"` // also covers offsets and epochs, which a batch's own does not
	Records      int64      `json:"records"`
	MaxTimestamp int64      `json:"maxTimestamp"` // as in Segment
}

// AbortedTxn is the range of an aborted transaction.
type AbortedTxn struct {
	ProducerID  ids.ProducerID `json:"producerId"`
	FirstOffset ids.Offset     `json:"first"`
	LastOffset  ids.Offset     `json:"marker"`
}

// BlockAt returns the index of the first block that ends above o, or len(Blocks).
func (x *Index) BlockAt(o ids.Offset) int {
	return sort.Search(len(x.Blocks), func(i int) bool { return x.Blocks[i].End > o })
}

// AbortedIn returns the aborted transactions that overlap the offsets [from, to). A consumer must
// get no others: it would take the producer's next transaction for one that has ended before from.
func (x *Index) AbortedIn(from, to ids.Offset) (txns []segment.AbortedTxn) {
	first := sort.Search(len(x.Aborted), func(i int) bool { return x.Aborted[i].LastOffset >= from })
	for _, t := range x.Aborted[first:] {
		if t.FirstOffset < to {
			txns = append(txns, segment.AbortedTxn{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset, LastOffset: t.LastOffset})
		}
	}
	return txns
}

// validate checks that the blocks cover exactly the offsets and the bytes of s.
func (x *Index) validate(s Segment) error {
	next := s.Base
	position := int64(0)
	for _, b := range x.Blocks {
		if b.Base != next || b.End <= b.Base || b.Position != position || b.Bytes < record.HeaderBytes || b.Bytes > s.Bytes {
			return fmt.Errorf("the block at offset %d does not follow offset %d and byte %d", b.Base, next, position)
		}
		next = b.End
		position += b.Bytes
	}
	if next != s.End || position != s.Bytes {
		return fmt.Errorf("its blocks end at offset %d and byte %d, not at %d and %d", next, position, s.End, s.Bytes)
	}
	if !slices.IsSortedFunc(x.Aborted, compareMarkers) {
		return fmt.Errorf("its %d aborted transactions are not in order", len(x.Aborted))
	}
	return nil
}

// Index returns the index of a segment.
func (b *Bucket) Index(ctx context.Context, p Partition, s Segment) (*Index, error) {
	if s.Lost {
		return nil, errUnlisted(s)
	}
	home, owner, err := b.Home(p, s)
	if err != nil {
		return nil, err
	}
	key := owner.SegmentKey(s)
	fetch := func() ([]byte, error) {
		encoded := make([]byte, s.IndexBytes)
		return encoded, home.store.GetRange(ctx, key, s.Bytes, encoded)
	}
	index, err := load(home, key, fetch, func(encoded []byte) (*Index, error) { return decodeIndex(owner, s, encoded) })
	return index, b.noteLost(p, s.ID, err)
}

func decodeIndex(p Partition, s Segment, encoded []byte) (*Index, error) {
	key := p.SegmentKey(s)
	x := new(Index)
	if err := decodeDocument(key, kindIndex, encoded, x); err != nil {
		return nil, err
	}
	if x.Partition != p || x.ID != s.ID {
		return nil, damaged(key, errOtherObject)
	}
	if err := x.validate(s); err != nil {
		return nil, damaged(key, err)
	}
	return x, nil
}

// Block downloads and verifies a block of a segment. It returns the batches in buf if they fit.
func (b *Bucket) Block(ctx context.Context, p Partition, s Segment, block Block, buf []byte) ([]byte, error) {
	buf = slices.Grow(buf[:0], int(block.Bytes))[:block.Bytes]
	if err := b.ReadUnverified(ctx, p, s, block.Position, buf); err != nil {
		return nil, b.noteLost(p, s.ID, err)
	}
	if err := p.VerifyBlock(s, block, buf); err != nil {
		return nil, b.noteLost(p, s.ID, err)
	}
	return buf, nil
}

// ReadUnverified fills dst from a position of a segment's object. It serves a reader that guesses
// where a block is while the index is being downloaded. The bytes must pass VerifyBlock before use.
func (b *Bucket) ReadUnverified(ctx context.Context, p Partition, s Segment, position int64, dst []byte) error {
	b, p, err := b.Home(p, s)
	if err != nil {
		return err
	}
	return b.store.GetRange(ctx, p.SegmentKey(s), position, dst)
}

// VerifyBlock checks that data is the content of a block.
func (p Partition) VerifyBlock(s Segment, block Block, data []byte) error {
	if int64(len(data)) != block.Bytes || checksum.Of(data) != block.CRC {
		return damaged(p.ObjectName(s), fmt.Errorf("the block of offsets %d to %d: %w", block.Base, block.End-1, errChecksum))
	}
	return nil
}
