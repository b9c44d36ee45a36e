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

const (
	// ownersKept is how many owner objects a renewal leaves. With two, a single object is known to be
	// a claim: see claimIfUnused.
	ownersKept = 2
	// patienceIntervals is how long a broker waits before it concludes that no other one will renew
	// the claim. A running cluster does that at every second look.
	patienceIntervals = 4
	// keepRenewals is for how many renewals a claim's Keep holds. Leaders act on it at once, and a
	// conflict that turns up later is one that the operator has not seen.
	keepRenewals = 10
)

// RenewalInterval returns the time between two renewals of a running cluster, given its Config.Interval.
func RenewalInterval(interval time.Duration) time.Duration { return 2 * min(interval, intervalMax) }

// renewalState is what a broker remembers between looks.
type renewalState struct {
	epoch int64     // of the claim that it saw last
	since time.Time // when it first saw that one
	// proposed is this broker's last renewal. It is proposed again until the metadata has moved on.
	proposed metadata.RemoteOwner
}

// maintain renews the claim on a bucket that is ours, if that is due, and updates s.newest.
//
// A process that has just started waits, so that if it belongs to a copy of a running cluster, the
// original renews first and fences it.
//
// The broker that has committed a renewal writes its object. Another one does so only after so long
// that the first must have failed. If each wrote at once, brokers with separate copies of the bucket
// would keep all of them current, and never find out.
func (o *Owner) maintain(ctx context.Context, img *metadata.Image, s *sight) error {
	claim := img.RemoteOwner()
	age := o.ageOf(claim)
	overdue := age >= patienceIntervals*o.interval
	joined := o.hasJoined(s)
	switch {
	case s.has(claim) && (overdue || joined && age >= o.interval*3/2):
		if claim = o.commitRenewal(ctx, claim); claim.Epoch == 0 {
			return nil
		}
		o.ageOf(claim) // it ages from now, and not from the next look
	case s.has(claim):
		return nil
	case claim != o.renewal.proposed && !overdue:
		return nil
	}
	resumed := s.newest.Resumed
	if !joined {
		resumed = s.newest.Epoch
	}
	if err := o.put(ctx, img, claim, resumed); err != nil {
		return err
	}
	o.deleteOwners(ctx, s.epochs[:max(0, len(s.epochs)+1-ownersKept)])
	s.newest = bucket.Owner{Epoch: claim.Epoch, Resumed: resumed}
	return nil
}

// hasJoined reports whether the cluster has claimed or renewed a bucket that is ours since this
// process started. The claim that it started with proves nothing, because a copy has that too.
func (o *Owner) hasJoined(s *sight) bool { return s.newest.Epoch > o.startEpoch }

// ageOf returns for how long this process has known a claim.
func (o *Owner) ageOf(claim metadata.RemoteOwner) time.Duration {
	r := &o.renewal
	if r.epoch != claim.Epoch {
		r.since = time.Now()
		r.epoch = claim.Epoch
	}
	return time.Since(r.since)
}

// commitRenewal returns the claim that follows the given one, or zero if another broker was first or
// the controller did not respond. The bucket stays ours in both cases.
func (o *Owner) commitRenewal(ctx context.Context, claim metadata.RemoteOwner) metadata.RemoteOwner {
	if o.renewal.proposed.Previous != claim.ID {
		o.renewal.proposed = metadata.RemoteOwner{Epoch: claim.Epoch + 1, ID: ids.NewUUID(), Previous: claim.ID, Claimed: claim.Claimed}
		if claim.Epoch < claim.Claimed+keepRenewals {
			o.renewal.proposed.Keep = claim.Keep
		}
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

// put writes the object of a claim. It fails with errChanged if that epoch has one. See
// bucket.Owner for resumed.
func (o *Owner) put(ctx context.Context, img *metadata.Image, claim metadata.RemoteOwner, resumed int64) error {
	err := o.config.Bucket.PutOwner(ctx, bucket.Owner{
		Epoch:     claim.Epoch,
		ID:        claim.ID,
		ClusterID: img.ClusterID(),
		WrittenMs: time.Now().UnixMilli(),
		Resumed:   resumed,
		RenewalMs: RenewalInterval(o.interval).Milliseconds(),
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
