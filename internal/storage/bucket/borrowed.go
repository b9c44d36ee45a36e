package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"path"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/segment"
)

// ObjectName returns the key of a segment's object from the top of its bucket, for people. That of
// another bucket begins with its URL.
func (p Partition) ObjectName(s Segment) string {
	if !s.Borrowed() {
		return p.SegmentKey(s)
	}
	p.Topic = s.Source.Topic
	key := path.Join(string(s.Source.Area), p.SegmentKey(s))
	if s.Source.URL == "" {
		return key
	}
	return strings.TrimSuffix(s.Source.URL, "/") + "/" + key
}

// isAway reports whether the object of a segment is outside the folder of p in the area Tiered. A log
// that was restored in place borrows the objects that it had before.
func (p Partition) isAway(s Segment) bool { return s.Borrowed() && s.Source != Source{Topic: p.Topic} }

// BorrowedSegments yields the borrowed segments of m in order, and stops after an error. It loads no
// page before the first of them or after the last.
func (b *Bucket) BorrowedSegments(ctx context.Context, m *Manifest) iter.Seq2[Segment, error] {
	return func(yield func(Segment, error) bool) {
		rest := *m
		for len(rest.Pages) > 0 && rest.Pages[0].Borrowed == 0 {
			rest.Pages = rest.Pages[1:]
		}
		left := m.BorrowedBytes()
		for s, err := range b.Segments(ctx, &rest, 0) {
			left -= s.borrowedBytes()
			if (err != nil || s.Borrowed()) && !yield(s, err) || left <= 0 {
				return
			}
		}
	}
}

// PutCopy is PutSegment for the batches of consecutive segments, which it verifies. It holds them in memory.
func (e *Edit) PutCopy(ctx context.Context, sources []Segment) (Segment, error) {
	p := e.next.Partition
	built := NewBuilder(sources[0].Base)
	var data []byte
	var aborted []segment.AbortedTxn
	var uploadedMs int64
	for _, s := range sources {
		index, err := e.bucket.Index(ctx, p, s)
		if err != nil {
			return Segment{}, err
		}
		data = slices.Grow(data, int(s.Bytes))
		for _, block := range index.Blocks {
			batches, err := e.bucket.Block(ctx, p, s, block, data[len(data):])
			if err != nil {
				return Segment{}, err
			}
			if err := verifyBatches(block, batches, built); err != nil {
				return Segment{}, e.bucket.noteLost(p, s.ID, damaged(p.ObjectName(s), err))
			}
			data = data[:len(data)+len(batches)]
		}
		aborted = append(aborted, index.AbortedIn(s.Base, s.End)...)
		uploadedMs = max(uploadedMs, s.UploadedMs)
	}
	return e.PutSegment(ctx, built, bytes.NewReader(data), aborted, uploadedMs)
}

// lender is another bucket that segments are borrowed from. Its owner may remove it as a whole, and its
// objects then count as missing, so that the loss is reported and can be accepted.
type lender struct{ objstore.Store }

func (l lender) GetRange(ctx context.Context, key string, position int64, dst []byte) error {
	err := l.Store.GetRange(ctx, key, position, dst)
	if errors.Is(err, objstore.ErrNoStore) {
		return fmt.Errorf("%s: %w: %w", key, fs.ErrNotExist, err)
	}
	return err
}
