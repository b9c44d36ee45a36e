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
func (l *Log) Read(from, bound ids.Offset, maxBytes int32, minOneBatch bool) (Slice, error) {
	return l.read(readRequest{from, bound, maxBytes, minOneBatch, false})
}

// ReadRecords is Read for a consumer. It begins with a batch that has records, as long as there is one: compaction leaves others, and some clients (kafkajs,
// segmentio/kafka-go, old sarama) never get past an answer without records.
func (l *Log) ReadRecords(from, bound ids.Offset, maxBytes int32, minOneBatch bool) (Slice, error) {
	return l.read(readRequest{from, bound, maxBytes, minOneBatch, true})
}

func (l *Log) read(req readRequest) (Slice, error) {
	for {
		if err := l.Err(); err != nil {
			return Slice{}, err
		}
		before := l.view()
		end := l.EndOffset()
		if start := l.StartOffset(); req.from < start || req.from > end {
			return Slice{}, fmt.Errorf("reading offset %d of %s, which has %d to %d: %w", req.from, l.tp, start, end, kerr.OffsetOutOfRange)
		}
		now := req
		now.bound = min(req.bound, end)
		s, places, err := l.readSegments(*before.segments, now)
		if before.truncations != l.truncations.Load() {
			s.Release()
			continue
		}
		if err != nil && before.outdated(l, err) {
			continue
		}
		if err != nil {
			return Slice{}, l.readError(err)
		}
		if s.Len() > 0 {
			places.readTo(s.next, s.span().to)
		}
		return s, nil
	}
}

// ReadCommitted is ReadRecords with the aborted transactions that a consumer of the slice has to know. Both
// are of one state of the log: a cleaning takes aborted records away together with what is known of them.
func (l *Log) ReadCommitted(from, bound ids.Offset, maxBytes int32, minOneBatch bool) (Slice, []AbortedTxn, error) {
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
			return Slice{}, nil, err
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
	return logView{l.segments.Load(), n}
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
	if errors.Is(err, errDamagedFile) || errors.Is(err, record.ErrCorrupt) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.EIO) {
		err = fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if !errors.Is(err, ErrCorrupt) || l.env.damaged == nil {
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
func (l *Log) Verify(s Slice) error {
	s.file.unchecked.add(s.span())
	if _, _, err := s.check(ids.NoOffset, s.bytes); err != nil {
		return l.readError(err)
	}
	return nil
}

type readRequest struct {
	from, bound ids.Offset // bound is at most the log's end
	maxBytes    int32
	minOneBatch bool
	records     bool // batches without any at the beginning are left out: see ReadRecords
}

// readSegments reads from the first segment that has a batch at or after req.from. places is where to remember the end of what was read,
// once it is known that no truncation has overtaken the read.
func (l *Log) readSegments(segs segmentList, req readRequest) (out Slice, places *placeTable, err error) {
	if req.from >= req.bound {
		return Slice{}, nil, nil
	}
	var empty Slice // what was read and has no records
	// At the end of a log that was not compacted there are none without, and no look at a header for each read.
	wanted, compacted := req.records, l.config.Load().CompactPolicy || l.CleanedOffset() > 0
	for i := max(segs.floor(req.from), 0); i < len(segs) && segs[i].base < req.bound; i++ {
		upTo := req.bound
		whole := i+1 < len(segs) && segs[i+1].base <= req.bound
		if whole {
			upTo = segs[i+1].base
		}
		req.records = wanted && (whole || compacted)
		at := segs[i].placeTable() // before anything is learnt that a cut could make wrong
		s, found, err := segs[i].slice(l.env.files, at, req, upTo, whole)
		if !found && err == nil {
			continue
		}
		empty.Release()
		if err != nil || !req.records || s.bytes == 0 || !s.hasNoRecords() {
			return s, at, err
		}
		empty, places = s, at
	}
	return empty, places, nil
}

// hasNoRecords tells whether all batches of a slice are empty, as far as they can be read.
func (s Slice) hasNoRecords() bool {
	sc := newHeaderScan(s.file, s.position+int64(s.bytes))
	defer sc.free()
	return sc.skipEmpty(s.position, sc.limit) == sc.limit
}

// skipEmpty returns the position of the first batch from pos on that has records, or cannot be read; end where there is none before.
func (sc *headerScan) skipEmpty(pos, end int64) int64 {
	for pos < end {
		h, err := sc.header(pos)
		if err != nil || h.Count > 0 || h.SizeBytes > record.HeaderBytes { // no checksum has covered the count yet
			break
		}
		pos += int64(h.SizeBytes)
	}
	return pos
}

// slice returns the batches of the segment from the one that holds req.from to the last that ends
// at or below upTo; whole tells that this is the segment's end. found is false where there is no such batch.
func (s *segment) slice(files *fileCache, places *placeTable, req readRequest, upTo ids.Offset, whole bool) (out Slice, found bool, err error) {
	size := s.sizeBytes.Load()
	if size == 0 {
		return Slice{}, false, nil
	}
	h, err := s.open(files)
	if err != nil {
		return Slice{}, false, err
	}
	defer func() {
		if out.file == nil {
			h.release()
		}
	}()
	sc := newHeaderScan(h, size)
	defer sc.free()
	pos, err := s.seek(sc, files, places, req.from)
	if err != nil || pos >= size {
		return Slice{}, false, err
	}
	end, next := size, upTo
	if !whole {
		if end, next, err = s.seekEnd(sc, files, places, upTo, pos); err != nil || end <= pos {
			return Slice{}, false, err
		}
	}
	if req.records {
		if records := sc.skipEmpty(pos, end); records < end {
			pos = records
		}
	}
	if end-pos > int64(req.maxBytes) {
		if end, next, err = s.seekLimit(sc, files, pos, end, req); err != nil {
			return Slice{}, false, err
		}
		if end == pos {
			return Slice{}, true, nil // not even the first batch may go
		}
	}
	undamaged, err := Slice{file: h, position: pos, bytes: int(end - pos), next: next}.checked(req.from)
	if err != nil {
		return Slice{}, false, err
	}
	return undamaged, true, nil
}
