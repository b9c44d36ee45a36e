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

// Read returns whole batches of one segment, from the batch that contains offset from up to bound
// and at most maxBytes. With minOneBatch, the first batch is returned even if it is larger. The
// slice is empty at bound or at the log end offset, and the caller must release it otherwise.
//
// If from is outside [LocalStartOffset, EndOffset], the error wraps kerr.OffsetOutOfRange. A slice
// ends before a damaged batch, and a read that starts at one returns segment.ErrCorrupt; see
// readError.
//
// Read takes none of the log's locks, and decodes only the batch headers that it needs to find both
// ends. It verifies checksums on the first read of data that comes from disk.
func (l *Log) Read(from, bound ids.Offset, maxBytes int32, minOneBatch bool) (segment.Slice, error) {
	return l.read(segment.ReadRequest{From: from, Bound: bound, MaxBytes: maxBytes, MinOneBatch: minOneBatch})
}

// ReadRecords is Read for a consumer. It skips leading empty batches, which compaction leaves, if a
// batch with records follows. Some clients (kafkajs, segmentio/kafka-go and old versions of sarama)
// never advance past a response without records.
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
		if start := l.LocalStartOffset(); req.From < start || req.From > end {
			return segment.Slice{}, fmt.Errorf("reading offset %d of %s, which has %d to %d: %w",
				req.From, l.tp, start, end, kerr.OffsetOutOfRange)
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

// ReadCommitted is ReadRecords together with the aborted transactions that overlap the slice. Both
// come from the same segment list, because a cleaning removes aborted records together with their
// index entries.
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

// logView is the state of the log when a lock-free read began. The read uses it to detect
// concurrent changes.
type logView struct {
	segments    *segmentList
	truncations uint64
}

func (l *Log) view() logView {
	n := l.truncations.Load()
	return logView{segments: l.segments.Load(), truncations: n}
}

// outdated reports whether a read error can be explained by a concurrent deletion, cleaning or
// truncation, so that the read should be retried.
func (v logView) outdated(l *Log, err error) bool {
	return v.truncations != l.truncations.Load() || l.segments.Load() != v.segments && errors.Is(err, fs.ErrNotExist)
}

// damageReportInterval limits how often reads report damage in one log.
const damageReportInterval = 10 * time.Second

// readError handles an error from reading a local segment. Damage, including a bad sector, is
// reported to the store, whose owner decides whether to take the log offline or keep serving the
// rest of it. Without a damage callback the log goes offline. Other errors are handled by ioError.
func (l *Log) readError(err error) error {
	if err := l.Err(); err != nil {
		return err
	}
	if errors.Is(err, fileio.ErrDamaged) || errors.Is(err, record.ErrCorrupt) ||
		errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.EIO) {
		err = fmt.Errorf("%w: %w", segment.ErrCorrupt, err)
	}
	if !errors.Is(err, segment.ErrCorrupt) || l.env.damaged == nil {
		return l.ioError("reading", err)
	}
	err = fmt.Errorf("reading %s: %w: %w", l.tp, kerr.KafkaStorageError, err)
	now := time.Now().UnixMilli()
	last := l.damageReportedMs.Load()
	if now-last >= damageReportInterval.Milliseconds() && l.damageReportedMs.CompareAndSwap(last, now) {
		l.env.damaged(l, err)
	}
	return err
}

// Verify checks the checksum of every batch in a slice of this log, even if it was verified before.
// Later reads do not return a batch that it finds damaged.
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
