package bucket

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// segmentObject is what a listing says about a segment.
type segmentObject struct {
	base ids.Offset
	size int64
}

// olderCommit is the newest commit that names an intact manifest other than the one that is rebuilt.
type olderCommit struct {
	segments map[ObjectID]Segment
	epochs   epoch.Cache
	// Objects up to this generation that are not among segments are garbage. It is 0 if a page is lost.
	generation int64
}

// survey lists the partition's segments, and loads the older commit.
func (r *rebuild) survey(ctx context.Context) error {
	r.objects = map[ObjectID]segmentObject{}
	err := r.bucket.store.List(ctx, r.Partition.objectsPrefix()+segmentsDir, func(o objstore.Object) bool {
		if s, ok := r.Partition.parseSegmentKey(o.Key); ok {
			r.objects[s.ID] = segmentObject{base: s.Base, size: o.Size}
		}
		return true
	})
	if err != nil {
		return err
	}
	_, m, err := r.bucket.IntactCommit(ctx, r.Partition, r.Manifest.Generation)
	if err != nil || m == nil {
		return err
	}
	segments, lost, err := r.list(ctx, m)
	r.older = olderCommit{segments: map[ObjectID]Segment{}, epochs: epochCache(m.Epochs)}
	for _, s := range segments {
		if !s.Lost {
			r.older.segments[s.ID] = s
		}
	}
	if len(lost) == 0 && len(r.older.segments) == len(segments) {
		r.older.generation = m.ID.Generation
	}
	return err
}

// lacks reports whether the object of a segment is missing or has another size. A sweep finds that
// out for an object that is elsewhere.
func (r *rebuild) lacks(s Segment) bool {
	return !r.Partition.isAway(s) && r.objects[s.ID] != segmentObject{base: s.Base, size: s.ObjectBytes()}
}

// candidates returns the intact segments that have committed records of a lost page's offsets.
//
// An object that was never committed may have other records, after an unclean election. Two logs that
// have the same leader epoch at an offset agree up to it, so the last batch decides.
func (r *rebuild) candidates(ctx context.Context, page Page) (found []Segment, err error) {
	objects := maps.Clone(r.objects)
	for id, s := range r.older.segments {
		if r.Partition.isAway(s) {
			objects[id] = segmentObject{base: s.Base}
		}
	}
	for id, o := range objects {
		s, committed := r.older.segments[id]
		later := id.Generation > page.ID.Generation && !s.Borrowed() // whose generation is another log's
		if later || o.base >= page.End || o.base < page.Base && page.Base > r.Start {
			continue
		}
		last := r.older.epochs.EpochAt(s.End - 1)
		if !committed && id.Generation > r.older.generation {
			s, last, err = r.describe(ctx, id, o)
			if IsLost(err) {
				continue
			}
			if err != nil {
				return nil, err
			}
		}
		inside := s.End > page.Base && s.End <= page.End
		if inside && !r.lacks(s) && (last == r.LastEpoch || last == r.history.EpochAt(s.End-1)) {
			found = append(found, s)
		}
	}
	return found, nil
}

// describe reads the entry of a segment from its object, and the leader epoch of its last batch.
func (r *rebuild) describe(ctx context.Context, id ObjectID, o segmentObject) (Segment, ids.LeaderEpoch, error) {
	s := Segment{ID: id, Base: o.base, FirstTimestamp: record.NoTimestamp, MaxTimestamp: record.NoTimestamp, UploadedMs: r.nowMs}
	index, err := r.readTrailer(ctx, &s, o.size)
	if err != nil {
		return s, 0, err
	}
	for _, block := range index.Blocks {
		if s.Records == 0 {
			s.FirstTimestamp = block.MaxTimestamp
		}
		s.Records += block.Records
		s.MaxTimestamp = max(s.MaxTimestamp, block.MaxTimestamp)
	}
	data, err := r.bucket.Block(ctx, r.Partition, s, index.Blocks[len(index.Blocks)-1], nil)
	if err != nil {
		return s, 0, err
	}
	var last record.Batch
	for len(data) > 0 {
		if last, data, err = record.First(data); err != nil {
			return s, 0, damaged(r.Partition.SegmentKey(s), err)
		}
	}
	return s, last.LeaderEpoch(), nil
}

// readTrailer returns the index of an object, and sets the sizes and the end of s from it.
func (r *rebuild) readTrailer(ctx context.Context, s *Segment, size int64) (*Index, error) {
	key := r.Partition.SegmentKey(*s)
	footer := make([]byte, footerBytes)
	if err := r.bucket.store.GetRange(ctx, key, max(0, size-footerBytes), footer); err != nil {
		return nil, fmt.Errorf("reading the end of %s: %w", key, err)
	}
	s.IndexBytes = int64(binary.BigEndian.Uint32(footer))
	s.Bytes = size - footerBytes - s.IndexBytes
	if s.Bytes < record.HeaderBytes || s.Bytes > segmentBytesMax || s.IndexBytes == 0 || s.IndexBytes > documentBytesMax {
		return nil, damaged(key, fmt.Errorf("its footer is %q", footer))
	}
	encoded := make([]byte, s.IndexBytes)
	if err := r.bucket.store.GetRange(ctx, key, s.Bytes, encoded); err != nil {
		return nil, err
	}
	var index Index
	if err := decodeDocument(key, kindIndex, encoded, &index); err != nil {
		return nil, err
	}
	if len(index.Blocks) == 0 {
		return nil, damaged(key, errors.New("its index has no blocks"))
	}
	s.End = index.Blocks[len(index.Blocks)-1].End
	return decodeIndex(r.Partition, *s, encoded)
}

// A cover is a choice of segments that do not overlap. It is a list from the last to the first.
type cover struct {
	offsets int64
	recency float64 // the sum of the generation of each offset
	last    Segment
	before  *cover // nil in the empty cover
}

// bestCover returns the segments without an overlap that have the most offsets from an offset on, in
// order. Among equal choices it prefers the later generations, which have replaced the others.
func bestCover(segments []Segment, from ids.Offset) (chosen []Segment) {
	slices.SortFunc(segments, func(a, b Segment) int { return cmp.Or(cmp.Compare(a.End, b.End), cmp.Compare(a.ID.Nonce, b.ID.Nonce)) })
	best := []*cover{{}} // best[i] chooses among the first i segments
	for i, s := range segments {
		before := best[firstSegmentAbove(segments, s.Base)]
		offsets := int64(s.End - max(s.Base, from))
		with := &cover{
			offsets: before.offsets + offsets,
			recency: before.recency + float64(offsets)*float64(s.ID.Generation),
			last:    s,
			before:  before,
		}
		if cmp.Or(cmp.Compare(with.offsets, best[i].offsets), cmp.Compare(with.recency, best[i].recency)) <= 0 {
			with = best[i]
		}
		best = append(best, with)
	}
	for c := best[len(segments)]; c.before != nil; c = c.before {
		chosen = append(chosen, c.last)
	}
	slices.Reverse(chosen)
	return chosen
}
