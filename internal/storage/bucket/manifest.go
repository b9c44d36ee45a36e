package bucket

import (
	"context"
	"fmt"
	"io/fs"
	"iter"
	"math"
	"sort"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/epoch"
)

// A Manifest is one state of a partition's remote log. The segments of its pages, followed by its
// own, cover the offsets from Start to End without a gap or an overlap. The first may begin below
// Start.
type Manifest struct {
	Partition Partition  `json:"partition"`
	ID        ObjectID   `json:"id"`
	Start     ids.Offset `json:"start"`
	End       ids.Offset `json:"end"`
	Compaction

	Pages    []Page    `json:"pages,omitempty"`
	Segments []Segment `json:"segments,omitempty"`

	// Epochs holds the leader epochs from Start to End.
	Epochs []epoch.Entry `json:"epochs,omitempty"`
	// Producers is a producer snapshot at End, or nil if there are no producers.
	Producers []byte `json:"producers,omitempty"`
}

// Compaction is how far a remote log has been compacted.
type Compaction struct {
	// Cleaned is the first dirty offset.
	Cleaned ids.Offset `json:"cleaned,omitempty"`
	// Purged is the offset below which no tombstone or marker awaits its removal.
	Purged ids.Offset `json:"purged,omitempty"`
	// PurgeDueMs is the earliest delete horizon that is still in the log, or 0 if there is none.
	PurgeDueMs int64 `json:"purgeDueMs,omitempty"`
}

// A Segment is an object with the batches of the offsets from Base to End. It has at least one batch,
// and its last batch ends at End. The first batch of a log may begin below Base.
type Segment struct {
	ID   ObjectID   `json:"id"`
	Base ids.Offset `json:"base"`
	End  ids.Offset `json:"end"`

	Bytes      int64 `json:"bytes"` // of the batches, which come first in the object
	IndexBytes int64 `json:"indexBytes"`
	Records    int64 `json:"records"` // including transaction markers

	// These come from the largest timestamps of the batches that are not empty, and are
	// record.NoTimestamp if there are none.
	FirstTimestamp int64 `json:"firstTimestamp"`
	MaxTimestamp   int64 `json:"maxTimestamp"`
	// UploadedMs is the wall clock time at which the newest of its records was first uploaded.
	UploadedMs int64 `json:"uploadedMs"`

	// Lost is set if the segment stands for offsets whose objects are unknown. It has no object then,
	// its sizes are nominal, and ID names the lost manifest or page that listed them.
	Lost bool `json:"lost,omitempty"`
	// Source is set if the segment is borrowed: its object is another log's, and is not deleted with it.
	Source Source `json:"source,omitzero"`
}

// Borrowed reports whether the segment's object is another log's.
func (s Segment) Borrowed() bool { return s.Source != Source{} }

func (s Segment) borrowedBytes() int64 {
	if s.Borrowed() {
		return s.Bytes
	}
	return 0
}

// errUnlisted is the error for reading a segment that is marked Lost.
func errUnlisted(s Segment) error {
	return fmt.Errorf("the manifest or page %s is lost, and no object is known to have its offsets %d to %d: %w", s.ID, s.Base, s.End-1, fs.ErrNotExist)
}

// ObjectBytes returns the size of the segment's object.
func (s Segment) ObjectBytes() int64 { return s.Bytes + s.IndexBytes + footerBytes }

// A Page is an object that lists consecutive segments. Its fields sum them up.
type Page struct {
	ID           ObjectID   `json:"id"`
	Base         ids.Offset `json:"base"`
	End          ids.Offset `json:"end"`
	Segments     int64      `json:"segments"`
	Bytes        int64      `json:"bytes"`
	MaxTimestamp int64      `json:"maxTimestamp"`
	Borrowed     int64      `json:"borrowed,omitempty"` // the part of Bytes in borrowed segments
}

// pageContent is the document of a Page.
type pageContent struct {
	Partition Partition `json:"partition"`
	ID        ObjectID  `json:"id"`
	Segments  []Segment `json:"segments"`
}

// summarize returns the Page of one or more segments.
func summarize(id ObjectID, segments []Segment) Page {
	p := Page{
		ID:           id,
		Base:         segments[0].Base,
		End:          segments[len(segments)-1].End,
		Segments:     int64(len(segments)),
		MaxTimestamp: record.NoTimestamp,
	}
	for _, s := range segments {
		p.Bytes += s.Bytes
		p.Borrowed += s.borrowedBytes()
		p.MaxTimestamp = max(p.MaxTimestamp, s.MaxTimestamp)
	}
	return p
}

// Size returns the number of segments, and the bytes of their batches.
func (m *Manifest) Size() (segments, bytes int64) {
	for _, p := range m.Pages {
		segments += p.Segments
		bytes += p.Bytes
	}
	for _, s := range m.Segments {
		segments++
		bytes += s.Bytes
	}
	return segments, bytes
}

// BorrowedBytes returns the bytes of the batches in borrowed segments.
func (m *Manifest) BorrowedBytes() (bytes int64) {
	for _, p := range m.Pages {
		bytes += p.Borrowed
	}
	for _, s := range m.Segments {
		bytes += s.borrowedBytes()
	}
	return bytes
}

// LastEpoch returns the leader epoch of the offset before End, or NoLeaderEpoch if it is unknown.
func (m *Manifest) LastEpoch() ids.LeaderEpoch {
	if len(m.Epochs) == 0 {
		return ids.NoLeaderEpoch
	}
	return m.Epochs[len(m.Epochs)-1].Epoch
}

// validate checks that the pages and segments cover the offsets from Start to End.
func (m *Manifest) validate() error {
	next := m.Start
	if len(m.Pages) > 0 {
		next = m.Pages[0].Base
	} else if len(m.Segments) > 0 {
		next = m.Segments[0].Base
	}
	if next < 0 || next > m.Start || m.Start > m.End {
		return fmt.Errorf("it has offsets %d to %d, and its segments begin at %d", m.Start, m.End, next)
	}
	for _, p := range m.Pages {
		if p.Base != next || p.End <= p.Base {
			return fmt.Errorf("a page of offsets %d to %d follows offset %d", p.Base, p.End, next)
		}
		next = p.End
	}
	return validateSegments(m.Segments, next, m.End)
}

// validateSegments checks that segments cover exactly the offsets from next to end.
func validateSegments(segments []Segment, next, end ids.Offset) error {
	for _, s := range segments {
		if s.Base != next || s.End <= s.Base {
			return fmt.Errorf("a segment of offsets %d to %d follows offset %d", s.Base, s.End, next)
		}
		if s.Bytes < record.HeaderBytes || s.Bytes > segmentBytesMax || s.IndexBytes <= 0 || s.IndexBytes > documentBytesMax {
			return fmt.Errorf("the segment at offset %d has %d bytes and an index of %d", s.Base, s.Bytes, s.IndexBytes)
		}
		next = s.End
	}
	if next != end {
		return fmt.Errorf("its segments end at offset %d, not %d", next, end)
	}
	return nil
}

// Manifest returns a manifest of a partition.
func (b *Bucket) Manifest(ctx context.Context, p Partition, id ObjectID) (*Manifest, error) {
	key := p.ManifestKey(id)
	fetch := func() ([]byte, error) { return b.store.Get(ctx, key, documentBytesMax) }
	m, err := load(b, key, fetch, func(encoded []byte) (*Manifest, error) { return decodeManifest(p, id, encoded) })
	return m, b.noteLost(p, id, err)
}

// CheckManifest returns an error unless the object of a manifest is intact, whatever the cache has.
func (b *Bucket) CheckManifest(ctx context.Context, p Partition, id ObjectID) error {
	_, err := New(b.store, 0).Manifest(ctx, p, id)
	return err
}

func decodeManifest(p Partition, id ObjectID, encoded []byte) (*Manifest, error) {
	key := p.ManifestKey(id)
	m := new(Manifest)
	if err := decodeDocument(key, kindManifest, encoded, m); err != nil {
		return nil, err
	}
	if m.Partition != p || m.ID != id {
		return nil, damaged(key, errOtherObject)
	}
	if err := m.validate(); err != nil {
		return nil, damaged(key, err)
	}
	return m, nil
}

// pageSegments returns the segments of a page.
func (b *Bucket) pageSegments(ctx context.Context, p Partition, page Page) ([]Segment, error) {
	key := p.pageKey(page.ID)
	fetch := func() ([]byte, error) { return b.store.Get(ctx, key, documentBytesMax) }
	content, err := load(b, key, fetch, func(encoded []byte) (*pageContent, error) { return decodePage(p, page, encoded) })
	if err != nil {
		return nil, fmt.Errorf("listing the segments of offsets %d to %d: %w", page.Base, page.End-1, b.noteLost(p, page.ID, err))
	}
	return content.Segments, nil
}

func decodePage(p Partition, page Page, encoded []byte) (*pageContent, error) {
	key := p.pageKey(page.ID)
	content := new(pageContent)
	if err := decodeDocument(key, kindPage, encoded, content); err != nil {
		return nil, err
	}
	if content.Partition != p || content.ID != page.ID {
		return nil, damaged(key, errOtherObject)
	}
	if err := validateSegments(content.Segments, page.Base, page.End); err != nil {
		return nil, damaged(key, err)
	}
	return content, nil
}

// Segments yields the segments of m that end above an offset, in order. It loads a page when it
// reaches it, and stops after an error.
func (b *Bucket) Segments(ctx context.Context, m *Manifest, from ids.Offset) iter.Seq2[Segment, error] {
	return b.SegmentsSince(ctx, m, from, math.MinInt64)
}

// SegmentAt returns the segment that holds an offset.
func (b *Bucket) SegmentAt(ctx context.Context, m *Manifest, o ids.Offset) (Segment, error) {
	for s, err := range b.Segments(ctx, m, o) {
		return s, err
	}
	return Segment{}, fmt.Errorf("the remote log ends at offset %d and has no offset %d", m.End, o)
}

// SegmentsSince is Segments for only those whose largest timestamp is at least the given one. It
// loads no page that has none of them.
func (b *Bucket) SegmentsSince(ctx context.Context, m *Manifest, from ids.Offset, timestamp int64) iter.Seq2[Segment, error] {
	return func(yield func(Segment, error) bool) {
		yieldAll := func(segments []Segment) bool {
			for _, s := range segments[firstSegmentAbove(segments, from):] {
				if s.MaxTimestamp >= timestamp && !yield(s, nil) {
					return false
				}
			}
			return true
		}
		for _, page := range m.Pages[firstPageAbove(m.Pages, from):] {
			if page.MaxTimestamp < timestamp {
				continue
			}
			segments, err := b.pageSegments(ctx, m.Partition, page)
			if err != nil {
				yield(Segment{}, err)
				return
			}
			if !yieldAll(segments) {
				return
			}
		}
		yieldAll(m.Segments)
	}
}

// firstSegmentAbove returns the index of the first segment that ends above o.
func firstSegmentAbove(segments []Segment, o ids.Offset) int {
	return sort.Search(len(segments), func(i int) bool { return segments[i].End > o })
}

// firstPageAbove returns the index of the first page that ends above o.
func firstPageAbove(pages []Page, o ids.Offset) int {
	return sort.Search(len(pages), func(i int) bool { return pages[i].End > o })
}
