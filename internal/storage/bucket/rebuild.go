package bucket

import (
	"cmp"
	"context"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/epoch"
)

// Known is what the metadata and the leader's log say about a committed manifest.
type Known struct {
	Partition       Partition
	Manifest        ObjectID
	Start, End      ids.Offset
	Segments, Bytes int64
	LastEpoch       ids.LeaderEpoch
	// Compacted is set if compaction may have removed records, and Purged is the offset below which it
	// may have removed tombstones.
	Compacted bool
	Purged    ids.Offset
	// Epochs and Producers are as in a Manifest. They are nil if the leader's log lacks them.
	Epochs    []epoch.Entry
	Producers []byte
}

// rebuild is the state of one call of Rebuild.
type rebuild struct {
	Known
	bucket *Bucket
	nowMs  int64

	objects map[ObjectID]segmentObject // all that the bucket has
	older   olderCommit
	history epoch.Cache // the leader epochs of the committed records, as far as they are known
}

// Rebuild returns an edit that lists a partition's segments again where its manifest or a page is lost.
// Offsets for which it finds no object that is certain to have the committed records get a segment
// that is marked Lost. It also replaces such segments if their objects are back. The edit is unchanged
// if there is nothing to gain, and its Garbage is not complete.
//
// It ignores the cache, and holds the list of all segments in memory.
func (b *Bucket) Rebuild(ctx context.Context, known Known, generation, nowMs int64) (*Edit, error) {
	r := &rebuild{Known: known, bucket: New(b.store, 0), nowMs: nowMs}
	if err := r.survey(ctx); err != nil {
		return nil, err
	}
	m, listed, lost, err := r.load(ctx)
	if err != nil {
		return nil, err
	}
	segments, err := r.recoverLost(ctx, listed)
	if err != nil {
		return nil, err
	}
	for _, page := range lost {
		found, err := r.find(ctx, page)
		if err != nil {
			return nil, err
		}
		segments = append(segments, found...)
	}
	slices.SortFunc(segments, func(a, b Segment) int { return cmp.Compare(a.Base, b.Base) })

	e := b.Edit(m, generation)
	e.changed = !slices.Equal(segments, listed)
	e.next.Pages = nil
	e.next.Segments = segments
	if e.changed && known.Compacted {
		e.next.Compaction = Compaction{PurgeDueMs: nowMs} // a pass finds out again
	}
	return e, nil
}

// load returns the manifest, the segments that it still lists, and its lost pages. If it is lost itself,
// the result is a manifest that has one lost page.
func (r *rebuild) load(ctx context.Context) (m *Manifest, listed []Segment, lost []Page, err error) {
	m, err = r.bucket.Manifest(ctx, r.Partition, r.Manifest)
	if err == nil {
		r.Start = m.Start
		r.learnEpochs(m.Epochs)
		listed, lost, err = r.list(ctx, m)
		return m, listed, lost, err
	}
	if !IsLost(err) {
		return nil, nil, nil, err
	}
	if r.Epochs == nil {
		r.Epochs = r.older.epochs.Range(r.Start, r.End)
	}
	r.learnEpochs(r.Epochs)
	m = &Manifest{Partition: r.Partition, Start: r.Start, End: r.End, Epochs: r.history.Range(r.Start, r.End), Producers: r.Producers}
	return m, nil, []Page{{ID: r.Manifest, Base: r.Start, End: r.End, Segments: r.Segments, Bytes: r.Bytes}}, nil
}

func (r *rebuild) learnEpochs(entries []epoch.Entry) {
	r.history = epochCache(entries)
	if r.LastEpoch >= 0 {
		r.history.Assign(r.LastEpoch, r.End-1)
	}
}

func epochCache(entries []epoch.Entry) (c epoch.Cache) {
	for _, entry := range entries {
		c.Assign(entry.Epoch, entry.Start)
	}
	return c
}

// list returns the segments of m, and the pages whose segments are unknown.
func (r *rebuild) list(ctx context.Context, m *Manifest) (segments []Segment, lost []Page, err error) {
	for _, page := range m.Pages {
		listed, err := r.bucket.pageSegments(ctx, r.Partition, page)
		if IsLost(err) {
			lost = append(lost, page)
		} else if err != nil {
			return nil, nil, err
		}
		segments = append(segments, listed...)
	}
	return append(segments, m.Segments...), lost, nil
}

// recoverLost looks again for the objects of the segments that an earlier rebuild has marked Lost.
func (r *rebuild) recoverLost(ctx context.Context, listed []Segment) (segments []Segment, err error) {
	if r.Compacted {
		return r.useRestoredLists(ctx, listed)
	}
	for _, s := range listed {
		found := []Segment{s}
		if s.Lost {
			if found, err = r.find(ctx, Page{ID: s.ID, Base: s.Base, End: s.End}); err != nil {
				return nil, err
			}
		}
		if len(found) == 1 && found[0].Lost {
			found[0] = s
		}
		segments = append(segments, found...)
	}
	return segments, nil
}

// useRestoredLists is recoverLost for a compacted log. Only the lost manifest or page can say which
// objects belong together, so it replaces all of its offsets once it is back with all of them.
func (r *rebuild) useRestoredLists(ctx context.Context, segments []Segment) ([]Segment, error) {
	tried := map[ObjectID]bool{}
	for _, s := range segments {
		if !s.Lost || tried[s.ID] {
			continue
		}
		tried[s.ID] = true
		restored, err := r.restoredList(ctx, s.ID)
		if err != nil && !IsLost(err) {
			return nil, err
		}
		restored = restored[firstSegmentAbove(restored, r.Start):]
		if len(restored) == 0 || slices.ContainsFunc(restored, r.lacks) {
			continue
		}
		before := segments[:firstSegmentAbove(segments, restored[0].Base)]
		after := segments[firstSegmentAbove(segments, restored[len(restored)-1].End):]
		joined := slices.Concat(before, restored, after)
		if validateSegments(joined, min(joined[0].Base, r.Start), segments[len(segments)-1].End) == nil {
			segments = joined
		}
	}
	return segments, nil
}

// restoredList returns the segments of the page or manifest with an id, or none if it is incomplete.
func (r *rebuild) restoredList(ctx context.Context, id ObjectID) ([]Segment, error) {
	var page pageContent
	err := r.bucket.getDocument(ctx, r.Partition.pageKey(id), kindPage, &page)
	if !IsLost(err) {
		return page.Segments, err
	}
	m, err := r.bucket.Manifest(ctx, r.Partition, id)
	if err != nil {
		return nil, err
	}
	segments, lost, err := r.list(ctx, m)
	if len(lost) > 0 {
		return nil, err
	}
	return segments, err
}

// find returns segments for the offsets of a lost page.
func (r *rebuild) find(ctx context.Context, page Page) ([]Segment, error) {
	candidates, err := r.candidates(ctx, page)
	if err != nil {
		return nil, err
	}
	found := bestCover(candidates, page.Base)
	if r.Compacted && (len(found) == 0 || !sameSums(summarize(page.ID, found), page)) {
		found = r.dropDoubtful(found, page)
	}
	var segments []Segment
	next := page.Base
	for _, s := range found {
		if next < s.Base {
			segments = append(segments, r.lostSegment(page.ID, next, s.Base))
		}
		segments = append(segments, s)
		next = s.End
	}
	if next < page.End {
		segments = append(segments, r.lostSegment(page.ID, next, page.End))
	}
	return segments, nil
}

func sameSums(a, b Page) bool {
	return a.End == b.End && a.Segments == b.Segments && a.Bytes == b.Bytes
}

// dropDoubtful returns the segments of a compacted log that cannot have a key whose tombstone is gone.
// Any object may be one that compaction has replaced, so it must not precede one from which compaction
// has removed records. The segments of the older commit do agree with each other.
func (r *rebuild) dropDoubtful(found []Segment, page Page) []Segment {
	if page.End < r.Purged {
		return nil
	}
	next := page.End
	for i, s := range slices.Backward(found) {
		_, committed := r.older.segments[s.ID]
		switch {
		case committed:
		case s.End < next && s.End < r.Purged:
			return found[i+1:]
		case s.Records < int64(s.End-s.Base):
			return found[i:]
		}
		next = s.Base
	}
	return found
}

// lostSegment stands for offsets whose objects are unknown. Its timestamps make retention keep it, and
// make lookups by time fail instead of skipping it.
func (r *rebuild) lostSegment(list ObjectID, base, end ids.Offset) Segment {
	return Segment{
		ID:             list,
		Base:           base,
		End:            end,
		Bytes:          record.HeaderBytes,
		IndexBytes:     1,
		Records:        int64(end - base),
		FirstTimestamp: r.nowMs,
		MaxTimestamp:   r.nowMs,
		UploadedMs:     r.nowMs,
		Lost:           true,
	}
}
