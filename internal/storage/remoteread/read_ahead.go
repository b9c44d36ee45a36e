package remoteread

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/segment"
)

const (
	// A reader's window is windowFactor times what it has read in sequence, up to windowBytesMax.
	// That sustains 640 MB/s if a block takes 100 ms.
	windowFactor   = 4
	windowBytesMax = 64 << 20
	// windowSegmentsMax bounds the objects in a window.
	windowSegmentsMax = 32

	streamsMax     = 16 // in one partition
	streamLifetime = time.Minute
)

// A stream is a sequence of reads of one principal, each of which began where the last one ended.
// Reader.mu guards it.
type stream struct {
	principal  string
	from, next ids.Offset // of the last read
	bytes      int64      // of all reads but the first, so that a probe reads nothing ahead
	used       time.Time

	// The block and the window of the last read-ahead.
	blockEnd ids.Offset
	window   int64
	walking  bool
}

// streamLocked returns the stream that a read continues or repeats, or else a new one.
func (p *partitionState) streamLocked(req *Request) *stream {
	for _, s := range p.streams {
		if s.principal == req.Principal && s.from <= req.From && req.From <= s.next {
			return s
		}
	}
	if len(p.streams) == streamsMax {
		oldest := slices.MinFunc(p.streams, func(a, b *stream) int { return a.used.Compare(b.used) })
		p.streams = slices.DeleteFunc(p.streams, func(s *stream) bool { return s == oldest })
	}
	s := &stream{principal: req.Principal, from: req.From}
	p.streams = append(p.streams, s)
	return s
}

// followLocked adds a read of block b to its stream. It reads ahead when the stream has entered
// another block, or its window has doubled.
func (r *Reader) followLocked(p *partitionState, req *Request, log Log, b *block, slice segment.Slice, now time.Time) {
	s := p.streamLocked(req)
	if req.From > s.from {
		s.bytes += int64(slice.Len())
	}
	s.from = req.From
	s.next = slice.NextOffset()
	s.used = now
	window := min(windowFactor*s.bytes, windowBytesMax)
	beyond := window - b.Bytes*int64(b.End-s.next)/int64(b.End-b.Base)
	to := min(req.LocalStart, log.End)
	if beyond <= 0 || b.End >= to || s.walking || s.blockEnd == b.End && window < 2*s.window {
		return
	}
	s.blockEnd = b.End
	s.window = window
	s.walking = true
	j := r.newJobLocked(r.ctx, req.Source, req.Principal, log)
	j.ahead = true
	r.goLocked(func() {
		j.readAhead(b.End, to, beyond)
		j.end()
		r.mu.Lock()
		defer r.mu.Unlock()
		s.walking = false
	})
}

// readAhead starts the downloads of the blocks in [from, to) that begin within window bytes. It stops
// at the first error, which the reader's demand will meet again.
func (j *job) readAhead(from, to ids.Offset, window int64) {
	segments := j.segmentsAhead(from, to, window)
	// The indexes are loaded in parallel, or small objects would cost a round trip each.
	var loading sync.WaitGroup
	defer loading.Wait()
	indexes := make([]chan *bucket.Index, len(segments))
	for i, s := range segments {
		indexes[i] = make(chan *bucket.Index, 1)
		loading.Go(func() {
			index, _ := j.index(s)
			indexes[i] <- index
		})
	}
	for i, s := range segments {
		index := <-indexes[i]
		if index == nil {
			return
		}
		for _, wanted := range index.Blocks[index.BlockAt(from):] {
			if window <= 0 || wanted.Base >= to {
				return
			}
			if _, err := j.load(s, index, wanted, nil); err != nil {
				return
			}
			window -= wanted.Bytes
		}
	}
}

// segmentsAhead returns the segment that has from, and those of a whole window after it.
func (j *job) segmentsAhead(from, to ids.Offset, window int64) (segments []bucket.Segment) {
	m, err := j.manifest(to)
	if err != nil {
		return nil
	}
	for s, err := range j.segments(m, from, to, math.MinInt64) {
		if err != nil {
			break
		}
		segments = append(segments, s)
		if s.Base >= from {
			window -= s.Bytes
		}
		if window <= 0 || len(segments) == windowSegmentsMax {
			break
		}
	}
	return segments
}
