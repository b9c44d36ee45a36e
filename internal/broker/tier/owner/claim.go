package owner

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// sides has the valid values of bucketclaim.Command.Keep.
var sides = map[string]metadata.Side{
	"":                     metadata.KeepBoth,
	bucketclaim.KeepBucket: metadata.KeepBucket,
	bucketclaim.KeepLocal:  metadata.KeepLocal,
}

// hasRecords reports whether the bucket must have records of a partition.
func hasRecords(log metadata.RemoteLog) bool { return !log.Detached && log.Start < log.End }

func anyHasRecords(img *metadata.Image) bool {
	for _, log := range img.RemoteLogs() {
		if hasRecords(log) {
			return true
		}
	}
	return false
}

// claimIfUnused claims a bucket that is not ours if that can harm nobody: it is new, or was emptied
// when no partition had records there. It also commits such a claim that another broker has written,
// or this one before a crash. It returns nil if it has done neither, and errChanged if it has.
func (o *Owner) claimIfUnused(ctx context.Context, img *metadata.Image, s *sight) error {
	claim := img.RemoteOwner()
	next := metadata.RemoteOwner{Epoch: claim.Epoch + 1, ID: s.newest.ID, Claimed: claim.Claimed}
	unowned := len(s.epochs) == 0
	uncommitted := len(s.epochs) == 1 && s.newest.Epoch == next.Epoch && s.newest.ClusterID == img.ClusterID()
	if !unowned && !uncommitted || anyHasRecords(img) {
		return nil
	}
	// Commits are written only under a committed claim. If the metadata does not have that claim, it
	// is older than the bucket, and the logs there are not its own to overwrite.
	if uncommitted || claim.Epoch == 0 {
		if used, err := o.config.Bucket.HasCommits(ctx); err != nil {
			return err
		} else if used {
			return o.checkUnchanged(ctx, claim)
		}
	}
	if other, err := o.otherBackup(ctx, img); err != nil || other != nil {
		return err
	}
	if unowned {
		next.ID = ids.NewUUID()
		if err := o.put(ctx, img, next, 0); err != nil {
			return err
		}
	}
	if err := o.commitClaim(ctx, claim, next); err != nil {
		return err
	}
	return errChanged
}

// checkUnchanged returns errChanged if the metadata has another claim by now.
func (o *Owner) checkUnchanged(ctx context.Context, claim metadata.RemoteOwner) error {
	img, err := o.currentImage(ctx)
	if err == nil && img.RemoteOwner() != claim {
		return errChanged
	}
	return err
}

// commitClaim returns once this broker's metadata has next. It fails with errChanged if another
// claim or a renewal has replaced previous.
func (o *Owner) commitClaim(ctx context.Context, previous, next metadata.RemoteOwner) error {
	commitErr := o.commit(ctx, previous.Epoch, next)
	img, err := o.currentImage(ctx)
	switch {
	case err != nil:
		return err
	case commitErr == nil || img.RemoteOwner() == next:
		return nil
	case img.RemoteOwner() != previous:
		return errChanged
	}
	return commitErr
}

// Do carries out an operator's command, and returns what the bucket was before it.
func (o *Owner) Do(ctx context.Context, cmd bucketclaim.Command) (bucketclaim.Preview, error) {
	keep, valid := sides[cmd.Keep]
	if !valid {
		return bucketclaim.Preview{}, fmt.Errorf("the side to keep is %q, but must be %s or %s: %w",
			cmd.Keep, bucketclaim.KeepBucket, bucketclaim.KeepLocal, kerr.InvalidRequest)
	}
	preview, err := o.preview(ctx)
	if err == nil && preview.State != bucketclaim.Ours {
		err = o.checkNoOtherBackup(ctx)
	}
	switch {
	case err != nil || !cmd.Claim:
		return preview, err
	case preview.Missing > 0 && !cmd.AcceptLoss:
		return preview, fmt.Errorf("bucket %s lacks the uploaded records of %s; "+
			"correct remote.storage.url or restore the objects, or go on without them with --accept-loss: %w",
			o.config.URL, prose.Count(preview.Missing, "partition"), kerr.PolicyViolation)
	}
	if err := o.takeTurn(ctx); err != nil {
		return preview, err
	}
	defer o.endTurn()
	terms := metadata.RemoteOwner{Keep: keep, AcceptLoss: cmd.AcceptLoss, Restored: preview.Restored}
	if err := repeat(func() error { return o.claimLocked(ctx, terms) }); err != nil {
		return preview, fmt.Errorf("cannot claim bucket %s; run the command again: %w", o.config.URL, err)
	}
	o.config.Logger.Warn("an operator has claimed the bucket", "url", o.config.URL, "was", preview.State, "owner", preview.Owner,
		"missing_partitions", preview.Missing, "keep", cmd.Keep)
	o.lookLocked(ctx)
	return preview, o.Check()
}

// claimLocked writes and commits an owner object after all others. It fills in the epochs and the id
// of next. The caller holds turn.
func (o *Owner) claimLocked(ctx context.Context, next metadata.RemoteOwner) error {
	img, err := o.currentImage(ctx)
	if err != nil {
		return err
	}
	s, err := o.see(ctx)
	if err != nil {
		return err
	}
	previous := img.RemoteOwner()
	next.Epoch = max(previous.Epoch, s.lastEpoch()) + 1
	next.Claimed = next.Epoch
	next.ID = ids.NewUUID()
	if err := o.put(ctx, img, next, 0); err != nil {
		return err
	}
	return o.commitClaim(ctx, previous, next)
}
