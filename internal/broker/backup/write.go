package backup

import (
	"context"

	"github.com/moldau/moldau/internal/storage/bucket"
)

// write is the job that uploads the tails up to the cut, and makes the entries.
func (a *agent) write(sh *share) error {
	if err := a.cfg.CheckOwner(); err != nil {
		return err
	}
	// Tails are read before anything waits for the bucket, since their records may soon be deleted.
	w := &tailWriter{agent: a, share: sh}
	var trimmed []*part
	for _, p := range sh.parts {
		if p.omitted != "" {
			continue
		}
		if err := p.explain(p.alignToCut()); err != nil {
			return err
		}
		if err := w.add(p); err != nil {
			return err
		}
		if h := p.holding; p.area != bucket.Tiered && h.hasSegments() && h.start > h.trimmed {
			trimmed = append(trimmed, p)
		}
	}
	if err := w.flush(); err != nil {
		return err
	}
	err := inParallel(sh.ctx, putsMax, trimmed, func(ctx context.Context, p *part) error {
		return p.explain(a.afterLoss(p, a.trim(ctx, p)))
	})
	if err != nil {
		return err
	}
	for _, p := range sh.parts {
		if err := p.check(); err != nil && p.omitted == "" {
			return err
		}
		sh.entries = append(sh.entries, p.entry())
	}
	return nil
}

func (p *part) alignToCut() error {
	if p.area == bucket.Tiered {
		if err := p.checkRemote(); err != nil {
			return err
		}
	}
	p.lastEpoch = p.log.EpochAt(p.end - 1)
	p.align(p.remote, p.start)
	if p.holding.end() > p.end {
		return p.beginAgain("the log is shorter than its copy")
	}
	return nil
}

func (p *part) entry() entry {
	e := entry{Key: p.key, Omitted: p.omitted}
	h := p.holding
	if h == nil {
		e.State = bucket.PointPartition{Start: p.end, End: p.end, LeaderEpoch: p.epoch}
		return e
	}
	e.State = bucket.PointPartition{
		Start:       h.start,
		End:         p.end,
		LeaderEpoch: p.epoch,
		LastEpoch:   p.lastEpoch,
		Area:        p.area,
		Manifest:    h.manifest,
		Tail:        h.tail,
		Bytes:       h.bytes(),
	}
	if p.area == bucket.Tiered || p.remote.Detached {
		e.State.Generation = p.remote.Generation // the objects of a detached log go by it too
	}
	if p.area == bucket.Tiered && !h.manifest.IsZero() {
		e.State.Borrowed = p.remote.Borrowed
	}
	if p.area != bucket.Tiered && h.start < p.end {
		e.State.Cleaned = h.cleaned
		e.State.BegunMs = h.begunMs
	}
	return e
}
