package backup

import (
	"context"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/tier"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// Config connects a Service to its broker. Functions without a context must not block.
type Config struct {
	Node ids.NodeID
	// Settings returns the broker's current configuration.
	Settings func() *config.Broker
	// Bucket may be nil if backups are not enabled.
	Bucket *bucket.Bucket
	// CheckOwner returns an error unless the bucket is known to be this cluster's.
	CheckOwner func() error
	Tier       *tier.Service

	Gate      *partition.Gate
	Partition func(ids.TopicID, int32) (*partition.Partition, error)

	Image func() *metadata.Image
	// CatchUp waits until Image has every change that was committed before the call.
	CatchUp    func(context.Context) error
	Controller Controller
	// Send makes a request to another broker, over connections that carry nothing else. It is nil on a lone node.
	Send func(context.Context, ids.NodeID, kmsg.Request) (kmsg.Response, error)

	// Housekeeping returns what is wrong with the upkeep of the points that have been taken. It may be nil.
	Housekeeping func() error
	Logger       *slog.Logger
}

// Controller commits changes of the backup. See controller.RemoteClient.
type Controller interface {
	CommitBackup(context.Context, metadata.Backup, ...metadata.BackupTopicRecord) (metadata.Backup, error)
}

// requestTimeout bounds a request to the controller or to another broker.
const requestTimeout = 10 * time.Second

// catchUp returns an image with every change that was committed before the call.
func (c *Config) catchUp(ctx context.Context) (*metadata.Image, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := c.CatchUp(ctx); err != nil {
		return nil, voidf("waiting for the controller: %v", err)
	}
	return c.Image(), nil
}

// A coverage says where the records of a topic go, or why they are left out.
type coverage struct {
	area    bucket.Area
	omitted bucket.Omission
}

func (c *Config) coverage(img *metadata.Image, t *metadata.Topic) coverage {
	settings := c.Settings()
	wanted := settings.TopicBackup(t.Name, topicConfigs(img, t))
	entry, _ := img.BackupTopic(t.ID)
	switch {
	case !wanted.Enabled || entry.Purge:
		return coverage{omitted: bucket.OptedOut}
	case wanted.Encrypted && settings.Backup.Key == nil:
		return coverage{omitted: bucket.NoKey}
	case wanted.Encrypted:
		return coverage{area: bucket.Secrets}
	case img.IsTiered(t.ID):
		return coverage{area: bucket.Tiered}
	}
	return coverage{area: bucket.Backup}
}

func topicConfigs(img *metadata.Image, t *metadata.Topic) map[string]string {
	return img.Config(metadata.ConfigResource{Type: metadata.ResourceTopic, Name: t.Name})
}

// isListed reports whether the metadata keeps the objects of a topic for the coming points.
func isListed(img *metadata.Image, id ids.TopicID) bool {
	entry, ok := img.BackupTopic(id)
	return ok && entry.Last == 0 && !entry.Purge
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
