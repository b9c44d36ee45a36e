package remoteclean

import (
	"bytes"
	"context"
	"math"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/segment"
)

// output is what remains of a group of consecutive segments.
type output struct {
	sources int  // the number of segments in the group
	changed bool // the group has to be replaced

	// These sum up the sources.
	uploadedMs         int64
	oldestMs, newestMs int64

	written []bucket.Segment // the objects that hold the group's offsets below base
	base    ids.Offset
	batches []byte
	aborted []segment.AbortedTxn // of batches

	// tail is an empty batch that is needed only if no other follows it, and tailAborted its
	// transaction if that was aborted.
	tail        record.Batch
	tailAborted []segment.AbortedTxn
}

// rewrite compacts the next segments, and replaces those that change.
func (st *step) rewrite(ctx context.Context) error {
	st.next = max(st.next, st.retainer.Start)
	for st.next < st.end && !st.isSpent() {
		s, err := st.edit.Bucket().SegmentAt(ctx, st.edit.Manifest(), st.next)
		if err != nil {
			return err
		}
		if !st.out.admits(s, &st.cfg) {
			if err := st.replace(ctx); err != nil {
				return err
			}
		}
		st.out.addSource(s)
		err = st.read(ctx, s, s.Base, &st.retainer.Txns, func(b record.Batch) (bool, error) {
			return true, st.rewriteBatch(ctx, b, b.NextOffset() == s.End)
		})
		if err != nil {
			return err
		}
		st.next = s.End
	}
	return st.replace(ctx)
}

// admits reports whether s is merged with the group. Only halves and less are, so that a large
// object is not written again for the sake of a small neighbor.
func (o *output) admits(s bucket.Segment, cfg *Config) bool {
	if max(int64(len(o.batches)), s.Bytes) > cfg.SegmentBytes/2 {
		return false
	}
	if cfg.MergeSpanMs == 0 || len(o.batches) == 0 || s.Records == 0 {
		return true
	}
	oldestMs := min(o.oldestMs, writtenMs(s, s.FirstTimestamp))
	return max(o.newestMs, s.MaxTimestamp, writtenMs(s, s.MaxTimestamp))-oldestMs <= cfg.MergeSpanMs
}

func (o *output) addSource(s bucket.Segment) {
	if o.sources == 0 {
		o.base = s.Base
	}
	o.sources++
	o.changed = o.sources > 1
	o.uploadedMs = max(o.uploadedMs, s.UploadedMs)
	if len(o.batches) == 0 {
		o.oldestMs = math.MaxInt64
		o.newestMs = 0
	}
	if s.Records > 0 {
		o.oldestMs = min(o.oldestMs, writtenMs(s, s.FirstTimestamp))
		o.newestMs = max(o.newestMs, s.MaxTimestamp, writtenMs(s, s.MaxTimestamp))
	}
	o.tail = nil
	o.tailAborted = nil
}

// rewriteBatch adds what remains of a batch to the output. last is set for a segment's last batch.
func (st *step) rewriteBatch(ctx context.Context, b record.Batch, last bool) error {
	o := &st.out
	kept, err := st.retain(b, last)
	if err != nil {
		return err
	}
	o.changed = o.changed || !bytes.Equal(kept, b)
	st.stats.Removed += int64(b.Count())
	if kept == nil {
		return nil
	}
	st.stats.Removed -= int64(kept.Count())
	txn, aborted := st.retainer.Txns.AbortedOf(b)
	if last && kept.Count() == 0 {
		o.tail = slices.Clone(kept)
		if aborted {
			o.tailAborted = []segment.AbortedTxn{txn}
		}
		return nil
	}
	// Records can grow, because they get a delete horizon and are compressed again.
	if o.changed && len(o.batches) > 0 && int64(len(o.batches)+len(kept)) > st.cfg.SegmentBytes*5/4 {
		if err := st.put(ctx); err != nil {
			return err
		}
	}
	o.batches = append(o.batches, kept...)
	if aborted {
		o.aborted = append(o.aborted, txn)
	}
	return nil
}

// retain returns what remains of a batch, or nil. Batches that were not mapped stay as they are.
func (st *step) retain(b record.Batch, last bool) (record.Batch, error) {
	r := &st.retainer
	if b.BaseOffset() >= st.end {
		_, _, err := r.Txns.Observe(b)
		return b, err
	}
	purgedEnd := r.PurgedEnd
	retained, err := r.Retain(b, last)
	if err != nil {
		return nil, err
	}
	if r.PurgedEnd != purgedEnd && !b.Attributes().Control() {
		st.purges.tombstonePurged()
	}
	if retained.AwaitsPurge {
		st.purges.await(retained.Batch)
	}
	return retained.Batch, nil
}

// put writes the batches of the output as one object.
func (st *step) put(ctx context.Context) error {
	o := &st.out
	built := bucket.NewBuilder(o.base)
	_, err := eachBatch(ctx, o.batches, 0, func(b record.Batch) (bool, error) { return true, built.Add(b) })
	if err != nil {
		return err
	}
	if err := st.cfg.throttle(ctx, built.Bytes()); err != nil {
		return err
	}
	s, err := st.edit.PutSegment(ctx, built, bytes.NewReader(o.batches), o.aborted, o.uploadedMs)
	if err != nil {
		return err
	}
	st.stats.BytesWritten += s.Bytes
	o.written = append(o.written, s)
	o.base = s.End
	o.batches = o.batches[:0]
	o.aborted = nil
	return nil
}

// replace ends the group, and puts the output in its place if they differ.
func (st *step) replace(ctx context.Context) error {
	o := &st.out
	if o.changed {
		o.batches = append(o.batches, o.tail...)
		o.aborted = append(o.aborted, o.tailAborted...)
		if err := st.put(ctx); err != nil {
			return err
		}
		if err := st.edit.Replace(ctx, o.written...); err != nil {
			return err
		}
		st.replaced = o.written[len(o.written)-1]
	}
	*o = output{batches: o.batches[:0]}
	return nil
}
