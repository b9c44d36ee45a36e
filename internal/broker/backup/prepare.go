package backup

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// The stable part of a tail becomes segments once it has this many pieces or bytes.
const (
	stablePiecesMax = 8
	stableBytesMax  = 1 << 20
)

// An upload is a partition whose records up to bound are to become segments.
type upload struct {
	*part
	bound ids.Offset
	bytes int64 // an estimate
}

// prepare is the job that finds the broker's partitions, and uploads what is too large for their tails.
func (a *agent) prepare(sh *share, req request) error {
	if err := a.gather(sh, req); err != nil {
		return err
	}
	var copies, tiered []upload
	for _, p := range sh.parts {
		u, due, err := p.dueUpload()
		switch {
		case err != nil:
			return p.explain(err)
		case due && p.area == bucket.Tiered:
			a.cfg.Tier.UploadUpTo(p.key, u.bound)
			tiered = append(tiered, u)
		case due:
			copies = append(copies, u)
		}
		sh.pendingBytes.Add(u.bytes)
	}
	asked := time.Now()
	err := inParallel(sh.ctx, a.cfg.Settings().Remote.Copiers, copies, func(ctx context.Context, u upload) error {
		return u.explain(a.copy(ctx, sh, u))
	})
	for i := 0; i < len(tiered) && err == nil; i++ {
		err = tiered[i].explain(a.awaitTier(sh, tiered[i], asked))
	}
	return err
}

// inParallel calls f for each item, on up to workers goroutines, until one call fails.
func inParallel[T any](ctx context.Context, workers int, items []T, f func(context.Context, T) error) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(max(workers, 1))
	for i := 0; i < len(items) && running.Err() == nil; i++ {
		group.Go(func() error { return f(running, items[i]) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// gather sets the parts of an attempt, each with its holding.
func (a *agent) gather(sh *share, req request) (err error) {
	img := a.cfg.Image()
	if img.Offset < req.Offset {
		if img, err = a.cfg.catchUp(sh.ctx); err != nil {
			return err
		}
	}
	if pointID(img.Backup().Latest) != req.Latest {
		return errRival
	}
	if err := a.cfg.CheckOwner(); err != nil {
		return err
	}
	latest, err := a.points.get(sh.ctx, img.Backup())
	if err != nil {
		return err
	}
	if sh.parts, err = a.listParts(img); err != nil {
		return err
	}
	a.number = req.Number
	if a.holdings == nil || a.follows != latest.id {
		a.follows = latest.id
		a.holdings = map[bucket.Partition]*holding{}
	}
	invalid := a.takeInvalid()
	for _, p := range sh.parts {
		if p.omitted == "" && invalid[p.key] {
			a.holdings[p.key] = newHolding(p)
		}
	}
	for _, p := range sh.parts {
		if err := a.hold(sh.ctx, p, latest); err != nil {
			return p.explain(err)
		}
	}
	return nil
}

// hold sets the holding of a part that is not omitted.
func (a *agent) hold(ctx context.Context, p *part, latest *previous) (err error) {
	if p.omitted != "" {
		return nil
	}
	h := a.holdings[p.key]
	if !h.fits(p) {
		if h, err = a.resume(ctx, p, latest); err != nil {
			return err
		}
		if h == nil || h.isStale() {
			h = newHolding(p)
		}
		a.holdings[p.key] = h
	}
	p.holding = h
	p.align(p.remoteLog(), p.log.StartOffset())
	return nil
}

// resume returns what the log continues of its entry in the latest point, or nil.
func (a *agent) resume(ctx context.Context, p *part, latest *previous) (*holding, error) {
	e, ok := latest.entries[p.key]
	state := &e.State
	otherKey := p.area == bucket.Secrets && latest.keyID != a.cfg.Bucket.Key().ID()
	if !ok || e.Omitted != "" || state.Area != p.area || otherKey || state.Start == state.End {
		return nil, nil
	}
	h := holdingFrom(p, state, latest.id.TimeMs)
	if p.continues(state.End, state.LastEpoch) {
		return h, nil
	}
	// An ordinary election can truncate a tail, which need not cost the segments. Compacted ones may lack
	// records in favor of those that are gone.
	if p.area == bucket.Tiered || !h.hasSegments() || p.isCompacted() || h.base <= p.log.StartOffset() {
		return nil, nil
	}
	m, err := a.manifest(ctx, p.key, h)
	if bucket.IsLost(err) || err == nil && !p.continues(m.End, m.LastEpoch()) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	// Segments list the outcomes of their transactions, and a reversed link may have cut the markers.
	if p.partition.Policy().Link.Partition(p.key.Number).CutEpoch > state.LastEpoch {
		if open, _, err := p.log.OpenTxnsAt(m.End); err != nil || len(open) > 0 {
			return nil, err
		}
	}
	h.tail = nil
	return h, nil
}

// dueUpload reports whether the partition has to upload segments before the cut.
func (p *part) dueUpload() (u upload, due bool, err error) {
	h := p.holding
	if h == nil {
		return upload{}, false, nil
	}
	u = upload{part: p, bound: p.log.LastStableOffset()}
	pieces := 0
	for ; pieces < len(h.tail) && h.tail[pieces].End <= u.bound; pieces++ {
		u.bytes += h.tail[pieces].Bytes
	}
	added, err := p.bytesBetween(h.end(), u.bound)
	u.bytes += added
	unusable := p.area == bucket.Tiered && !isUsable(p.remoteLog())
	if pieces >= stablePiecesMax || u.bytes >= stableBytesMax || unusable || h.draft != nil {
		return u, true, err
	}
	return upload{}, false, err
}

// manifest returns the segments of a copy, which must have some.
func (a *agent) manifest(ctx context.Context, key bucket.Partition, h *holding) (*bucket.Manifest, error) {
	if h.draft != nil {
		return h.draft, nil
	}
	m, err := confirmLoss(func() (*bucket.Manifest, error) { return a.cfg.Bucket.In(h.area).Manifest(ctx, key, h.manifest) })
	if err != nil {
		return nil, fmt.Errorf("reading the manifest of its copy: %w", err)
	}
	return m, nil
}
