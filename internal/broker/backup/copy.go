package backup

import (
	"context"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// copy extends the segments of a partition that is not tiered, and writes their manifest.
func (a *agent) copy(ctx context.Context, sh *share, u upload) error {
	h := u.holding
	left := u.bytes
	defer func() { sh.pendingBytes.Add(-left) }()
	for {
		copied, err := a.copyStep(ctx, u)
		if err != nil {
			return a.afterLoss(u.part, err)
		}
		if copied == 0 {
			break
		}
		sh.pendingBytes.Add(-copied)
		left -= copied
	}
	if h.draft == nil {
		return nil
	}
	return a.afterLoss(u.part, a.writeManifest(ctx, u.part, h.draft, h.start))
}

// copyStep appends some segments to the draft, which outlives a failure of a later step. It returns
// their size.
func (a *agent) copyStep(ctx context.Context, u upload) (int64, error) {
	h := u.holding
	u.align(u.remoteLog(), u.log.StartOffset())
	m := bucket.EmptyManifest(u.key, h.start)
	if h.hasSegments() {
		var err error
		if m, err = a.manifest(ctx, u.key, h); err != nil {
			return 0, err
		}
	}
	if m.End >= u.bound {
		return 0, nil
	}
	allowed, err := a.cfg.Tier.AwaitQuota(ctx)
	if err != nil {
		return 0, err
	}
	if err := a.cfg.CheckOwner(); err != nil {
		return 0, err
	}
	e := a.edit(u.part, m)
	copier := a.cfg.Tier.NewCopier(u.log, u.bound, allowed)
	if err := copier.Copy(ctx, e); err != nil {
		return 0, err
	}
	if err := u.check(); err != nil || !e.Changed() {
		return 0, err
	}
	bytes, records := copier.Copied()
	a.uploadedBytes.Add(bytes)
	draft := *e.Manifest()
	if h.mayLackTombstones(m.End, draft.End, records) {
		return 0, u.beginAgain(causePurged)
	}
	h.draft = &draft
	_, total := draft.Size()
	h.extendSegments(draft.End, total)
	return bytes, nil
}

// edit begins a manifest for the next point.
func (a *agent) edit(p *part, m *bucket.Manifest) *bucket.Edit {
	return a.cfg.Bucket.In(p.area).Edit(m, a.number)
}

// writeManifest makes m, without the segments below start, the manifest of a copy.
func (a *agent) writeManifest(ctx context.Context, p *part, m *bucket.Manifest, start ids.Offset) error {
	e := a.edit(p, m)
	if err := e.TrimBelow(ctx, start); err != nil {
		return err
	}
	written, err := e.Write(ctx)
	if err != nil {
		return err
	}
	h := p.holding
	h.manifest = written.ID
	h.draft = nil
	_, h.segmentBytes = written.Size()
	return nil
}

// trim writes the manifest of a copy again if a whole segment is below its start.
func (a *agent) trim(ctx context.Context, p *part) error {
	h := p.holding
	m, err := a.manifest(ctx, p.key, h)
	if err != nil {
		return err
	}
	first, err := a.cfg.Bucket.In(p.area).SegmentAt(ctx, m, m.Start)
	if err != nil || first.End > h.start {
		return err
	}
	return a.writeManifest(ctx, p, m, h.start)
}

// afterLoss returns err, and begins the copy again if that says that one of its objects is lost.
func (a *agent) afterLoss(p *part, err error) error {
	if !bucket.IsLost(err) || p.check() != nil {
		return err
	}
	a.cfg.Logger.Error("the backup has lost an object of a partition, so earlier restore points may be incomplete; uploading it again; "+
		"check the bucket's lifecycle rules", "partition", p.log.TopicPartition().String(), "cause", err)
	return p.beginAgain("an object of its copy is lost")
}
