package log

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/compact"
	"github.com/moldau/moldau/internal/storage/segment"
)

// beginCleaning acquires the log for a cleaning. It fails if the log is offline, or is being
// cleaned, truncated or deleted. The returned context is cancelled when someone else needs the log,
// and the caller must call end when it is done.
func (l *Log) beginCleaning(ctx context.Context) (cleaning context.Context, end func(), ok bool) {
	if !l.cleaning.TryLock() {
		return nil, nil, false
	}
	cleaning, cancel := context.WithCancel(ctx)
	l.mu.Lock()
	l.mu.stopCleaning = cancel
	paused := l.mu.cleanPauses > 0
	l.mu.Unlock()
	end = func() {
		l.mu.Lock()
		l.mu.stopCleaning = nil
		l.mu.Unlock()
		cancel()
		l.cleaning.Unlock()
	}
	if paused || l.Err() != nil {
		end()
		return nil, nil, false
	}
	return cleaning, end, true
}

// pauseCleaning cancels a running cleaning, waits for it, and holds Log.cleaning until resume is
// called.
func (l *Log) pauseCleaning() (resume func()) {
	l.mu.Lock()
	l.mu.cleanPauses++
	l.stopCleaningLocked()
	l.mu.Unlock()
	l.cleaning.Lock()
	return func() {
		l.endPause()
		l.cleaning.Unlock()
	}
}

// stopCleaningLocked cancels a running cleaning without waiting for it.
func (l *Log) stopCleaningLocked() {
	if l.mu.stopCleaning != nil {
		l.mu.stopCleaning()
	}
}

// holdCleaning is pauseCleaning, except that it does not block a truncation or deletion in the
// meantime.
func (l *Log) holdCleaning() (resume func()) {
	l.pauseCleaning()
	l.cleaning.Unlock()
	return l.endPause
}

func (l *Log) endPause() {
	l.mu.Lock()
	l.mu.cleanPauses--
	l.mu.Unlock()
}

// cleanableEnd returns the offset from which a cleaning must leave the log as it is. Records are
// uploaded before they are compacted, and a linked log is not compacted ahead of its source.
func (l *Log) cleanableEnd() ids.Offset {
	end := ids.Offset(math.MaxInt64)
	if cfg := l.config.Load(); cfg.Linked {
		end = cfg.LinkCompacted
	}
	if !l.isTiered() {
		return end
	}
	if r := l.Remote(); r.hasData() {
		return min(end, r.End)
	}
	return 0
}

// limitToCleanable keeps a plan to the segments that have records below cleanableEnd, and reports
// whether any of those records are dirty. The last such segment is cleaned only up to that offset,
// so that superseded values need not wait for later uploads.
func (l *Log) limitToCleanable(st *compact.LogState) (bool, error) {
	end := l.cleanableEnd()
	if end <= max(st.Cleaned, st.Start) {
		return false, nil
	}
	st.LastStable = min(st.LastStable, l.SegmentEnd(end-1))
	return l.ContinuesRemote() // a cleaning could remove the batch that shows the divergence
}

// planCleaning computes what a cleaning would do now. empty is set if the log has no sealed
// segment, or is tiered or linked and has none that may be cleaned.
func (l *Log) planCleaning(now time.Time) (p compact.Plan, empty bool, err error) {
	segs := *l.segments.Load()
	cfg := l.config.Load()
	if len(segs) < 2 {
		return p, true, nil
	}
	st := compact.LogState{
		Segments:   make([]compact.SegmentState, len(segs)),
		Start:      l.LocalStartOffset(),
		End:        l.EndOffset(),
		Cleaned:    l.CleanedOffset(),
		LastStable: l.LastStableOffset(),
		Durable:    l.DurableEnd(),
		NowMs:      now.UnixMilli(),
	}
	if l.isTiered() || cfg.Linked {
		if cleanable, err := l.limitToCleanable(&st); err != nil || !cleanable {
			return p, true, err
		}
	}
	dirty := max(0, segs.floor(max(st.Cleaned, st.Start)))
	for i, s := range segs {
		state := &st.Segments[i]
		state.Base = s.Base()
		state.SizeBytes = s.Size()
		if i < dirty || i == len(segs)-1 {
			continue
		}
		if cfg.MinCompactionLagMs > 0 {
			newest, err := l.maxTimestampOf(s)
			if err != nil {
				return p, false, err
			}
			state.NewestMs = newest.Timestamp
		}
		if cfg.MaxCompactionLagMs < math.MaxInt64 {
			state.FirstMs, err = l.dirtySinceMs(s, st.NowMs)
			if err != nil {
				return p, false, err
			}
		}
	}
	return compact.NewPlan(&st, cfg.compaction()), false, nil
}

// dirtySinceMs returns the time from which max.compaction.lag.ms counts for a segment. That is the
// timestamp of its first batch or, if that is missing or in the future, the segment's creation
// time.
func (l *Log) dirtySinceMs(s *logSegment, nowMs int64) (int64, error) {
	if s.Size() == 0 {
		return nowMs, nil
	}
	if ms, err := l.firstBatchMs(s); err != nil || ms > 0 && ms <= nowMs {
		return ms, err
	}
	l.mu.Lock()
	createdMs := s.createdMs
	l.mu.Unlock()
	if createdMs > 0 {
		return createdMs, nil
	}
	info, err := l.env.fs.Stat(s.Path(segment.LogSuffix))
	if errors.Is(err, fs.ErrNotExist) { // retention or a cleaning is renaming it
		return nowMs, nil
	}
	if err != nil {
		return 0, fmt.Errorf("reading the age of a segment: %w", err)
	}
	return info.ModTime().UnixMilli(), nil
}

// firstBatchMs returns the largest timestamp of a segment's first batch, and reads it if necessary.
func (l *Log) firstBatchMs(s *logSegment) (int64, error) {
	l.mu.Lock()
	ms := s.FirstTimestamp()
	l.mu.Unlock()
	size := s.Size()
	if ms != record.NoTimestamp || size == 0 {
		return ms, nil
	}
	h, err := s.Open()
	if err != nil {
		return 0, err
	}
	defer h.Release()
	sc := segment.NewScanner(h, size)
	defer sc.Close()
	head, err := sc.Header(0)
	if err != nil {
		return 0, err
	}
	l.mu.Lock()
	s.SetFirstTimestamp(head.MaxTimestamp)
	l.mu.Unlock()
	return head.MaxTimestamp, nil
}
