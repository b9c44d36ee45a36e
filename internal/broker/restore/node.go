package restore

import (
	"context"
	"log/slog"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// Controller is the part of controller.RemoteClient that restores need.
type Controller interface {
	RestoreTopic(ctx context.Context, t controller.RestoredTopic) error
	CommitBackup(ctx context.Context, next metadata.Backup, topics ...metadata.BackupTopicRecord) (metadata.Backup, error)
}

// A Node is a running broker, as restores see it.
type Node struct {
	ID     ids.NodeID
	Bucket *bucket.Bucket // nil if the broker has none; CheckOwner fails then
	Config func() *config.Broker
	Image  func() *metadata.Image
	// CatchUp returns once Image has everything that was committed before the call.
	CatchUp func(context.Context) error
	// CheckOwner returns an error unless the broker may write to the bucket.
	CheckOwner func(context.Context) error
	Controller Controller
	Logger     *slog.Logger
}
