package bucket

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/segment"
)

const (
	// segmentsPerPage is the number of segments in a full page. A manifest lists fewer itself.
	segmentsPerPage = 512
	// garbageKeysMax bounds the memory of an edit that drops many segments.
	garbageKeysMax = 10_000
)

// An Edit writes the objects of a partition's next generation. None of them counts until the
// controller has committed the manifest that Write returns. After an error it must be dropped.
//
// It is not safe for concurrent use, except that several calls of PutSegment may overlap.
type Edit struct {
	bucket     *Bucket
	generation int64
	before     *Manifest
	next       Manifest // shares its slices with before, so they are replaced and never modified
	changed    bool     // next differs from before, apart from its Compaction

	putting sync.Mutex // guards written during PutSegment
	written []string
	garbage Garbage
}

// Garbage lists the objects that a manifest has dropped.
type Garbage struct {
	Keys []string
	// Incomplete is set if there are others, which only Sweep finds.
	Incomplete bool
}

// EmptyManifest returns the state of a remote log that has no objects and begins at start.
func EmptyManifest(p Partition, start ids.Offset) *Manifest {
	return &Manifest{Partition: p, Start: start, End: start}
}

// Edit begins the successor of m. generation is that of the commit for which it is meant.
func (b *Bucket) Edit(m *Manifest, generation int64) *Edit {
	e := &Edit{bucket: b, generation: generation, before: m, next: *m}
	e.next.Segments = slices.Clip(m.Segments) // so that the first append copies them
	return e
}

// Bucket returns the bucket that is edited.
func (e *Edit) Bucket() *Bucket { return e.bucket }

// Manifest returns the current state of the edit. It can be read like a stored one, until the next
// change. The caller may set its Compaction, and nothing else.
func (e *Edit) Manifest() *Manifest { return &e.next }

// Changed reports whether there is anything to commit.
func (e *Edit) Changed() bool { return e.changed || e.next.Compaction != e.before.Compaction }

// Written returns the keys of the objects that the edit has written, or has tried to.
func (e *Edit) Written() []string { return e.written }

// Garbage returns the objects that are not needed once the edit is committed.
func (e *Edit) Garbage() Garbage { return e.garbage }

// PutSegment writes the object of a segment, which the caller then passes to Append or Replace. data
// holds the batches that were added to built. aborted must include every aborted transaction that
// has batches among them, and may include others.
func (e *Edit) PutSegment(ctx context.Context, built *Builder, data io.ReaderAt, aborted []segment.AbortedTxn, uploadedMs int64) (Segment, error) {
	o, err := built.finish(e.next.Partition, newObjectID(e.generation), data, aborted)
	if err != nil {
		return Segment{}, err
	}
	o.segment.UploadedMs = uploadedMs
	key := e.next.Partition.SegmentKey(o.segment)
	e.putting.Lock()
	e.written = append(e.written, key)
	e.putting.Unlock()
	return o.segment, e.bucket.store.Put(ctx, key, o.content, o.crc)
}

// Append adds a segment at the end of the log. epochs are the leader epochs of its offsets, and
// producers is the producer snapshot at its end.
func (e *Edit) Append(s Segment, epochs []epoch.Entry, producers []byte) error {
	m := &e.next
	if s.Base != m.End {
		return fmt.Errorf("a segment that begins at offset %d cannot follow offset %d", s.Base, m.End-1)
	}
	for _, entry := range epochs {
		if entry.Epoch > m.LastEpoch() {
			m.Epochs = append(slices.Clip(m.Epochs), entry)
		}
	}
	m.Segments = append(m.Segments, s)
	m.End = s.End
	m.Producers = producers
	e.changed = true
	return nil
}

// Replace replaces consecutive segments with others that cover the same offsets.
func (e *Edit) Replace(ctx context.Context, with ...Segment) error {
	from := with[0].Base
	to := with[len(with)-1].End
	if err := validateSegments(with, from, to); err != nil {
		return fmt.Errorf("replacing segments: %w", err)
	}
	return e.rewrite(ctx, from, to, func(segments []Segment) ([]Segment, error) {
		first := firstSegmentAbove(segments, from)
		after := firstSegmentAbove(segments, to)
		if first == after || segments[first].Base != from || segments[after-1].End != to {
			return nil, fmt.Errorf("offsets %d to %d are not those of whole segments", from, to-1)
		}
		for _, s := range segments[first:after] {
			if i := firstSegmentAbove(with, s.Base); with[i].ID != s.ID {
				e.dropSegment(s)
			}
		}
		return slices.Concat(segments[:first], with, segments[after:]), nil
	})
}

// TrimBelow raises the start of the log, and drops the segments that lie entirely below it. It
// succeeds even if the pages that it drops are lost.
func (e *Edit) TrimBelow(ctx context.Context, start ids.Offset) error {
	m := &e.next
	if start <= m.Start {
		return nil
	}
	for len(m.Pages) > 0 && m.Pages[0].End <= start {
		e.dropPage(ctx, m.Pages[0])
		m.Pages = m.Pages[1:]
	}
	if err := e.dropSegmentsBelow(ctx, start); err != nil {
		return err
	}
	e.changed = true
	m.Start = start
	m.Epochs = trimEpochs(m.Epochs, start)
	if start >= m.End {
		m.Epochs = nil
	}
	if start > m.End {
		m.End = start
		m.Producers = nil // the batches that were skipped may have ended its transactions
	}
	return nil
}

// CutAbove drops the segments that end above an offset, which must be above the start of the log. It
// also drops the producer state, even if no segment goes.
func (e *Edit) CutAbove(ctx context.Context, end ids.Offset) error {
	m := &e.next
	err := e.rewrite(ctx, end, m.End+1, func(segments []Segment) ([]Segment, error) {
		first := firstSegmentAbove(segments, end)
		if first < len(segments) {
			m.End = max(m.Start, segments[first].Base)
		}
		e.dropSegments(segments[first:])
		return segments[:first], nil
	})
	m.Epochs = slices.DeleteFunc(slices.Clone(m.Epochs), func(entry epoch.Entry) bool { return entry.Start >= m.End })
	m.Producers = nil
	// What is uploaded in their place has not been compacted.
	m.Cleaned = min(m.Cleaned, m.End)
	m.Purged = min(m.Purged, m.End)
	return err
}

// dropSegmentsBelow drops the segments that end at or below start, given that no page does. The first
// page is written again only if it loses a segment.
func (e *Edit) dropSegmentsBelow(ctx context.Context, start ids.Offset) error {
	if pages := e.next.Pages; len(pages) > 0 {
		if start <= pages[0].Base {
			return nil
		}
		segments, err := e.bucket.pageSegments(ctx, e.next.Partition, pages[0])
		if err != nil || start < segments[0].End {
			return err
		}
	}
	return e.rewrite(ctx, start, start+1, func(segments []Segment) ([]Segment, error) {
		first := firstSegmentAbove(segments, start)
		e.dropSegments(segments[:first])
		return segments[first:], nil
	})
}

// trimEpochs returns the epochs from start on.
func trimEpochs(epochs []epoch.Entry, start ids.Offset) []epoch.Entry {
	for len(epochs) > 1 && epochs[1].Start <= start {
		epochs = epochs[1:]
	}
	epochs = slices.Clone(epochs)
	if len(epochs) > 0 {
		epochs[0].Start = max(epochs[0].Start, start)
	}
	return epochs
}

// rewrite passes change the segments of every page that overlaps the offsets [from, to), and the
// manifest's own if they do. It stores the result in their place.
func (e *Edit) rewrite(ctx context.Context, from, to ids.Offset, change func([]Segment) ([]Segment, error)) error {
	m := &e.next
	first := firstPageAbove(m.Pages, from)
	after := first
	var segments []Segment
	for ; after < len(m.Pages) && m.Pages[after].Base < to; after++ {
		listed, err := e.bucket.pageSegments(ctx, m.Partition, m.Pages[after])
		if err != nil {
			return err
		}
		segments = append(segments, listed...)
		e.drop(m.Partition.pageKey(m.Pages[after].ID))
	}
	withOwn := len(m.Pages) == 0 || to > m.Pages[len(m.Pages)-1].End
	if withOwn {
		segments = append(segments, m.Segments...)
	}
	segments, err := change(segments)
	if err != nil {
		return err
	}
	e.changed = true
	if withOwn {
		m.Pages = m.Pages[:first]
		m.Segments = segments
		return nil
	}
	pages, err := e.putPages(ctx, segments)
	m.Pages = slices.Concat(m.Pages[:first], pages, m.Pages[after:])
	return err
}

func (e *Edit) putPages(ctx context.Context, segments []Segment) (pages []Page, err error) {
	p := e.next.Partition
	for chunk := range slices.Chunk(segments, segmentsPerPage) {
		id := newObjectID(e.generation)
		e.written = append(e.written, p.pageKey(id))
		content := &pageContent{Partition: p, ID: id, Segments: slices.Clone(chunk)}
		if err := e.bucket.putDocument(ctx, p.pageKey(id), kindPage, content); err != nil {
			return nil, err
		}
		pages = append(pages, summarize(id, chunk))
	}
	return pages, nil
}

// dropPage adds a page and its segments to the garbage.
func (e *Edit) dropPage(ctx context.Context, page Page) {
	if e.garbage.Incomplete {
		return
	}
	segments, err := e.bucket.pageSegments(ctx, e.next.Partition, page)
	e.garbage.Incomplete = err != nil
	e.dropSegments(segments)
	e.drop(e.next.Partition.pageKey(page.ID))
}

func (e *Edit) dropSegments(segments []Segment) {
	for _, s := range segments {
		e.dropSegment(s)
	}
}

func (e *Edit) dropSegment(s Segment) {
	if !s.Borrowed() {
		e.drop(e.next.Partition.SegmentKey(s))
	}
}

func (e *Edit) drop(key string) {
	if len(e.garbage.Keys) >= garbageKeysMax {
		e.garbage.Incomplete = true
		return
	}
	e.garbage.Keys = append(e.garbage.Keys, key)
}

// Write writes the manifest, and ends the edit.
func (e *Edit) Write(ctx context.Context) (*Manifest, error) {
	m := e.next
	full := len(m.Segments) - len(m.Segments)%segmentsPerPage
	pages, err := e.putPages(ctx, m.Segments[:full])
	if err != nil {
		return nil, err
	}
	m.Pages = slices.Concat(m.Pages, pages)
	m.Segments = slices.Clone(m.Segments[full:])
	m.ID = newObjectID(e.generation)
	if err := m.validate(); err != nil {
		return nil, fmt.Errorf("the next manifest is invalid: %w", err)
	}
	if !e.before.ID.IsZero() {
		e.drop(m.Partition.ManifestKey(e.before.ID))
	}
	key := m.Partition.ManifestKey(m.ID)
	e.written = append(e.written, key)
	if err := e.bucket.putDocument(ctx, key, kindManifest, &m); err != nil {
		return nil, err
	}
	return &m, nil
}
