package tier

import (
	"errors"
	"fmt"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
)

var errBucketAhead = errors.New("the bucket has a commit that the metadata lacks, so either the metadata was restored " +
	"or a copy of this cluster writes to the bucket; make sure that no copy is running, then run moldau cluster claim-bucket")

// compare looks for a commit in the bucket that the metadata lacks. Nothing is written or deleted while
// there is one, until the operator has claimed the bucket. claimed is the epoch of the last claim.
func (t *task) compare(claimed int64) error {
	r := t.remote()
	t.recorded = 0
	latest, err := t.s.cfg.Bucket.LatestGeneration(t.ctx, t.key)
	if err != nil || latest == 0 || latest < r.Generation {
		return err
	}
	c, err := t.s.cfg.Bucket.Commit(t.ctx, t.key, latest)
	switch {
	case errors.Is(err, bucket.ErrDamaged) && latest == r.Generation:
		// The metadata is not behind, and the next commit replaces the object.
		t.logger.Warn("replacing a damaged commit object", "cause", err)
		return t.commit(r, r)
	case err != nil:
		return err
	case c.Generation == r.Generation && c.Manifest == bucket.ObjectID(r.Manifest):
		t.recorded = r.Generation
		return nil
	case c.Owner >= claimed:
		return fmt.Errorf("generation %d: %w", c.Generation, errBucketAhead)
	case !t.p.Log().Config().Tiered && !c.Detached:
		return errors.New("the bucket has records of this partition, but the metadata says that it is not tiered; " +
			"set remote.storage.enable=true to get them back")
	}
	t.skipped = c.Generation
	return t.settle(r, c)
}

// settle commits either the bucket's state c or the metadata's state r, as a generation above both. It
// keeps r if the local log has every record that c adds.
func (t *task) settle(r metadata.RemoteLog, c bucket.Commit) error {
	if c.Manifest.IsZero() {
		return t.commit(r, r)
	}
	theirs, err := t.s.cfg.Bucket.Manifest(t.ctx, t.key, c.Manifest)
	if bucket.IsLost(err) {
		return t.commit(r, r)
	}
	if err != nil {
		return err
	}
	l := t.p.Log()
	_, err = t.manifest(r)
	if err != nil && !bucket.IsLost(err) {
		return err
	}
	from := max(r.Start, r.End)
	if r.Detached {
		from = theirs.Start
	}
	if err == nil && l.LocalStartOffset() <= from && theirs.End <= l.EndOffset() {
		return t.commit(r, r)
	}
	if err := t.checkSameHistory(l, theirs); err != nil {
		return err
	}
	next := metadata.RemoteLog{Start: c.Start, Backfill: c.Backfill, Compacted: c.Compacted, Held: true}
	if err := t.commit(r, withManifest(next, theirs)); err != nil {
		return err
	}
	t.logger.Warn("adopted the state of the bucket, which is newer than the metadata", "start", theirs.Start, "end", theirs.End)
	t.began = false
	t.trimmed = -1
	return nil
}

// checkSameHistory compares the last batch of a manifest with the local log, if that has its offset. They
// differ if a copy of the cluster has taken other records.
func (t *task) checkSameHistory(l *log.Log, m *bucket.Manifest) error {
	last := m.End - 1
	if last < max(m.Start, l.LocalStartOffset()) || last >= l.EndOffset() {
		return nil
	}
	theirs, err := t.lastBatch(m)
	if err != nil {
		return err
	}
	slice, err := l.Read(last, l.EndOffset(), 0, true)
	if err != nil {
		return err
	}
	defer slice.Release()
	ours := make(record.Batch, slice.Len())
	if _, err := slice.ReadInto(ours); err != nil {
		return err
	}
	if len(ours) == 0 || ours.BaseOffset() > last || sameBatch(ours, theirs) { // compaction may have removed it
		return nil
	}
	return fmt.Errorf("a copy of this cluster has uploaded other records than this broker has at offset %d; "+
		"keep the local ones with moldau topic trim --before %d", last, l.LocalStartOffset())
}

// sameBatch reports whether two batches are one, although compaction may have rewritten either.
func sameBatch(a, b record.Batch) bool {
	if a.BaseOffset() != b.BaseOffset() || a.LastOffset() != b.LastOffset() || a.LeaderEpoch() != b.LeaderEpoch() {
		return false
	}
	whole := func(b record.Batch) bool {
		return b.Count() > b.LastOffsetDelta() && !b.Attributes().HasDeleteHorizon()
	}
	return a.ProducerID() == b.ProducerID() && (!whole(a) || !whole(b) || a.CRC() == b.CRC())
}

// lastBatch downloads the last batch of a manifest that has segments.
func (t *task) lastBatch(m *bucket.Manifest) (last record.Batch, err error) {
	b := t.s.cfg.Bucket
	for s, err := range b.Segments(t.ctx, m, m.End-1) {
		if err != nil {
			return nil, err
		}
		index, err := b.Index(t.ctx, t.key, s)
		if err != nil {
			return nil, err
		}
		batches, err := b.Block(t.ctx, t.key, s, index.Blocks[len(index.Blocks)-1], nil)
		for err == nil && len(batches) > 0 {
			last, batches, err = record.First(batches)
		}
		if err != nil {
			return nil, err
		}
	}
	return last, nil
}
