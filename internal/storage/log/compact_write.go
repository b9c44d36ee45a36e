package log

import (
	"fmt"
	"math"
	"slices"

	"github.com/moldau/moldau/internal/base/invariant"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/segment"
)

// write writes the retained batches of a group to a new segment, and syncs its files. It does not
// sync the directory.
func (c *cleaner) write(cleaned *logSegment, group segmentList, end ids.Offset) error {
	l := c.log
	cleaned.resetActive(c.cfg, c.nowMs)
	h, err := cleaned.Create(0)
	if err != nil {
		return fmt.Errorf("creating a cleaned segment: %w", err)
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
		if err := c.cleanSegment(cleaned, h, s, i == len(group)-1); err != nil {
			return err
		}
	}
	if err := c.flush(cleaned, h); err != nil {
		return err
	}
	if err := cleaned.SealIndexes(); err != nil {
		return err
	}
	if kept := c.retainer.Txns.TakeKept(); len(kept) > 0 {
		if err := cleaned.WriteAborted(kept); err != nil {
			return err
		}
	}
	if err := h.Sync(); err != nil {
		return err
	}
	for _, suffix := range []string{segment.IndexSuffix, segment.TimeIndexSuffix} {
		if err := fileio.SyncFile(l.env.fs, cleaned.Path(suffix)); err != nil {
			return err
		}
	}
	cleaned.indexSynced = true
	return nil
}

// cleanSegment writes the retained batches of one segment. last is set for the last segment of a
// group.
func (c *cleaner) cleanSegment(cleaned *logSegment, to *segment.Handle, s *logSegment, last bool) error {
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
		c.stats.records += int64(b.Count())
		retained, err := c.retainer.Retain(b, last && pos == size)
		if b.BaseOffset() >= c.limit {
			retained.Batch = b // it awaits its upload; the retainer only tracks its transaction
		}
		if err == nil && retained.Batch != nil {
			c.stats.kept += int64(retained.Batch.Count())
			err = c.emit(cleaned, to, retained.Batch)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// emit appends a batch to the cleaned segment, through the write buffer.
func (c *cleaner) emit(cleaned *logSegment, to *segment.Handle, b record.Batch) error {
	pos := cleaned.Size() + int64(len(c.out))
	if err := invariant.Check(cleaned.Fits(b.LastOffset()) && b.BaseOffset() >= c.emitted,
		"cleaning %s writes offsets %d to %d after %d into segment %d",
		c.log.tp, b.BaseOffset(), b.LastOffset(), c.emitted-1, cleaned.Base()); err != nil {
		return err
	}
	if pos+int64(len(b)) > math.MaxInt32 {
		return fmt.Errorf("writing the retained records of segment %d: %w", cleaned.Base(), errSegmentOverflow)
	}
	if err := cleaned.ReserveIndexEntries(1); err != nil {
		return err
	}
	cleaned.IndexBatch(b, pos, c.cfg.IndexIntervalBytes)
	c.emitted = b.NextOffset()
	c.out = append(c.out, b...)
	if len(c.out) < c.limits.ioBytes {
		return nil
	}
	return c.flush(cleaned, to)
}

func (c *cleaner) flush(cleaned *logSegment, to *segment.Handle) error {
	n := int64(len(c.out))
	if err := c.limits.throttle(c.ctx, n); err != nil {
		return errCleaningStopped
	}
	if err := c.ensureDiskSpace(cleaned.Size(), n); err != nil {
		return err
	}
	if _, err := to.WriteAt(c.out, cleaned.Size()); err != nil {
		return fmt.Errorf("writing a cleaned segment: %w", err)
	}
	cleaned.SetSize(cleaned.Size() + n)
	c.stats.bytesWritten += n
	c.out = c.out[:0]
	if cap(c.out) > 2*c.limits.ioBytes {
		c.out = nil
	}
	return nil
}

// expectAborted passes the aborted transactions that overlap [from, to) to the retainer, except
// those that it already has. Ranges must be passed in order.
func (c *cleaner) expectAborted(from, to ids.Offset) error {
	aborted, err := c.log.collectAborted(*c.log.segments.Load(), from, to)
	c.retainer.Txns.Expect(slices.DeleteFunc(aborted, func(t segment.AbortedTxn) bool { return t.FirstOffset < c.abortedEnd }))
	c.abortedEnd = to
	return err
}
