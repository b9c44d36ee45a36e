package broker

import (
	"context"

	"github.com/moldau/moldau/internal/broker/backup/expire"
	"github.com/moldau/moldau/internal/broker/tier"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// newExpiry returns what deletes old restore points. It runs even if backup.enable is not set, since
// that may have been.
func (b *brokerRole) newExpiry(r *remoteStorage) *expire.Service {
	return expire.New(expire.Config{
		Node:       b.cfg.NodeID,
		Bucket:     r.bucket,
		Image:      func() *metadata.Image { return b.metadata.Image() },
		Controller: r.client,
		CatchUp:    func(ctx context.Context) error { return b.quorum.ReadIndex(ctx) },
		CheckOwner: r.owner.Check,
		MayDelete:  r.owner.MayDelete,
		OnLoss:     func(p bucket.Partition) { b.backup.Invalidate(p) },
		Settings: func() expire.Settings {
			cfg := b.current.Load()
			return expire.Settings{
				Enabled:       cfg.Backup.Enabled,
				Retention:     cfg.Backup.Retention,
				Grace:         cfg.Remote.Grace,
				CleanupPaused: cfg.RollbackUnconfirmed,
			}
		},
		Logger: b.deps.Logger,
	})
}

func (r *remoteStorage) pins() tier.Pins {
	if r.expiry == nil {
		return nil
	}
	return r.expiry
}
