package copier

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

var (
	// errOutOfRange asks the lane to compare the part's offsets with the source's.
	errOutOfRange = errors.New("the copy's end is outside the source's log")
	// errDoubt asks the lane to record LinkedPartition.Doubted before the batches are appended.
	errDoubt = errors.New("the source may have purged tombstones that were not copied")
)

// apply takes in the response for a part, which is nil if nothing has changed. It returns how many bytes it
// has appended.
func (p *part) apply(f *fetched, resp *kmsg.FetchResponseTopicPartition, sent time.Time, remote partition.RemoteAccess) (int, error) {
	p.work.Lock()
	defer p.work.Unlock()
	w := &p.work
	if w.generation != f.generation || !p.active.Load() { // a fetch may have waited since before a pause
		return 0, nil
	}
	start, end := ids.NoOffset, ids.NoOffset
	var fresh []byte
	if resp != nil {
		start, end = ids.Offset(resp.LogStartOffset), ids.Offset(resp.HighWatermark)
		var err error
		if fresh, err = p.skipCopiedLocked(resp.RecordBatches, remote); err == nil && len(fresh) > 0 {
			err = p.appendLocked(fresh)
		}
		if err != nil {
			return 0, err
		}
	}
	p.seen.noteResponse(sent, start, end, w.end, w.next >= w.end)
	if resp != nil && end < w.end {
		return 0, errOutOfRange
	}
	return len(fresh), nil
}

// skipCopiedLocked compares the batches that the log has already, and returns the whole ones that follow.
func (p *part) skipCopiedLocked(batches []byte, remote partition.RemoteAccess) (fresh []byte, err error) {
	w := &p.work
	from, to := 0, 0
	for to < len(batches) {
		b, _, err := record.First(batches[to:])
		if errors.Is(err, record.ErrCorrupt) && to == 0 {
			return nil, p.unreadableLocked(batches)
		}
		if err != nil {
			break // cut off, or the next fetch begins with it
		}
		to += len(b)
		if b.BaseOffset() >= w.end {
			continue
		}
		if b.NextOffset() > w.next {
			if err := p.compareLocked(b, remote); err != nil {
				return nil, err
			}
			w.next = b.NextOffset()
		}
		from = to
	}
	return batches[from:to], nil
}

func (p *part) unreadableLocked(batches []byte) error {
	magic, old := record.OldFormat(batches)
	if !old {
		return damaged(p.work.next)
	}
	return certain("partition %d has message format v%d at offset %d, and a link copies only v2; use the mirror connector for this topic, "+
		"or wait until those records have expired", p.key.Partition, magic, p.work.next)
}

func (p *part) appendLocked(fresh []byte) error {
	w := &p.work
	if p.mayMissPurgedLocked(fresh) {
		return errDoubt
	}
	if err := p.replica.AppendCopied(fresh, p.epoch, w.end); errors.Is(err, record.ErrCorrupt) {
		return fmt.Errorf("%w: %w", damaged(w.next), err)
	} else if err != nil {
		return err
	}
	w.settled = w.end
	w.appended = time.Now()
	w.end = p.replica.Log().EndOffset()
	w.next = w.end
	return nil
}

// mayMissPurgedLocked reports whether batches have a gap that may have held a tombstone or marker for what
// was copied before, and that no comparison is due for. The source keeps those for delete.retention.ms.
func (p *part) mayMissPurgedLocked(batches []byte) bool {
	w := &p.work
	link := p.replica.Policy().Link
	if link.TombstoneMs < 0 || w.end == 0 {
		return false
	}
	p.seen.Lock()
	caughtUp := p.seen.caughtUp
	p.seen.Unlock()
	for _, safe := range []time.Time{caughtUp, w.emptyAt} {
		if !safe.IsZero() && time.Since(safe).Milliseconds() < link.TombstoneMs/2 {
			return false
		}
	}
	doubted := link.Partition(p.key.Partition).Doubted
	for next := w.end; len(batches) > 0; {
		b := record.Batch(batches)
		if b.NextOffset() > doubted && (b.BaseOffset() > next || b.Count() <= b.LastOffsetDelta()) {
			return true
		}
		next = b.NextOffset()
		batches = batches[b.SizeBytes():]
	}
	return false
}

// fitRange moves the fetch offset into the source's log, which holds the offsets from start up to end.
func (p *part) fitRange(f *fetched, start, end ids.Offset) error {
	p.work.Lock()
	defer p.work.Unlock()
	w := &p.work
	switch {
	case w.generation != f.generation:
		return nil
	case end < w.end:
		return suspect("partition %d was truncated on the source: it ends at offset %d there, and the copy at %d", p.key.Partition, end, w.end)
	case w.end > 0 && start > w.end:
		return suspect("the source has deleted offsets %d to %d of partition %d before they were copied", w.end, start-1, p.key.Partition)
	case start <= w.next:
		w.notBefore = time.Now().Add(retryPause)
		return nil
	}
	w.next = start
	if w.end > 0 {
		return nil
	}
	p.seen.Lock()
	p.seen.firstStart = start
	p.seen.Unlock()
	if start < end {
		return nil
	}
	// Only a batch gives every replica the end offset of a log without records.
	return p.appendLocked(record.EmptyBatch(start, p.epoch))
}
