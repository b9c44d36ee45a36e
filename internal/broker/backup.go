package broker

import (
	"context"

	"github.com/moldau/moldau/internal/broker/backup"
	"github.com/moldau/moldau/internal/broker/partition"
)

// newBackup returns the service that takes restore points, and closes gate for them. It must follow the
// table of partitions.
func (b *brokerRole) newBackup(gate *partition.Gate) *backup.Service {
	r := b.remote
	cfg := backup.Config{
		Node:       b.cfg.NodeID,
		Settings:   b.current.Load,
		Bucket:     r.bucket,
		CheckOwner: r.checkOwner,
		Tier:       r.tasks,
		Gate:       gate,
		Partition:  b.table.ByID,
		Image:      b.metadata.Image,
		CatchUp:    func(ctx context.Context) error { return b.quorum.ReadIndex(ctx) },
		Controller: r.client,
		Logger:     b.deps.Logger,
	}
	if r.expiry != nil {
		cfg.Housekeeping = r.expiry.Problem
	}
	if b.nodes != nil {
		client := b.newBrokerClient()
		b.onStop(func(context.Context) error { client.Close(); return nil })
		cfg.Send = client.Request
	}
	return backup.New(cfg)
}

func (b *brokerRole) startBackup(context.Context) error {
	b.backup.Start()
	b.onStop(func(context.Context) error { b.backup.Stop(); return nil })
	return nil
}
