package owner

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// ownersKept is how many owner objects a renewal leaves. With two, a single object is known to be
// a claim: see claimIfUnused.
const ownersKept = 2

// renewalState is what a broker remembers between looks.
type renewalState struct {
	epoch int64     // of the claim that it saw last
	since time.Time // when it first saw that one
	// proposed is this broker's last renewal. It is proposed again until the metadata has moved on.
	proposed metadata.RemoteOwner
}

// maintain renews the claim on a bucket that is ours, if that is due. It returns the epoch of the
// newest owner object.
//
// The broker that has committed a renewal writes its object. Another one does so only after so long
// that the first must have failed. If each wrote at once, brokers with separate copies of the bucket
// would keep all of them current, and never find out.
func (o *Owner) maintain(ctx context.Context, img *metadata.Image, s *sight) (written int64, err error) {
	claim := img.RemoteOwner()
	age := o.ageOf(claim, s)
	switch {
	case s.has(claim) && age >= o.config.Grace:
		if claim = o.commitRenewal(ctx, claim); claim.Epoch == 0 {
			return s.newest.Epoch, nil
		}
	case s.has(claim):
		return s.newest.Epoch, nil
	case claim != o.renewal.proposed && age < 2*(o.config.Grace+o.interval):
		return s.newest.Epoch, nil
	}
	if err := o.put(ctx, img, claim); err != nil {
		return s.newest.Epoch, err
	}
	o.deleteOwners(ctx, s.epochs[:max(0, len(s.epochs)+1-ownersKept)])
	return claim.Epoch, nil
}

// ageOf returns for how long this process has known a claim. A copy of the cluster that starts later
// than the original thus renews later, and is the one that is fenced. A claim that was overdue when
// the process started counts as due, so that a cluster which never runs for long renews too.
func (o *Owner) ageOf(claim metadata.RemoteOwner, s *sight) time.Duration {
	r := &o.renewal
	if r.epoch != claim.Epoch {
		r.since = time.Now()
		if r.epoch == 0 && time.Since(renewedAt(s)) > 2*(o.config.Grace+o.interval) {
			r.since = r.since.Add(-o.config.Grace)
		}
		r.epoch = claim.Epoch
	}
	return time.Since(r.since)
}

// commitRenewal returns the claim that follows the given one, or zero if another broker was first or
// the controller did not respond. The bucket stays ours in both cases.
func (o *Owner) commitRenewal(ctx context.Context, claim metadata.RemoteOwner) metadata.RemoteOwner {
	if o.renewal.proposed.Previous != claim.ID {
		o.renewal.proposed = metadata.RemoteOwner{Epoch: claim.Epoch + 1, ID: ids.NewUUID(), Previous: claim.ID, Claimed: claim.Claimed, Keep: claim.Keep}
	}
	if err := o.commit(ctx, claim.Epoch, o.renewal.proposed); err != nil {
		o.config.Logger.Debug("did not renew the claim on the bucket", "err", err)
		return metadata.RemoteOwner{}
	}
	return o.renewal.proposed
}

func (o *Owner) commit(ctx context.Context, previous int64, claim metadata.RemoteOwner) error {
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	return o.config.Controller.CommitOwner(ctx, previous, claim)
}

// put writes the object of a claim. It fails with errChanged if that epoch has one.
func (o *Owner) put(ctx context.Context, img *metadata.Image, claim metadata.RemoteOwner) error {
	err := o.config.Bucket.PutOwner(ctx, bucket.Owner{
		Epoch:     claim.Epoch,
		ID:        claim.ID,
		ClusterID: img.ClusterID(),
		WrittenMs: time.Now().UnixMilli(),
	})
	if errors.Is(err, fs.ErrExist) {
		return errChanged
	}
	return err
}

// deleteOwners deletes old owner objects. Those that it cannot delete are left to the next renewal.
func (o *Owner) deleteOwners(ctx context.Context, epochs []int64) {
	if len(epochs) == 0 {
		return
	}
	keys := make([]string, len(epochs))
	for i, epoch := range epochs {
		keys[i] = bucket.OwnerKey(epoch)
	}
	if err := o.config.Bucket.Delete(ctx, keys); err != nil && ctx.Err() == nil {
		o.config.Logger.Warn("cannot delete old owner objects; the next renewal tries again", "err", err)
	}
}
