package log

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/moldau/moldau/internal/base/invariant"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/compact"
	"github.com/moldau/moldau/internal/storage/segment"
)

// errCleaningStopped means that a cleaning was cancelled, for example by a truncation or shutdown.
var errCleaningStopped = errors.New("the cleaning was stopped")

// errSegmentOverflow means that the retained records do not fit in one segment. They can grow,
// because partly retained batches are recompressed and a delete horizon makes records longer.
var errSegmentOverflow = errors.New("they exceed the maximum size of a segment")

// cleaningLimits limits the resources of one cleaning.
type cleaningLimits struct {
	mapBytes  int64   // size of the offset map
	mapLoad   float64 // its load factor
	ioBytes   int     // size of the read and write buffers; a larger batch is handled whole
	freeBytes func() int64
	throttle  func(ctx context.Context, bytes int64) error
}

// cleaningStats describes what one cleaning did.
type cleaningStats struct {
	from, to        ids.Offset // the dirty range that it processed
	segments        int        // read
	segmentsWritten int
	mapBytes        int64 // read by the first pass, which fills the offset map
	bytesRead       int64 // read by the second pass, which rewrites the segments
	bytesWritten    int64
	records, kept   int64
	keyless         int64
	keys            int
	took            time.Duration
}

// cleaner is one cleaning of one log. It belongs to a single goroutine, which holds Log.cleaning.
//
// A cleaning makes two passes. The first reads the dirty range and records the latest offset of
// each key, until the offset map is full. The second rewrites all sealed segments from the start of
// the log up to that point, without the records that the map makes obsolete. It merges small
// segments into groups, and swaps each new segment in as soon as it is written. The log is thus
// valid after every group, and the extra disk space is one cleaned segment plus the old files that await
// removal.
//
// Appends and reads continue throughout, because a cleaning reads only sealed segments and takes
// Log.mu only briefly. Java: Cleaner.
type cleaner struct {
	log        *Log
	ctx        context.Context // cancelled when the cleaning must stop
	limits     *cleaningLimits
	cfg        *Config
	nowMs      int64
	limit      ids.Offset // the log's cleanableEnd at the start; batches from there on stay as they are
	reader     segment.BatchReader
	retainer   compact.Retainer
	emitted    ids.Offset // the offset after the last batch that was written
	abortedEnd ids.Offset // the retainer knows the aborted transactions that start below this
	out        []byte     // the write buffer
	stats      cleaningStats
}

// clean carries out a plan. After an error, the segments that were already replaced stay replaced.
func (l *Log) clean(ctx context.Context, p compact.Plan, limits *cleaningLimits) (cleaningStats, error) {
	began := time.Now()
	c := &cleaner{log: l, ctx: ctx, limits: limits, cfg: l.config.Load(), nowMs: began.UnixMilli()}
	c.reader.ChunkBytes = int64(limits.ioBytes)
	c.limit = l.cleanableEnd()
	c.stats.from = p.Dirty
	c.stats.to = p.Dirty
	err := c.run(p)
	l.recordCleaning(err)
	c.stats.keyless = c.retainer.Keyless
	c.stats.took = time.Since(began)
	return c.stats, err
}

func (c *cleaner) run(p compact.Plan) error {
	l := c.log
	if c.limit <= p.Dirty {
		return errCleaningStopped
	}
	l.mu.Lock()
	err := l.flushAbortedLocked()
	l.mu.Unlock()
	if err != nil {
		return err
	}
	// The renames of an earlier cleaning must be durable before this one creates a file. If a power
	// failure kept a new .cleaned file and restored an old .swap name, recovery would discard that
	// segment as unfinished.
	if err := l.env.fs.SyncDir(l.dir); err != nil {
		return fmt.Errorf("syncing directory %s: %w", l.dir, err)
	}
	if err := c.checkDiskSpace(); err != nil {
		return err
	}
	if err := c.fillMap(p); err != nil {
		return err
	}
	if c.retainer.MapEnd <= l.LocalStartOffset() {
		return errDeletedDuringCleaning // there is nothing left to clean
	}
	if err := invariant.Check(c.retainer.MapEnd > p.Dirty && c.retainer.MapEnd <= p.End,
		"a cleaning of %s covered offsets %d to %d, but must advance and end by %d",
		l.tp, p.Dirty, c.retainer.MapEnd, p.End); err != nil {
		return err
	}
	segs := *l.segments.Load()
	behind := segs.floor(c.retainer.MapEnd-1) + 1
	end := segs[behind].Base() // below p.End if the map filled up
	segs = segs[:behind]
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

// groupsToClean returns the number of segments in each group that is merged into one segment.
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

// fillMap reads the keys of the dirty range into the offset map, until the map is full.
func (c *cleaner) fillMap(p compact.Plan) error {
	l := c.log
	c.retainer = compact.Retainer{
		NowMs:           c.nowMs,
		DeleteHorizonMs: compact.AddMs(c.nowMs, c.cfg.DeleteRetentionMs),
		Offsets:         compact.NewOffsetMap(c.limits.mapBytes, int64(p.End-p.Dirty), c.limits.mapLoad),
		MapEnd:          p.Dirty,
	}
	var txns compact.Txns
	segs := *l.segments.Load()
	aborted, err := l.collectAborted(segs, p.Dirty, p.End)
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
		c.retainer.MapEnd = max(c.retainer.MapEnd, min(segs[i+1].Base(), c.limit))
	}
	c.stats.keys = c.retainer.Offsets.Len()
	return nil
}

// mapSegment adds a segment's keys to the offset map, except for those of aborted transactions.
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
		if b.BaseOffset() >= c.limit {
			c.retainer.MapEnd = c.limit
			return true, nil
		}
		pos += int64(len(b))
		c.stats.mapBytes += int64(len(b))
		if full, err := c.retainer.MapBatch(b, from, txns); err != nil || full {
			return full, err
		}
	}
	return false, nil
}

// next reads and verifies the batch at pos, which is valid until the next call. It also applies the
// throttle and checks for cancellation.
func (c *cleaner) next(h *segment.Handle, pos, size int64) (record.Batch, error) {
	if c.ctx.Err() != nil || c.log.Err() != nil || c.log.cleanableEnd() < c.limit {
		return nil, errCleaningStopped
	}
	c.reader.SetFile(h, size)
	before := c.reader.BytesRead()
	b, err := c.reader.At(pos)
	if errors.Is(err, syscall.EIO) {
		err = fmt.Errorf("%w: %w", segment.ErrCorrupt, err) // a bad sector does not mean that the disk has failed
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

// cleanGroup replaces a group of segments with one cleaned segment. rest holds the segments that
// this cleaning processes afterwards, and end is where the last of them ends.
func (c *cleaner) cleanGroup(group, rest segmentList, end ids.Offset) error {
	l := c.log
	if len(rest) > 0 {
		end = rest[0].Base()
	}
	cleaned := l.newSegment(group[0].Base())
	cleaned.SetStage(segment.StageCleaned)
	if err := l.removeStage(cleaned.Base(), segment.StageCleaned); err != nil {
		return err
	}
	c.retainer.Producers = l.lastWrites()
	c.retainer.PurgeLimit = l.purgeLimit()
	c.retainer.PurgedEnd = 0
	written := l.EndOffset()
	err := c.write(cleaned, group, end)
	cleaned.CloseFiles()
	if err == nil && len(c.retainer.Producers) > 0 && written > l.DurableEnd() {
		// A producer's older batches were removed in favor of its last one, so that one must be
		// durable.
		err = c.sync()
	}
	if err == nil {
		err = l.swapIn(cleaned, group, end, &c.retainer)
	}
	if err != nil && cleaned.Stage() == segment.StageCleaned {
		// If this fails, the next cleaning or the next start removes the files.
		_ = l.removeStage(cleaned.Base(), segment.StageCleaned)
	}
	if err != nil {
		return err
	}
	c.stats.segments += len(group)
	c.stats.segmentsWritten++
	return nil
}

// sync waits for a sync of the log. It must be cancellable, because whoever stops the cleaning may
// hold a lock that the sync needs.
func (c *cleaner) sync() error {
	err := c.log.syncUntil(c.ctx)
	if c.ctx.Err() != nil {
		return errCleaningStopped
	}
	return err
}

// removeStage removes the files that an unfinished cleaned segment has in the given stage.
func (l *Log) removeStage(base ids.Offset, stage segment.Stage) error {
	s := l.newSegment(base)
	for _, suffix := range segment.Suffixes {
		if err := l.removeIfExists(s.PathAt(stage, suffix)); err != nil {
			return err
		}
	}
	return nil
}

// lastWrites returns the last write of each active producer.
func (l *Log) lastWrites() map[ids.ProducerID]compact.LastWrite {
	l.mu.Lock()
	defer l.mu.Unlock()
	writes := make(map[ids.ProducerID]compact.LastWrite, l.mu.producers.Len())
	for p := range l.mu.producers.All() {
		writes[p.ID] = compact.LastWrite{Offset: p.LastOffset, Epoch: p.Epoch}
	}
	return writes
}
