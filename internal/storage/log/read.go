package log

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/segment"
)

// Read returns whole batches from the one that holds offset from, below bound, of at most
// maxBytes, all in one segment; with minOneBatch the first batch comes whole however large it
// is. At the end, or at bound, the slice is empty. Outside [start, end] the error wraps
// kerr.OffsetOutOfRange. A damaged batch ends the slice before it; a read that begins there gives ErrCorrupt, and
// the log stays as it is.
//
// Read takes no lock of the log and decodes nothing but batch headers, and of these only as
// many as it needs to find the two ends. Batches that come from a file which has been opened since they were written are
// checked by their checksums, once (unchecked.go).
func (l *Log) Read(from, bound ids.Offset, maxBytes int32, minOneBatch bool) (segment.Slice, error) {
	return l.read(segment.ReadRequest{From: from, Bound: bound, MaxBytes: maxBytes, MinOneBatch: minOneBatch})
}

// ReadRecords is Read for a consumer. It begins with a batch that has records, as long as there is one: compaction leaves others, and some clients (kafkajs,
// segmentio/kafka-go, old sarama) never get past an answer without records.
func (l *Log) ReadRecords(from, bound ids.Offset, maxBytes int32, minOneBatch bool) (segment.Slice, error) {
	return l.read(segment.ReadRequest{
		From:             from,
		Bound:            bound,
		MaxBytes:         maxBytes,
		MinOneBatch:      minOneBatch,
		SkipEmptyBatches: true,
	})
}

func (l *Log) read(req segment.ReadRequest) (segment.Slice, error) {
	for {
		if err := l.Err(); err != nil {
			return segment.Slice{}, err
		}
		before := l.view()
		end := l.EndOffset()
		if start := l.StartOffset(); req.From < start || req.From > end {
			return segment.Slice{}, fmt.Errorf("reading offset %d of %s, which has %d to %d: %w", req.From, l.tp, start, end, kerr.OffsetOutOfRange)
		}
		bounded := req
		bounded.Bound = min(req.Bound, end)
		s, err := l.readSegments(*before.segments, bounded)
		if before.truncations != l.truncations.Load() {
			s.Release()
			continue
		}
		if err != nil && before.outdated(l, err) {
			continue
		}
		if err != nil {
			return segment.Slice{}, l.readError(err)
		}
		if s.Len() > 0 {
			s.RememberEnd()
		}
		return s, nil
	}
}

// ReadCommitted is ReadRecords with the aborted transactions that a consumer of the slice has to know. Both
// are of one state of the log: a cleaning takes aborted records away together with what is known of them.
func (l *Log) ReadCommitted(from, bound ids.Offset, maxBytes int32, minOneBatch bool) (segment.Slice, []AbortedTxn, error) {
	for {
		before := l.segments.Load()
		s, err := l.ReadRecords(from, bound, maxBytes, minOneBatch)
		if err != nil || s.Len() == 0 {
			return s, nil, err
		}
		aborted, err := l.AbortedTxns(from, min(bound, s.NextOffset()))
		if err == nil && l.segments.Load() == before {
			return s, aborted, nil
		}
		s.Release()
		if err != nil {
			return segment.Slice{}, nil, err
		}
	}
}

// logView is what a read goes by. It takes no lock, so that what it finds may be gone meanwhile.
type logView struct {
	segments    *segmentList
	truncations uint64
}

func (l *Log) view() logView {
	n := l.truncations.Load()
	return logView{segments: l.segments.Load(), truncations: n}
}

// outdated tells whether an error of a read is no more than a sign that retention, a cleaning or a truncation was faster.
func (v logView) outdated(l *Log, err error) bool {
	return v.truncations != l.truncations.Load() || l.segments.Load() != v.segments && errors.Is(err, fs.ErrNotExist)
}

// damageToldEvery is how often damage is told that readers meet again and again.
const damageToldEvery = 10 * time.Second

// readError judges an error of a read. Damage, a bad sector too, is told, and whoever hears of it gives the log up, or leaves it for the
// sake of what else is in it; where nobody hears it takes the log offline. Anything else takes the data directory offline.
func (l *Log) readError(err error) error {
	if err := l.Err(); err != nil {
		return err
	}
	if errors.Is(err, fileio.ErrDamaged) || errors.Is(err, record.ErrCorrupt) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.EIO) {
		err = fmt.Errorf("%w: %w", segment.ErrCorrupt, err)
	}
	if !errors.Is(err, segment.ErrCorrupt) || l.env.damaged == nil {
		return l.ioError("reading", err)
	}
	err = fmt.Errorf("reading %s: %w: %w", l.tp, kerr.KafkaStorageError, err)
	now, told := time.Now().UnixMilli(), l.damageTold.Load()
	if now-told >= damageToldEvery.Milliseconds() && l.damageTold.CompareAndSwap(told, now) {
		l.env.damaged(l, err)
	}
	return err
}

// Verify checks every batch of a slice of this log by its checksum, whether or not that has been done. What is damaged is not
// read again.
func (l *Log) Verify(s segment.Slice) error {
	if err := s.Verify(); err != nil {
		return l.readError(err)
	}
	return nil
}

// readSegments reads from the first segment that has a batch at or after req.From. req.Bound must
// not exceed the log end offset. If empty batches are to be skipped and no segment has any others,
// it returns the last empty batches, so that the consumer still advances.
func (l *Log) readSegments(segs segmentList, req segment.ReadRequest) (segment.Slice, error) {
	if req.From >= req.Bound {
		return segment.Slice{}, nil
	}
	compacted := l.config.Load().CompactPolicy || l.CleanedOffset() > 0
	var empty segment.Slice // the last slice that had only empty batches
	for i := max(segs.floor(req.From), 0); i < len(segs) && segs[i].Base() < req.Bound; i++ {
		part := req
		if i+1 < len(segs) && segs[i+1].Base() <= req.Bound {
			part.Bound = segs[i+1].Base()
			part.BoundIsEnd = true
		}
		// The tail of a log that was never compacted has no empty batches, so the common read
		// does not need to look at a header.
		part.SkipEmptyBatches = req.SkipEmptyBatches && (part.BoundIsEnd || compacted)
		s, found, err := segs[i].Read(part)
		if !found && err == nil {
			continue
		}
		empty.Release()
		if err != nil || !part.SkipEmptyBatches || s.Len() == 0 || s.HasRecords() {
			return s, err
		}
		empty = s
	}
	return empty, nil
}
