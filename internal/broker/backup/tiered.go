package backup

import (
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

const (
	// tierPatience is how long a point waits for an upload of a tiered partition that a tail can replace.
	tierPatience = 3 * time.Second
	// tierPollInterval is how often it looks for that upload.
	tierPollInterval = 20 * time.Millisecond
)

// isUsable reports whether a remote log is attached, and has completed a backfill that counts only then.
func isUsable(r metadata.RemoteLog) bool {
	return !r.Detached && !(r.Compacted && max(r.Start, r.End) < r.Backfill)
}

// align fits the holding to a log start offset and, if the partition is tiered, to its remote log.
func (p *part) align(r metadata.RemoteLog, start ids.Offset) {
	h := p.holding
	if p.area != bucket.Tiered {
		// A new leader may still have records that its predecessor, and the copy, have dropped.
		h.start = max(h.start, start)
		h.dropBelow(h.start)
		return
	}
	h.start = max(start, r.Start)
	if r.ServedEnd() <= h.start {
		h.manifest = bucket.ObjectID{}
		h.dropBelow(h.start)
		return
	}
	h.manifest = bucket.ObjectID(r.Manifest)
	h.extendSegments(r.End, r.Bytes)
}

// awaitTier waits for the upload of a tiered partition, which was asked for at the given time. It gives up
// after a while if the tail can have the records instead.
func (a *agent) awaitTier(sh *share, u upload, asked time.Time) error {
	left := u.bytes
	defer func() { sh.pendingBytes.Add(-left) }()
	for {
		r := u.remoteLog()
		if isUsable(r) && (r.ServedEnd() >= u.bound || u.partition.Policy().Upload.Paused) {
			return nil
		}
		if time.Since(asked) >= tierPatience {
			unsaved, err := u.bytesBetween(max(r.End, u.holding.end()), u.bound)
			sh.pendingBytes.Add(unsaved - left)
			left = unsaved
			problem := a.cfg.Tier.Problem(u.key.Topic, u.key.Number)
			switch {
			case err != nil:
				return err
			case isUsable(r) && (problem != nil || unsaved <= bucket.SegmentBytes):
				return nil
			case problem != nil:
				return fmt.Errorf("its first upload to tiered storage has not ended: %w", problem)
			case !u.log.Config().Tiered:
				return voidf("tiered storage was turned off during the attempt")
			}
		}
		if err := u.check(); err != nil {
			return err
		}
		a.cfg.Tier.UploadUpTo(u.key, u.bound) // its task may be newer than the first request
		if err := sleep(sh.ctx, max(tierPollInterval, min(time.Since(asked)/10, time.Second))); err != nil {
			return err
		}
	}
}

// checkRemote returns an error unless a point can rely on the remote log that was read before the cut.
func (p *part) checkRemote() error {
	r := p.remote
	switch {
	case r.HasLoss():
		return fmt.Errorf("offsets between %d and %d are lost from the bucket; see moldau doctor", max(r.Start, r.LostBase), r.LostEnd-1)
	case !isUsable(r) || max(r.Start, r.End) > p.end:
		return voidf("its remote log was replaced during the attempt")
	}
	return nil
}
