package tier

import (
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
)

// ownerError means that the broker may not use the bucket at all.
type ownerError struct{ error }

func (e ownerError) Unwrap() error { return e.error }

// log returns the partition's log, or errNotReady if it is offline or waits for a restore.
func (t *task) log() (*log.Log, error) {
	l, epoch, ok := t.p.Uploadable()
	if !ok || epoch != t.epoch {
		return nil, errNotReady
	}
	return l, nil
}

// prepare is the job that all others but detach depend on. It makes sure that the bucket is this
// cluster's and agrees with the metadata, and attaches a partition that is to be tiered.
func (t *task) prepare() (more bool, err error) {
	if err := t.s.cfg.CheckOwner(); err != nil {
		return false, ownerError{err}
	}
	if claimed := t.s.cfg.Owner().Claimed; t.comparedAt != claimed {
		if err := t.compare(claimed); err != nil {
			return false, err
		}
		t.comparedAt = claimed
	}
	r := t.remote()
	if !t.p.Log().Config().Tiered {
		return false, nil
	}
	// Another leader's log may have other tombstones than this one, so its backfill cannot be continued.
	interrupted := r.Compacted && r.End < r.Backfill && !t.began
	if r.Detached || interrupted {
		return false, t.attach(r)
	}
	return false, nil
}

// attach commits an empty remote log that begins where the local one does. The objects of r, if it has
// any, become garbage.
func (t *task) attach(r metadata.RemoteLog) error {
	l, err := t.log()
	if err != nil {
		return err
	}
	start := l.LocalStartOffset()
	if !r.Detached {
		start = max(start, r.Start)
	}
	next := metadata.RemoteLog{
		Start:     start,
		End:       start,
		LastEpoch: ids.NoLeaderEpoch,
		Backfill:  l.EndOffset(),
		Compacted: l.Config().CompactPolicy || l.CleanedOffset() > 0,
	}
	if err := t.commit(r, next); err != nil {
		return err
	}
	t.logger.Info("the partition is tiered; uploading from its first record", "start", start, "end", next.Backfill)
	t.began = true
	t.forgetObjects()
	return nil
}

// forgetObjects follows a commit that reaches none of the partition's objects.
func (t *task) forgetObjects() {
	t.dropPass()
	t.sweeping.damage = nil
	t.discard(bucket.Garbage{Incomplete: true})
}
