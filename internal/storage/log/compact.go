package log

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"syscall"
	"time"

	"github.com/moldau/moldau/internal/base/invariant"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/compact"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/segment"
)

// errCleaningStopped says that somebody wanted the log more than the cleaner did.
var errCleaningStopped = errors.New("the cleaning was stopped")

// errOutgrown says that a segment could not hold what stays. Batches of which a part goes are compressed anew, and a delete horizon makes records longer.
var errOutgrown = errors.New("it would be larger than a segment can be")

// cleaningLimits bounds what one cleaning takes.
type cleaningLimits struct {
	mapBytes  int64   // of the offset map
	mapLoad   float64 // of its slots
	ioBytes   int     // read, and written, at once; a larger batch needs its size
	freeBytes func() int64
	throttle  func(ctx context.Context, bytes int64) error
}

// cleaningStats is what one cleaning did.
type cleaningStats struct {
	from, to            ids.Offset // the dirty range it has been over
	segments, made      int
	bytesRead, mapBytes int64 // of the second reading, and of the first, which fills the map
	bytesWritten        int64
	records, kept       int64
	keyless             int64
	keys                int
	took                time.Duration
}

// beginCleaning lets the caller clean the log, unless somebody else does, or has it truncated or
// deleted. What it returns ends that; ctx ends when somebody wants the log.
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

// pauseCleaning stops a cleaning that is under way and lets none begin until the function that it returns is called.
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

// stopCleaningLocked has a cleaning that is under way given up, and does not wait for that.
func (l *Log) stopCleaningLocked() {
	if l.mu.stopCleaning != nil {
		l.mu.stopCleaning()
	}
}

// holdCleaning is pauseCleaning without being in the way of a truncation or the deletion meanwhile.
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

// planCleaning looks at the log; empty tells that there is nothing that could be cleaned, ever so far.
func (l *Log) planCleaning(now time.Time) (p compact.Plan, empty bool, err error) {
	segs := *l.segments.Load()
	cfg := l.config.Load()
	if len(segs) < 2 {
		return p, true, nil
	}
	st := compact.LogState{
		Segments:   make([]compact.SegmentState, len(segs)),
		Start:      l.StartOffset(),
		End:        l.EndOffset(),
		Cleaned:    l.CleanedOffset(),
		LastStable: l.LastStableOffset(),
		Durable:    l.DurableEnd(),
		NowMs:      now.UnixMilli(),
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
			newest, err := l.segmentTimes(s)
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

// dirtySinceMs returns the time from which max.compaction.lag.ms counts for a segment: the
// timestamp of its first batch, or the age of the segment if that is missing or in the future.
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
	} else if err != nil {
		return 0, fmt.Errorf("reading the age of a segment: %w", err)
	}
	return info.ModTime().UnixMilli(), nil
}

// firstBatchMs returns the timestamp by which segment.ms counts, of any segment.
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

// cleaner is one cleaning of one log. It belongs to one goroutine, which holds Log.cleaning.
type cleaner struct {
	log      *Log
	ctx      context.Context // ends when the cleaning is to be given up
	limits   *cleaningLimits
	cfg      *Config
	nowMs    int64
	reader   segment.BatchReader
	retainer compact.Retainer
	filter   record.Filter
	batch    record.Batch // that the filter has in hand
	emitted  ids.Offset   // exclusive end of what has been written
	asked    ids.Offset   // aborted transactions that begin below are known to the sieve
	out      []byte       // to be written
	stats    cleaningStats
}

// clean carries out a plan. Segments that have been replaced before an error stay so: what is
// left of the log is whole at any time.
func (l *Log) clean(ctx context.Context, p compact.Plan, limits *cleaningLimits) (cleaningStats, error) {
	began := time.Now()
	c := &cleaner{log: l, ctx: ctx, limits: limits, cfg: l.config.Load(), nowMs: began.UnixMilli()}
	c.reader.ChunkBytes = int64(limits.ioBytes)
	c.stats.from = p.Dirty
	c.stats.to = p.Dirty
	err := c.run(p)
	c.stats.keyless, c.stats.took = c.retainer.Keyless, time.Since(began)
	return c.stats, err
}

func (c *cleaner) run(p compact.Plan) error {
	l := c.log
	l.mu.Lock()
	err := l.flushAbortedLocked()
	l.mu.Unlock()
	if err != nil {
		return err
	}
	// What an earlier cleaning has left has its own names for good before this one makes a file. A power cut that
	// kept a .cleaned of now and gave a segment its .swap back would look like one that was being renamed.
	if err := l.env.fs.SyncDir(l.dir); err != nil {
		return fmt.Errorf("syncing directory %s: %w", l.dir, err)
	}
	if err := c.checkRoom(p); err != nil {
		return err
	}
	if err := c.fillMap(p); err != nil {
		return err
	}
	if c.retainer.MapEnd <= l.StartOffset() {
		return errOvertaken // there is nothing left to clean
	}
	if err := invariant.Check(c.retainer.MapEnd > p.Dirty && c.retainer.MapEnd <= p.End, "a cleaning of %s came from offset %d to %d, and may not go beyond %d",
		l.tp, p.Dirty, c.retainer.MapEnd, p.End); err != nil {
		return err
	}
	segs := *l.segments.Load()
	behind := segs.floor(c.retainer.MapEnd-1) + 1
	end := segs[behind].Base() // below p.end where the map was full
	segs = segs[:behind]
	c.filter = record.Filter{DeleteHorizonMs: addMs(c.nowMs, c.cfg.DeleteRetentionMs)}
	c.filter.Keep = func(r *record.Record) bool { return c.retainer.KeepRecord(c.batch, r) }
	counts, err := l.groupsToClean(segs, end, c.cfg)
	if err != nil {
		return err
	}
	for _, n := range counts {
		if err := c.cleanGroup(segs[:n], segs[n:], end); err != nil {
			return err
		}
		segs = segs[n:]
	}
	c.stats.to = c.retainer.MapEnd
	l.cleaned.Store(int64(c.retainer.MapEnd))
	return nil
}

// addMs is a sum that does not wrap.
func addMs(a, b int64) int64 {
	if a > math.MaxInt64-b {
		return math.MaxInt64
	}
	return a + b
}

// groupsToClean returns how many of the segments become one, one number for each that is made.
func (l *Log) groupsToClean(segs segmentList, end ids.Offset, cfg *Config) ([]int, error) {
	sizes := make([]compact.SegmentSize, len(segs))
	for i, s := range segs {
		offsetIndexBytes, timeIndexBytes, err := s.IndexSizes()
		if err != nil {
			return nil, err
		}
		sizes[i] = compact.SegmentSize{
			Base:             s.Base(),
			LogBytes:         s.Size(),
			OffsetIndexBytes: offsetIndexBytes,
			TimeIndexBytes:   timeIndexBytes,
		}
	}
	return compact.GroupSegments(sizes, end, cfg.compaction()), nil
}

// checkRoom is makeRoom for the first group, before all keys are read for nothing. The segments up to the first dirty one are cleaned in any case.
func (c *cleaner) checkRoom(p compact.Plan) error {
	segs := *c.log.segments.Load()
	segs = segs[:max(0, segs.floor(p.Dirty))+1]
	counts, err := c.log.groupsToClean(segs, p.End, c.cfg)
	if err != nil {
		return err
	}
	return c.makeRoom(segs[:counts[0]].sizeBytes())
}

// makeRoom finds out whether so much may be written. Where it may not, what earlier groups were made of goes at once: else a log that is larger than
// what is free would never be cleaned to its end, and be begun again and again.
func (c *cleaner) makeRoom(bytes int64) error {
	if c.limits.freeBytes() >= bytes {
		return nil
	}
	if err := c.log.removeDroppedFor(0, time.Now()); err != nil {
		return err
	}
	if free := c.limits.freeBytes(); free < bytes {
		return fmt.Errorf("%w: cleaning %d bytes may need as much disk space, and %d are free", errDiskFull, bytes, free)
	}
	return nil
}

// fillMap reads the keys of the dirty range, as many as the map takes.
func (c *cleaner) fillMap(p compact.Plan) error {
	l := c.log
	c.retainer = compact.Retainer{
		NowMs:   c.nowMs,
		Offsets: compact.NewOffsetMap(c.limits.mapBytes, int64(p.End-p.Dirty), c.limits.mapLoad),
		MapEnd:  p.Dirty,
	}
	var txns compact.Txns
	segs := *l.segments.Load()
	aborted, err := l.abortedIn(segs, p.Dirty, p.End)
	if err != nil {
		return err
	}
	txns.Expect(aborted)
	for i := max(0, segs.floor(p.Dirty)); i < len(segs)-1 && segs[i].Base() < p.End; i++ {
		full, err := c.mapSegment(segs[i], p.Dirty, &txns)
		if err != nil || full {
			c.stats.keys = c.retainer.Offsets.Len()
			return err
		}
		c.retainer.MapEnd = max(c.retainer.MapEnd, segs[i+1].Base())
	}
	c.stats.keys = c.retainer.Offsets.Len()
	return nil
}

// mapSegment adds the keys of a segment to the map, but for those of aborted transactions.
func (c *cleaner) mapSegment(s *logSegment, from ids.Offset, txns *compact.Txns) (full bool, err error) {
	h, err := s.Open()
	if err != nil {
		return false, err
	}
	defer h.Release()
	size := s.Size()
	sc := segment.NewScanner(h, size)
	defer sc.Close()
	pos, err := s.PositionOf(sc, from)
	if err != nil {
		return false, err
	}
	for pos < size {
		b, err := c.next(h, pos, size)
		if err != nil {
			return false, err
		}
		pos += int64(len(b))
		c.stats.mapBytes += int64(len(b))
		if full, err := c.mapBatch(b, from, txns); err != nil || full {
			return full, err
		}
		c.retainer.MapEnd = max(c.retainer.MapEnd, b.NextOffset())
	}
	return false, nil
}

func (c *cleaner) mapBatch(b record.Batch, from ids.Offset, txns *compact.Txns) (full bool, err error) {
	if b.Attributes().Control() {
		_, err := txns.ObserveMarker(b)
		return false, err
	}
	if txns.ObserveData(b) {
		return false, nil
	}
	for r, err := range b.Records() {
		if err != nil {
			return false, err
		}
		if r.Key == nil || r.Offset < from {
			continue
		}
		if !c.retainer.Offsets.Put(r.Key, r.Offset) {
			c.retainer.MapEnd = max(c.retainer.MapEnd, r.Offset)
			return true, nil
		}
	}
	return false, nil
}

// next reads the batch at pos, whole and undamaged. It is valid until the next call.
func (c *cleaner) next(h *segment.Handle, pos, size int64) (record.Batch, error) {
	if c.ctx.Err() != nil || c.log.Err() != nil {
		return nil, errCleaningStopped
	}
	c.reader.SetFile(h, size)
	before := c.reader.BytesRead()
	b, err := c.reader.At(pos)
	if errors.Is(err, syscall.EIO) {
		err = fmt.Errorf("%w: %w", segment.ErrCorrupt, err) // a bad sector, and no failed disk
	}
	if err != nil {
		return nil, err
	}
	if err := c.limits.throttle(c.ctx, c.reader.BytesRead()-before); err != nil {
		return nil, errCleaningStopped
	}
	if !b.CheckCRC() || b.LastOffsetDelta() < 0 {
		return nil, fmt.Errorf("%w: the batch at offset %d fails its checksum", segment.ErrCorrupt, b.BaseOffset())
	}
	return b, nil
}

// expectAborted has the sieve told of the aborted transactions that reach into [from, to), which follows what it was told of before.
func (c *cleaner) expectAborted(from, to ids.Offset) error {
	aborted, err := c.log.abortedIn(*c.log.segments.Load(), from, to)
	c.retainer.Txns.Expect(slices.DeleteFunc(aborted, func(t segment.AbortedTxn) bool { return t.FirstOffset < c.asked }))
	c.asked = to
	return err
}

// cleanGroup puts one segment in the place of some. rest is the segments after them that are cleaned, which end at end.
func (c *cleaner) cleanGroup(group, rest segmentList, end ids.Offset) error {
	l := c.log
	if len(rest) > 0 {
		end = rest[0].Base()
	}
	if err := c.makeRoom(group.sizeBytes()); err != nil {
		return err
	}
	made := l.newSegment(group[0].Base())
	made.SetStage(segment.StageCleaned)
	if err := l.removeStage(made.Base(), segment.StageCleaned); err != nil {
		return err
	}
	c.retainer.Producers = l.lastWrites()
	c.retainer.PurgeLimit, c.retainer.PurgedEnd = l.purgeLimit(), 0
	written := l.EndOffset()
	err := c.write(made, group, end)
	made.CloseFiles()
	if err == nil && len(c.retainer.Producers) > 0 && written > l.DurableEnd() {
		err = c.sync() // a power cut must not take a producer's last batch when the one before has gone for it
	}
	if err == nil {
		err = l.swapIn(made, group, end, c.retainer.PurgedEnd)
	}
	if err != nil && made.Stage() == segment.StageCleaned {
		// They stay no longer than until the next cleaning, or the next start.
		_ = l.removeStage(made.Base(), segment.StageCleaned)
	}
	if err != nil {
		return err
	}
	c.stats.segments += len(group)
	c.stats.made++
	return nil
}

// sync waits for a sync of the log. Whoever stops the cleaning may hold a lock that the syncer needs first.
func (c *cleaner) sync() error {
	err := c.log.syncUntil(c.ctx)
	if c.ctx.Err() != nil {
		return errCleaningStopped
	}
	return err
}

// removeStage removes the files of a segment that a cleaning was to make.
func (l *Log) removeStage(base ids.Offset, stage segment.Stage) error {
	s := l.newSegment(base)
	for _, suffix := range segment.Suffixes {
		if err := l.removeIfThere(s.PathAt(stage, suffix)); err != nil {
			return err
		}
	}
	return nil
}

// lastWrites returns where each producer that is remembered wrote last.
func (l *Log) lastWrites() map[ids.ProducerID]compact.LastWrite {
	l.mu.Lock()
	defer l.mu.Unlock()
	writes := make(map[ids.ProducerID]compact.LastWrite, l.mu.producers.Len())
	for p := range l.mu.producers.All() {
		writes[p.ID] = compact.LastWrite{Offset: p.LastOffset, Epoch: p.Epoch}
	}
	return writes
}

// write makes the files of a segment, durable but for their names, of what stays of a group.
func (c *cleaner) write(made *logSegment, group segmentList, end ids.Offset) error {
	l := c.log
	made.resetActive(c.cfg, c.nowMs)
	h, err := made.Create(0)
	if err != nil {
		return fmt.Errorf("making a cleaned segment: %w", err)
	}

	defer h.Release()
	for i, s := range group {
		next := end
		if i+1 < len(group) {
			next = group[i+1].Base()
		}
		if err := c.expectAborted(s.Base(), next); err != nil {
			return err
		}
		if err := c.sift(made, h, s, i == len(group)-1); err != nil {
			return err
		}
	}
	if err := c.flush(made, h); err != nil {
		return err
	}
	if err := made.SealIndexes(); err != nil {
		return err
	}
	if kept := c.retainer.Txns.TakeKept(); len(kept) > 0 {
		if err := made.WriteAborted(kept); err != nil {
			return err
		}
	}
	if err := h.Sync(); err != nil {
		return err
	}
	for _, suffix := range []string{segment.IndexSuffix, segment.TimeIndexSuffix} {
		if err := fileio.SyncFile(l.env.fs, made.Path(suffix)); err != nil {
			return err
		}
	}
	made.indexSynced = true
	return nil
}

// sift writes what stays of one segment. last says that it is the last of its group.
func (c *cleaner) sift(made *logSegment, to *segment.Handle, s *logSegment, last bool) error {
	h, err := s.Open()
	if err != nil {
		return err
	}
	defer h.Release()
	size := s.Size()
	for pos := int64(0); pos < size; {
		b, err := c.next(h, pos, size)
		if err != nil {
			return err
		}
		pos += int64(len(b))
		c.stats.bytesRead += int64(len(b))
		v, err := c.retainer.Decide(b, last && pos == size)
		if err != nil {
			return err
		}
		left, err := c.left(b, v)
		if err == nil && left != nil {
			err = c.emit(made, to, left)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// left returns what stays of a batch, nil for nothing.
func (c *cleaner) left(b record.Batch, v compact.Decision) (record.Batch, error) {
	c.stats.records += int64(b.Count())
	if !v.DropRecords {
		c.batch = b
		f, err := c.filter.Apply(b, v.SetDeleteHorizon)
		if err != nil || f.Batch != nil {
			c.stats.kept += int64(f.Kept)
			return f.Batch, err
		}
	}
	if v.KeepBatch {
		return b.Emptied(), nil
	}
	return nil, nil
}

// emit adds a batch to the segment that is being made.
func (c *cleaner) emit(made *logSegment, to *segment.Handle, b record.Batch) error {
	pos := made.Size() + int64(len(c.out))
	if err := invariant.Check(made.Fits(b.LastOffset()) && b.BaseOffset() >= c.emitted, "cleaning %s writes offsets %d to %d after %d into segment %d",
		c.log.tp, b.BaseOffset(), b.LastOffset(), c.emitted-1, made.Base()); err != nil {
		return err
	}
	if pos+int64(len(b)) > math.MaxInt32 {
		return fmt.Errorf("writing the retained records of segment %d: %w", made.Base(), errOutgrown)
	}
	if err := made.ReserveIndexEntries(1); err != nil {
		return err
	}
	made.IndexBatch(b, pos, c.cfg.IndexIntervalBytes)
	c.emitted = b.NextOffset()
	c.out = append(c.out, b...)
	if len(c.out) < c.limits.ioBytes {
		return nil
	}
	return c.flush(made, to)
}

func (c *cleaner) flush(made *logSegment, to *segment.Handle) error {
	n := int64(len(c.out))
	if err := c.limits.throttle(c.ctx, n); err != nil {
		return errCleaningStopped
	}
	if _, err := to.WriteAt(c.out, made.Size()); err != nil {
		return fmt.Errorf("writing a cleaned segment: %w", err)
	}
	made.SetSize(made.Size() + n)
	c.stats.bytesWritten += n
	if c.out = c.out[:0]; cap(c.out) > 2*c.limits.ioBytes {
		c.out = nil
	}
	return nil
}
