package log

import (
	"math/rand/v2"
	"sort"
	"sync/atomic"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
)

// logSegment is a segment together with the state that only its log needs: when it rolls, what is
// left to sync, and whether it belongs in the manifest.
type logSegment struct {
	*segment.Segment

	unlisted     bool        // it is kept out of the manifest; guarded by Log.checkpointing
	futureLogged atomic.Bool // retention has warned about a timestamp in the future

	// The remaining fields are guarded by Log.mu.

	createdMs    int64 // wall clock, for segment.ms if batches have no timestamps
	jitterMs     int64 // this segment's share of segment.jitter.ms
	snapshotAt   int64 // size at the last producer snapshot within the segment
	indexMissing bool  // an index file was missing when the log was opened

	dirty       bool  // the log file's content or size is not synced
	syncedBytes int64 // size when the last sync of the log file began
	indexDirty  bool  // it was sealed, and no sync has picked up its indexes yet
	indexSynced bool  // it was sealed, and its indexes have been synced
	txnDirty    bool  // its transaction index is not synced
}

// newSegment returns a segment in the log's directory. It does no I/O.
func (l *Log) newSegment(base ids.Offset) *logSegment {
	return &logSegment{Segment: segment.New(l.env.files, l.dir, base)}
}

// resetActive gives the segment the in-memory state of a new active segment.
func (s *logSegment) resetActive(cfg *Config, nowMs int64) {
	s.ResetIndexes()
	s.setCreated(cfg, nowMs)
}

// setCreated starts the segment's clock for segment.ms.
func (s *logSegment) setCreated(cfg *Config, nowMs int64) {
	s.createdMs = nowMs
	s.jitterMs = 0
	if jitter := min(cfg.SegmentJitterMs, cfg.rollMs()); jitter > 0 {
		s.jitterMs = rand.Int64N(jitter)
	}
}

// saveState is Segment.SaveIndexState, and also covers the clock for segment.ms.
func (s *logSegment) saveState() (restore func(), err error) {
	restoreIndexes, err := s.SaveIndexState()
	if err != nil {
		return nil, err
	}
	createdMs := s.createdMs
	jitterMs := s.jitterMs
	return func() {
		restoreIndexes()
		s.createdMs = createdMs
		s.jitterMs = jitterMs
	}, nil
}

// addAborted appends an entry to the transaction index, for the next sync to make durable. The
// caller holds Log.mu.
func (s *logSegment) addAborted(t segment.AbortedTxn) error {
	if err := s.AppendAborted(t); err != nil {
		return err
	}
	s.txnDirty = true
	return nil
}

// segmentList is a log's segments, ordered by base offset. A published list is never modified.
type segmentList []*logSegment

// floor returns the index of the last segment whose base offset is at most o, or -1.
func (l segmentList) floor(o ids.Offset) int {
	return sort.Search(len(l), func(i int) bool { return l[i].Base() > o }) - 1
}

func (l segmentList) sizeBytes() int64 {
	var n int64
	for _, s := range l {
		n += s.Size()
	}
	return n
}
