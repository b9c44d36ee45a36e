package remoteclean

import (
	"cmp"
	"context"
	"errors"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/compact"
)

const (
	// fullSegmentsPerStep is the number of full segments after which a step ends.
	fullSegmentsPerStep = 2
	// smallSegmentsPerFull is the number of segments, however small, that count as a full one,
	// because each costs requests.
	smallSegmentsPerFull = 64
	// mapLoad is the load factor of the offset map.
	mapLoad = 0.9
)

// errStepLost means that the caller has gone on without committing a step. To continue would purge
// tombstones whose older values are still there.
var errStepLost = errors.New("the remote log lacks the result of the previous step of its compaction")

// A Pass is one compaction of a remote log. It is not safe for concurrent use.
type Pass struct {
	cfg      Config
	retainer compact.Retainer // Offsets is nil before the first step

	// The keys of the offsets [dirty, end) are mapped. end is lowered if the map fills up.
	dirty, end ids.Offset
	mapTxns    compact.Txns

	next     ids.Offset     // everything below it has been rewritten
	replaced bucket.Segment // the last segment that was written
	purges   purges
	stats    Stats
}

// Stats is what a pass has done so far.
type Stats struct {
	BytesRead, BytesWritten int64
	// Removed counts records and markers. Keyless of them were removed because they have no key.
	Removed, Keyless int64
}

// step is the state of one call of Step. No batches are held from one step to the next.
type step struct {
	*Pass
	edit      *bucket.Edit
	readBytes int64
	block     []byte
	out       output
}

// NewPass returns a pass that takes nowMs for the current time, except for the delete horizons it sets.
func NewPass(cfg Config, nowMs int64) *Pass {
	cfg.SegmentBytes = cmp.Or(cfg.SegmentBytes, bucket.SegmentBytes)
	return &Pass{
		cfg:      cfg,
		retainer: compact.Retainer{NowMs: nowMs},
		purges:   newPurges(),
	}
}

// Stats returns what the pass has done so far.
func (p *Pass) Stats() Stats {
	stats := p.stats
	stats.Keyless = p.retainer.Keyless
	return stats
}

// Step reads about two full segments, and applies the result to e. The caller commits e if it has
// changed. It may append to the log and trim it between steps, but must change it in no other way.
// After an error, or if the commit fails, both the pass and the edit must be dropped.
//
// Delete horizons count from nowMs, however long the pass has taken: replicas may serve a tombstone's
// older values from their disks until this step is committed.
func (p *Pass) Step(ctx context.Context, e *bucket.Edit, nowMs int64) (done bool, err error) {
	st := &step{Pass: p, edit: e}
	p.retainer.DeleteHorizonMs = p.cfg.deleteHorizonMs(nowMs)
	p.retainer.DecodedBytes = 0
	p.retainer.Start = e.Manifest().Start
	if p.retainer.Offsets == nil {
		err = st.begin(ctx)
	} else {
		err = st.checkCommitted(ctx)
	}
	if err != nil {
		return false, err
	}
	if err := st.fillMap(ctx); err != nil || p.retainer.MapEnd < p.end {
		return false, err
	}
	if err := st.rewrite(ctx); err != nil {
		return false, err
	}
	done = p.next >= p.end
	p.purges.record(&e.Manifest().Compaction, min(p.next, p.end), done)
	return done, nil
}

// begin chooses the dirty range.
func (st *step) begin(ctx context.Context) (err error) {
	m := st.edit.Manifest()
	st.dirty = firstDirty(m)
	st.end, err = cleanableEnd(ctx, st.edit.Bucket(), m, &st.cfg, st.retainer.NowMs)
	if err != nil {
		return err
	}
	st.retainer.Offsets = compact.NewOffsetMap(st.cfg.MapBytes, int64(st.end-st.dirty), mapLoad)
	st.retainer.MapEnd = st.dirty
	return nil
}

// checkCommitted returns an error unless the log still has the last segment that the pass wrote.
func (st *step) checkCommitted(ctx context.Context) error {
	m := st.edit.Manifest()
	if st.replaced.End <= m.Start {
		return nil
	}
	s, err := st.edit.Bucket().SegmentAt(ctx, m, st.replaced.End-1)
	if err == nil && s.ID != st.replaced.ID {
		return errStepLost
	}
	return err
}

// isSpent reports whether the step has done its share. Batches count with their decompressed size.
func (st *step) isSpent() bool {
	return max(st.readBytes, st.retainer.DecodedBytes) >= fullSegmentsPerStep*st.cfg.SegmentBytes
}

// fillMap maps the keys of the next dirty segments.
func (st *step) fillMap(ctx context.Context) error {
	r := &st.retainer
	r.MapEnd = min(max(r.MapEnd, r.Start), st.end)
	for r.MapEnd < st.end && !st.isSpent() {
		s, err := st.edit.Bucket().SegmentAt(ctx, st.edit.Manifest(), r.MapEnd)
		if err != nil {
			return err
		}
		if err := st.read(ctx, s, r.MapEnd, &st.mapTxns, st.mapBatch); err != nil {
			return err
		}
		r.MapEnd = min(s.End, st.end)
	}
	r.PurgeLimit = st.end
	return nil
}

func (st *step) mapBatch(b record.Batch) (more bool, err error) {
	if b.BaseOffset() >= st.end {
		return false, nil
	}
	full, err := st.retainer.MapBatch(b, st.dirty, &st.mapTxns)
	if !full {
		return true, err
	}
	st.end = st.retainer.MapEnd
	if b.BaseOffset() > st.dirty {
		// A batch has one delete horizon, which must not start before all its keys are mapped.
		st.end = b.BaseOffset()
	}
	return false, nil
}
