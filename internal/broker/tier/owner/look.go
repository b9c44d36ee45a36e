package owner

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// roundsMax bounds how often a look or a claim begins again because the owner has changed under it.
const roundsMax = 8

// errChanged means that the bucket or the metadata has changed since it was read.
var errChanged = errors.New("the owner keeps changing")

// A sight is the owner objects of the bucket at one time.
type sight struct {
	epochs []int64      // ascending
	newest bucket.Owner // zero if there is none, or if it is unreadable
	// unreadable is why the newest object cannot be read, if trying again will not help.
	unreadable error
}

func (s *sight) lastEpoch() int64 {
	if len(s.epochs) == 0 {
		return 0
	}
	return s.epochs[len(s.epochs)-1]
}

// has reports whether the newest object is that of the claim.
func (s *sight) has(claim metadata.RemoteOwner) bool {
	return claim.Epoch > 0 && s.newest.Epoch == claim.Epoch && s.newest.ID == claim.ID
}

// precedes reports whether the claim is a renewal of the newest object.
func (s *sight) precedes(claim metadata.RemoteOwner) bool {
	return !claim.Previous.IsZero() && s.newest.Epoch == claim.Epoch-1 && s.newest.ID == claim.Previous
}

// state returns one of the states of a bucketclaim.Preview.
func (s *sight) state(img *metadata.Image) string {
	switch claim := img.RemoteOwner(); {
	case s.has(claim) || s.precedes(claim):
		return bucketclaim.Ours
	case len(s.epochs) == 0:
		return bucketclaim.Unowned
	case s.unreadable != nil:
		return bucketclaim.Unreadable
	case s.newest.ClusterID != img.ClusterID():
		return bucketclaim.OtherCluster
	}
	return bucketclaim.Diverged
}

// see reads the newest owner object.
func (o *Owner) see(ctx context.Context) (s sight, err error) {
	if s.epochs, err = o.config.Bucket.OwnerEpochs(ctx); err != nil || len(s.epochs) == 0 {
		return s, err
	}
	s.newest, err = o.config.Bucket.Owner(ctx, s.lastEpoch())
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return s, fmt.Errorf("%w: %w", errChanged, err)
	case bucket.IsLost(err) || errors.Is(err, bucket.ErrNewerFormat) || errors.Is(err, objstore.ErrArchived):
		s.unreadable = err
		return s, nil
	}
	return s, err
}

// lookLocked compares the bucket with the metadata, claims or renews if that is due, and publishes
// the outcome. The caller holds turn.
func (o *Owner) lookLocked(caller context.Context) {
	ctx, cancel := context.WithTimeout(caller, lookTimeout)
	defer cancel()
	o.looks.Add(1)
	v := o.verdict()
	v.at = time.Now()
	v.problem = repeat(func() error { return o.compare(ctx, &v) })
	if v.problem != nil && !errors.Is(v.problem, ErrNotOurs) {
		if caller.Err() != nil {
			o.looks.Add(-1) // it has found nothing out, so those who wait for their turn must look
			return
		}
		v.problem = fmt.Errorf("cannot check the owner of bucket %s: %w", o.config.URL, v.problem)
	}
	o.publish(v)
}

// repeat calls round again while it fails with errChanged.
func repeat(round func() error) (err error) {
	for range roundsMax {
		if err = round(); !errors.Is(err, errChanged) {
			break
		}
	}
	return err
}

// compare is one round of a look. It updates v with what it learns.
func (o *Owner) compare(ctx context.Context, v *verdict) error {
	img := o.config.Image()
	if !img.HasTiering() {
		return errNoTiering
	}
	s, err := o.see(ctx)
	if err != nil {
		return err
	}
	claim := img.RemoteOwner()
	if s.state(img) == bucketclaim.Ours {
		v.verified = claim
		err = o.maintain(ctx, img, &s)
		v.written = s.newest.Epoch
		v.established = o.hasJoined(&s) && !s.onProbation()
		if errors.Is(err, errChanged) || ctx.Err() != nil {
			return err
		}
		// The bucket is still ours. If it is full, only deletions can make space for the renewal.
		v.unrenewed = err
		return nil
	}
	// This broker's metadata may be behind. The difference is real only if the claim that was read
	// before the bucket is still the current one after it.
	v.verified = metadata.RemoteOwner{}
	if img, err = o.currentImage(ctx); err != nil {
		return err
	}
	if img.RemoteOwner() != claim {
		return errChanged
	}
	if err := o.claimIfUnused(ctx, img, &s); err != nil {
		return err
	}
	if err := o.contest(ctx, img, &s); err != nil {
		return err
	}
	return o.notOurs(img, &s)
}

var errNoTiering = fmt.Errorf("tiered storage needs %s %d; upgrade every node and run moldau cluster upgrade",
	metadata.VersionFeature, metadata.TieringVersion)

// currentImage returns metadata that has everything that was committed before the call.
func (o *Owner) currentImage(ctx context.Context) (*metadata.Image, error) {
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	if err := o.config.CatchUp(ctx); err != nil {
		return nil, fmt.Errorf("this broker's metadata may be stale, and no controller responds: %w", err)
	}
	return o.config.Image(), nil
}

// notOurs returns the cause and the way out for a bucket that is not the cluster's.
func (o *Owner) notOurs(img *metadata.Image, s *sight) error {
	const claim = "run moldau cluster claim-bucket"
	var cause, advice string
	switch state := s.state(img); {
	case state == bucketclaim.Unowned && img.RemoteOwner().Epoch == 0:
		cause = "has remote logs or a backup of an unknown owner"
		advice = "give this cluster a prefix of its own in remote.storage.url, or, if no other cluster uses this one, " + claim
	case state == bucketclaim.Unowned:
		cause = "has no owner object, although this cluster has uploaded records"
		advice = "check that remote.storage.url is right and the same on all brokers; if the bucket was emptied, restore its objects, or " + claim
	case state == bucketclaim.Unreadable:
		cause = fmt.Sprintf("has an unknown owner (%v)", s.unreadable)
		advice = "if no other cluster uses it, " + claim
	case state == bucketclaim.OtherCluster:
		cause = fmt.Sprintf("belongs to cluster %s, which last renewed its claim at %s", s.newest.ClusterID, renewedAt(s).Format(time.RFC3339))
		advice = "give this cluster a prefix of its own in remote.storage.url, or, if that cluster is gone for good, " + claim +
			"; to get it back from its backup instead, see docs/operate/backup.md#a-lost-site"
	case s.newest.Epoch < img.RemoteOwner().Epoch:
		cause = fmt.Sprintf("has an old claim of this cluster, of %s: brokers use different buckets, or it was restored from a copy", renewedAt(s).Format(time.RFC3339))
		advice = "give all brokers the same remote.storage.url, with a directory on a file system that they share; if the problem remains, " + claim
	default:
		cause = fmt.Sprintf("has a claim of %s with this cluster's id that the metadata lacks: a copy of this cluster uses it, "+
			"the metadata was restored from a backup, or brokers use different buckets", renewedAt(s).Format(time.RFC3339))
		advice = "check that all brokers use the same bucket, and " + claim + " on the one cluster that is to keep it"
	}
	return fmt.Errorf("bucket %s %s, so %w; %s", o.config.URL, cause, ErrNotOurs, advice)
}

func renewedAt(s *sight) time.Time { return time.UnixMilli(s.newest.WrittenMs).UTC() }
