package owner

import (
	"context"
	"errors"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// probationRenewals is how many renewals a cluster makes on probation after it has restarted.
//
// A cluster that restarts cannot be told from a copy of its disks, and either may renew first. The one
// that does is on probation, and deletes nothing. If the other one turns up in that time, it contests
// the claim, which stops both until the operator chooses.
const probationRenewals = 3

// onProbation reports whether the newest object can still be contested.
func (s *sight) onProbation() bool {
	return s.newest.Resumed > 0 && s.newest.Epoch <= s.newest.Resumed+probationRenewals
}

// contest fences a cluster that is on probation, if this one has the claim from which that has resumed,
// or a later one. It returns errChanged if the bucket has changed.
//
// It writes an owner object that no metadata has. That takes the epoch of the other cluster's next
// renewal, so the bucket decides whether the probation has ended.
func (o *Owner) contest(ctx context.Context, img *metadata.Image, s *sight) error {
	epoch := img.RemoteOwner().Epoch
	if s.state(img) != bucketclaim.Diverged || !s.onProbation() || epoch < s.newest.Resumed || epoch > s.newest.Epoch {
		return nil
	}
	err := o.put(ctx, img, metadata.RemoteOwner{Epoch: s.newest.Epoch + 1, ID: ids.NewUUID()}, 0)
	if err != nil && !errors.Is(err, errChanged) {
		o.config.Logger.Warn("cannot fence a copy of this cluster that has taken the bucket; stop that copy", "err", err)
		return nil
	}
	return errChanged
}
