package bucket

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/segment"
)

// TestBuiltSegmentsReadBack builds segments of batches with gaps, empty batches and timestamps out of
// order, and reads them through their index.
func TestBuiltSegmentsReadBack(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		l := newLeader(t)
		built := NewBuilder(5)
		built.BlockBytes = 50 + random.Int64N(400)
		want := Segment{Base: 5, End: 5, FirstTimestamp: record.NoTimestamp, MaxTimestamp: record.NoTimestamp, UploadedMs: 9}
		var data []byte
		for range 1 + random.IntN(20) {
			base := want.End + ids.Offset(random.IntN(3))
			want.End = base + 1 + ids.Offset(random.IntN(3))
			batch := batchOfRange(base, want.End, random.Int64N(1000))
			if random.IntN(3) == 0 {
				batch = batch.Emptied()
			} else {
				want.MaxTimestamp = max(want.MaxTimestamp, batch.MaxTimestamp())
			}
			if want.Records == 0 {
				want.FirstTimestamp = want.MaxTimestamp
			}
			want.Records += int64(batch.Count())
			l.must(built.Add(batch))
			data = append(data, batch...)
		}
		s, err := l.edit().PutSegment(t.Context(), built, bytes.NewReader(data), nil, 9)
		l.must(err)
		want.ID = s.ID
		want.IndexBytes = s.IndexBytes
		want.Bytes = int64(len(data))
		if s != want || int64(len(l.memory.Content(l.partition.SegmentKey(s)))) != s.ObjectBytes() {
			t.Fatalf("seed %d: got %+v, want %+v and an object of that size", seed, s, want)
		}
		if !bytes.Equal(l.readBlocks(s, built.BlockBytes), data) {
			t.Fatalf("seed %d: the blocks do not hold the batches", seed)
		}
	}
}

// readBlocks returns the batches of a segment, and checks each block's entry against its batches.
func (l *leader) readBlocks(s Segment, blockBytes int64) (all []byte) {
	index, err := l.bucket.Index(l.t.Context(), l.partition, s)
	l.must(err)
	for i, block := range index.Blocks {
		data, err := l.bucket.Block(l.t.Context(), l.partition, s, block, nil)
		l.must(err)
		all = append(all, data...)
		want := block
		want.Records = 0
		want.MaxTimestamp = record.NoTimestamp
		batches := 0
		for ; len(data) > 0; batches++ {
			var b record.Batch
			b, data, err = record.First(data)
			l.must(err)
			want.End = b.NextOffset()
			want.Records += int64(b.Count())
			if b.Count() > 0 {
				want.MaxTimestamp = max(want.MaxTimestamp, b.MaxTimestamp())
			}
		}
		if block != want || batches > 1 && block.Bytes > blockBytes || index.BlockAt(block.Base) != i || index.BlockAt(block.End) != i+1 {
			l.t.Fatalf("block %d of %d batches is %+v, want %+v", i, batches, block, want)
		}
	}
	return all
}

func TestBuilderRejectsOverlappingBatches(t *testing.T) {
	built := NewBuilder(5)
	if built.Add(batchOfRange(0, 5, 0)) == nil {
		t.Error("a batch below the base was added")
	}
	if err := built.Add(batchOfRange(3, 8, 0)); err != nil {
		t.Errorf("the first batch of a log may begin below the base: %v", err)
	}
	if built.Add(batchOfRange(7, 10, 0)) == nil || built.End() != 8 {
		t.Error("a batch that overlaps the previous one was added")
	}
}

func TestPutSegmentRejectsOtherData(t *testing.T) {
	l := newLeader(t)
	batch := batchOfRange(0, 2, 0)
	built := NewBuilder(0)
	if _, err := l.edit().PutSegment(t.Context(), built, bytes.NewReader(nil), nil, 0); err == nil {
		t.Error("a segment without batches was written")
	}
	l.must(built.Add(batch))
	for name, data := range map[string][]byte{"truncated": batch[:len(batch)-1], "rewritten": batchOfRange(0, 2, 1)} {
		if _, err := l.edit().PutSegment(t.Context(), built, bytes.NewReader(data), nil, 0); err == nil {
			t.Errorf("a file that was %s during the upload was stored", name)
		}
	}
	if keys := l.keys(""); len(keys) > 0 {
		t.Errorf("the bucket has %v", keys)
	}
}

func TestIndexHasTheOverlappingAbortedTransactions(t *testing.T) {
	l := newLeader(t)
	txn := func(p ids.ProducerID, first, marker ids.Offset) segment.AbortedTxn {
		return segment.AbortedTxn{ProducerID: p, FirstOffset: first, LastOffset: marker}
	}
	batch := batchOfRange(10, 20, 0)
	built := NewBuilder(10)
	l.must(built.Add(batch))
	given := []segment.AbortedTxn{txn(1, 0, 30), txn(2, 19, 25), txn(3, 2, 10), txn(4, 3, 9), txn(5, 20, 21), txn(1, 0, 30)}
	s, err := l.edit().PutSegment(t.Context(), built, bytes.NewReader(batch), given, 0)
	l.must(err)
	index, err := l.bucket.Index(t.Context(), l.partition, s)
	l.must(err)
	if got, want := index.AbortedIn(0, 99), []segment.AbortedTxn{given[2], given[1], given[0]}; !slices.Equal(got, want) {
		t.Errorf("the index has %v, want %v", got, want)
	}
	if got := index.AbortedIn(11, 19); !slices.Equal(got, given[:1]) {
		t.Errorf("offsets 11 to 18 get %v, want %v", got, given[:1])
	}
}

func TestEveryByteOfABlockIsVerified(t *testing.T) {
	l := newLeader(t)
	s := l.grow(1)[0]
	index, err := l.bucket.Index(t.Context(), l.partition, s)
	l.must(err)
	key := l.partition.SegmentKey(s)
	content := l.memory.Content(key)
	for i := range s.Bytes {
		content[i] ^= 1
		l.memory.Overwrite(key, content)
		content[i] ^= 1
		if _, err := l.bucket.Block(t.Context(), l.partition, s, index.Blocks[0], nil); !errors.Is(err, ErrDamaged) {
			t.Fatalf("a flipped bit in byte %d gives %v", i, err)
		}
	}
}
