package bucket

import (
	"context"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// An Owner is one claim to a bucket, or one renewal of it. The bucket belongs to the cluster whose
// metadata has the ID of the newest.
type Owner struct {
	Epoch     int64    `json:"epoch"` // from 1
	ID        ids.UUID `json:"id"`
	ClusterID string   `json:"clusterId"`
	WrittenMs int64    `json:"writtenMs"` // wall clock time, for messages
	// Resumed is the last epoch from before the cluster was restarted as a whole, or 0 if it has
	// claimed the bucket since.
	Resumed int64 `json:"resumed,omitempty"`
	// RenewalMs is the time between two renewals while the cluster runs.
	RenewalMs int64 `json:"renewalMs,omitempty"`
	// Restore is set in the claim that a restore makes for a new cluster. ID is also that of its plan.
	Restore bool `json:"restore,omitempty"`
}

// PutOwner writes an owner object. The error matches fs.ErrExist if its epoch has one.
func (b *Bucket) PutOwner(ctx context.Context, o Owner) error {
	return b.store.Create(ctx, OwnerKey(o.Epoch), encodeDocument(kindOwner, &o))
}

// OwnerEpochs returns the epochs of the owner objects, in ascending order.
func (b *Bucket) OwnerEpochs(ctx context.Context) ([]int64, error) {
	return b.listNumbered(ctx, ownersDir)
}

// Owner returns the owner object of an epoch.
func (b *Bucket) Owner(ctx context.Context, epoch int64) (Owner, error) {
	var o Owner
	if err := b.getDocument(ctx, OwnerKey(epoch), kindOwner, &o); err != nil {
		return Owner{}, err
	}
	if o.Epoch != epoch {
		return Owner{}, damaged(OwnerKey(epoch), errOtherObject)
	}
	return o, nil
}
