package tier

import (
	"errors"
	"fmt"
	"strings"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
)

var errBucketAhead = errors.New("the bucket has a commit that the metadata lacks, so either the metadata was restored " +
	"or a copy of this cluster writes to the bucket; make sure that no copy is running, then run moldau cluster claim-bucket " +
	"to take over the bucket's state after a restore, or add --keep local to drop what a copy has written")

// compare looks for a commit in the bucket that the metadata lacks. Nothing is written or deleted while
// there is one, until the operator has claimed the bucket. claimed is the epoch of the last claim.
func (t *task) compare(claimed int64) error {
	r := t.remote()
	t.recorded = 0
	t.intact = metadata.ManifestID{}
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

// settle commits a generation above both the metadata's state r and the bucket's state c. It keeps r if
// that is intact and the local log has every record that c adds.
func (t *task) settle(r metadata.RemoteLog, c bucket.Commit) error {
	if c.Manifest.IsZero() {
		return t.commit(r, r)
	}
	if keep, err := t.keepsOwn(r); err != nil {
		return err
	} else if keep {
		t.logger.Warn("dropping the bucket's commits that the metadata lacks, as the claim says", "generation", c.Generation)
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
	last := min(theirs.End, l.EndOffset()) - 1
	if last >= max(theirs.Start, l.LocalStartOffset()) {
		same, err := t.haveSameBatch(l, theirs, last)
		if err != nil {
			return err
		}
		if !same {
			return t.settleConflict(r, c, theirs, last)
		}
	}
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
	return t.adopt(r, c, theirs, theirs.End)
}

// keepsOwn reports whether the claim keeps the local side, and that is whole without the commits that
// the metadata lacks. So it is after a copy of the cluster has written to the bucket.
func (t *task) keepsOwn(r metadata.RemoteLog) (bool, error) {
	if t.s.cfg.Owner().Keep != metadata.KeepLocal || r.Detached || t.p.Log().LocalStartOffset() > max(r.Start, r.End) {
		return false, nil
	}
	if r.Manifest == (metadata.ManifestID{}) {
		return true, nil
	}
	return t.s.cfg.Bucket.HasManifest(t.ctx, t.key, bucket.ObjectID(r.Manifest))
}

// settleConflict handles a manifest that the metadata lacks, and that has another batch than the local log
// at an offset. Either may be the only copy, so only the operator can give one up.
func (t *task) settleConflict(r metadata.RemoteLog, c bucket.Commit, theirs *bucket.Manifest, at ids.Offset) error {
	l := t.p.Log()
	// Replicas restart at the bucket's end only if their length or their leader epochs show the conflict.
	bucketCanWin := l.EndOffset() < theirs.End || l.EpochAt(at) != theirs.LastEpoch()
	// Compaction may have removed records below r.End in favor of those that would go.
	localCanWin := !r.Detached && r.End > theirs.Start && theirs.Cleaned <= r.End
	switch keep := t.s.cfg.Owner().Keep; {
	case keep == metadata.KeepBucket && bucketCanWin:
		return t.adopt(r, c, theirs, theirs.End)
	case keep == metadata.KeepLocal && localCanWin:
		t.logger.Warn("deleting the bucket's records that conflict with the local ones, as the claim says", "from", r.End, "to", theirs.End-1)
		c.Start = max(r.Start, theirs.Start) // the other start offset may lie among this cluster's records
		return t.adopt(r, c, theirs, r.End)
	}
	var choices []string
	if bucketCanWin {
		choices = append(choices, "--keep bucket")
	}
	if localCanWin {
		choices = append(choices, "--keep local")
	}
	advice := "copy the bucket's records to a new topic with moldau debug bucket cat, then the broker's, and delete this topic"
	if len(choices) > 0 {
		advice = "save what you need with moldau cat or moldau debug bucket cat, then run moldau cluster claim-bucket " + strings.Join(choices, " or ")
	}
	return fmt.Errorf("the bucket, which ends at offset %d, and this broker, which ends at %d, have different records at offset %d, "+
		"so nothing is uploaded or deleted; %s", theirs.End, l.EndOffset(), at, advice)
}

// adopt commits the segments of a manifest that the metadata lacks, up to an offset. It leaves out the
// producer state, because the metadata gives the same producer ids out again.
func (t *task) adopt(r metadata.RemoteLog, c bucket.Commit, theirs *bucket.Manifest, end ids.Offset) error {
	e := t.s.cfg.Bucket.Edit(theirs, t.nextGeneration(r))
	if err := e.CutAbove(t.ctx, end); err != nil {
		return err
	}
	m, err := e.Write(t.ctx)
	if err != nil {
		return err
	}
	next := metadata.RemoteLog{Start: c.Start, Backfill: c.Backfill, Compacted: c.Compacted, Held: true}
	t.logger.Warn("adopting the state of the bucket, which is newer than the metadata", "start", m.Start, "end", m.End)
	t.began = false
	t.trimmed = -1
	t.discard(bucket.Garbage{Incomplete: true})
	return t.commit(r, withManifest(next, m))
}

// haveSameBatch reports whether the local and the remote log have the same batch at an offset, unless
// compaction has removed it from either.
func (t *task) haveSameBatch(l *log.Log, m *bucket.Manifest, o ids.Offset) (bool, error) {
	theirs, err := t.remoteBatch(m, o)
	if err != nil {
		return false, err
	}
	slice, err := l.Read(o, l.EndOffset(), 0, true)
	if err != nil {
		return false, err
	}
	defer slice.Release()
	ours := make(record.Batch, slice.Len())
	if _, err := slice.ReadInto(ours); err != nil {
		return false, err
	}
	removed := len(ours) == 0 || ours.BaseOffset() > o || theirs.BaseOffset() > o
	return removed || sameBatch(ours, theirs), nil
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

// remoteBatch downloads the first batch that ends above an offset of the remote log.
func (t *task) remoteBatch(m *bucket.Manifest, o ids.Offset) (batch record.Batch, err error) {
	b := t.s.cfg.Bucket
	s, err := b.SegmentAt(t.ctx, m, o)
	if err != nil {
		return nil, err
	}
	index, err := b.Index(t.ctx, t.key, s)
	if err != nil {
		return nil, err
	}
	batches, err := b.Block(t.ctx, t.key, s, index.Blocks[index.BlockAt(o)], nil)
	for err == nil && (batch == nil || batch.NextOffset() <= o) {
		batch, batches, err = record.First(batches)
	}
	return batch, err
}
