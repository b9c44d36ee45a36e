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
	windowSegmentsMax = 64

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

	// The block and the size of the window at the last read-ahead.
	blockEnd ids.Offset
	size     int64
	due      *window // the next read-ahead, if it has not begun
	walking  bool    // a goroutine runs the read-aheads
}

// A window is the blocks in [from, to) that begin within some bytes.
type window struct {
	log      Log
	from, to ids.Offset
	bytes    int64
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
	size := min(windowFactor*s.bytes, windowBytesMax)
	unread := b.Bytes * int64(b.End-s.next) / int64(b.End-b.Base)
	to := min(req.LocalStart, log.End)
	if size <= unread || b.End >= to || s.blockEnd == b.End && size < 2*s.size {
		return
	}
	s.blockEnd = b.End
	s.size = size
	s.due = &window{log: log, from: b.End, to: to, bytes: size - unread}
	if !s.walking {
		s.walking = true
		j := r.newJobLocked(r.ctx, req.Source, req.Principal, log)
		j.ahead = true
		r.goLocked(func() { j.walk(s) })
	}
}

// walk runs the read-aheads of a stream until none is due.
func (j *job) walk(s *stream) {
	defer j.end()
	for {
		j.r.mu.Lock()
		w := s.due
		s.due = nil
		s.walking = w != nil
		j.r.mu.Unlock()
		if w == nil {
			return
		}
		j.log = w.log
		j.readAhead(w.from, w.to, w.bytes)
	}
}

// readAhead starts the downloads of a window. It stops at the first error, which the reader's demand
// will meet again.
func (j *job) readAhead(from, to ids.Offset, bytes int64) {
	segments := j.segmentsAhead(from, to, windowFactor*bytes)
	// The indexes are loaded in parallel, and further ahead than the blocks. Otherwise small objects
	// would cost a round trip each.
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
			if bytes <= 0 || wanted.Base >= to {
				return
			}
			if _, err := j.load(s, index, wanted, nil); err != nil {
				return
			}
			bytes -= wanted.Bytes
		}
	}
}

// segmentsAhead returns the segment that has from, and those of that many bytes after it.
func (j *job) segmentsAhead(from, to ids.Offset, bytes int64) (segments []bucket.Segment) {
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
			bytes -= s.Bytes
		}
		if bytes <= 0 || len(segments) == windowSegmentsMax {
			break
		}
	}
	return segments
}
