package remoteread

import (
	"cmp"
	"context"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/segment"
)

// MaxTimestamp returns the first record with the largest timestamp, among the remote records and
// local, which is the result for the later offsets. It downloads only what could beat the best record
// so far. Its errors are those of FindTimestamp.
func (r *Reader) MaxTimestamp(ctx context.Context, q Search, local segment.Match) (segment.Match, error) {
	found, err := r.search(ctx, q, func(j *job, m *bucket.Manifest) (segment.Match, error) {
		s := &newestSearch{job: j, manifest: m, to: q.To, best: local}
		err := s.visit(append(s.pages(), s.segmentSpans(m.Segments)...))
		return s.best, err
	})
	if err == nil && !found.Found {
		return local, nil
	}
	return found, err
}

// newestSearch is one search for the largest timestamp.
type newestSearch struct {
	*job
	manifest *bucket.Manifest
	to       ids.Offset
	best     segment.Match
}

// A span is a page, a segment or a block.
type span struct {
	base, end    ids.Offset
	maxTimestamp int64
	search       func() error
}

// beats reports whether a record with this timestamp and offset would replace the best one.
func (s *newestSearch) beats(timestamp int64, offset ids.Offset) bool {
	if !s.best.Found {
		return timestamp > record.NoTimestamp
	}
	return timestamp > s.best.Timestamp || timestamp == s.best.Timestamp && offset < s.best.Offset
}

// visit searches spans in descending order of their largest timestamp. It may need more than one,
// because the record with that timestamp can be out of range or removed by compaction.
func (s *newestSearch) visit(spans []span) error {
	slices.SortStableFunc(spans, func(a, b span) int { return cmp.Compare(b.maxTimestamp, a.maxTimestamp) })
	for _, c := range spans {
		if c.end <= s.log.Start || c.base >= s.to || !s.beats(c.maxTimestamp, c.base) {
			continue
		}
		if err := c.search(); err != nil {
			return err
		}
	}
	return nil
}

func (s *newestSearch) pages() (spans []span) {
	for _, page := range s.manifest.Pages {
		search := func() error {
			var listed []bucket.Segment
			for each, err := range s.segments(s.manifest, page.Base, page.End, record.NoTimestamp) {
				if err != nil {
					return err
				}
				listed = append(listed, each)
			}
			return s.visit(s.segmentSpans(listed))
		}
		spans = append(spans, span{base: page.Base, end: page.End, maxTimestamp: page.MaxTimestamp, search: search})
	}
	return spans
}

func (s *newestSearch) segmentSpans(segments []bucket.Segment) (spans []span) {
	for _, each := range segments {
		search := func() error {
			index, err := s.index(each)
			if err != nil {
				return &offsetError{error: err, offset: max(s.log.Start, each.Base)}
			}
			return s.visit(s.blockSpans(each, index))
		}
		spans = append(spans, span{base: each.Base, end: each.End, maxTimestamp: each.MaxTimestamp, search: search})
	}
	return spans
}

func (s *newestSearch) blockSpans(of bucket.Segment, index *bucket.Index) (spans []span) {
	for _, b := range index.Blocks {
		search := func() error {
			found, err := s.searchBlock(of, index, b, s.newestIn)
			if found.Found && s.beats(found.Timestamp, found.Offset) {
				s.best = found
			}
			return err
		}
		spans = append(spans, span{base: b.Base, end: b.End, maxTimestamp: b.MaxTimestamp, search: search})
	}
	return spans
}

func (s *newestSearch) newestIn(o openBlock) (segment.Match, error) {
	newest, err := o.MaxTimestampBelow(s.to)
	if err != nil || newest.Timestamp == record.NoTimestamp {
		return segment.Match{}, err
	}
	return o.NewestRecord(newest, s.to)
}
