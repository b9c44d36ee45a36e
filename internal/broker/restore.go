package broker

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/restore"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// restoreCacheBytes bounds the manifests, pages and indexes that Restore keeps of each bucket.
const restoreCacheBytes = 16 << 20

// RestoreOptions says how to restore a cluster.
type RestoreOptions = restore.Options

// Restore prepares a node that has never run as one of a cluster that is restored from a backup (ADR 0066).
// It must be called for each founding controller, and may be called again until the cluster starts.
func Restore(ctx context.Context, cfg *config.Broker, deps Deps, opts RestoreOptions) (backupapi.Restore, error) {
	if cfg.ExpectedCluster != "" {
		return backupapi.Restore{}, fmt.Errorf("expected.cluster.id is %s, but a restore founds a new cluster; "+
			"remove the setting from every node, restore and start them, and then set it to the new cluster's id", cfg.ExpectedCluster)
	}
	if cfg.Remote.URL == "" || cfg.Roles.Broker && !cfg.Remote.Enabled {
		return backupapi.Restore{}, errors.New("a restored cluster needs a bucket; set remote.storage.url and backup.enable=true on every node, " +
			"with the URL of --from if the old cluster is gone for good, and with an empty prefix otherwise")
	}
	from, err := cfg.RemoteAt(opts.From)
	if err != nil || opts.From == "" {
		return backupapi.Restore{}, errors.New("--from must be s3://BUCKET/PREFIX or file:///PATH, without credentials or parameters")
	}
	inside, outside := from.Contains(&cfg.Remote), cfg.Remote.Contains(&from)
	if inside != outside {
		return backupapi.Restore{}, fmt.Errorf("remote.storage.url, %s, and --from, %s, lie one inside the other; give the new cluster a prefix beside the backup",
			cfg.Remote.URL, opts.From)
	}
	store := deps.Bucket
	if store == nil {
		if store, err = cfg.Remote.Open(deps.OpenS3); err != nil {
			return backupapi.Restore{}, err
		}
		defer closeStore(store)
	}
	open := func(url string) (objstore.Store, error) { return openOtherBucket(cfg, deps, url) }
	options := bucket.Options{CacheBytes: restoreCacheBytes, Key: cfg.Backup.Key, Open: open}
	c := &restore.Cluster{Options: opts, Config: cfg, FS: deps.FS, Target: bucket.NewWithOptions(store, options)}
	if c.Source = c.Target; !inside {
		source, err := open(opts.From)
		if err != nil {
			return backupapi.Restore{}, fmt.Errorf("--from: %w", err)
		}
		defer closeStore(source)
		c.Source = bucket.NewWithOptions(source, options)
	}
	return c.Restore(ctx)
}

func closeStore(store objstore.Store) {
	if c, ok := store.(io.Closer); ok {
		_ = c.Close() // every write has been acknowledged
	}
}

// readFounding is the step that reads what Restore has left for a controller.
func (b *Broker) readFounding(context.Context) error {
	if b.controllerRole == nil {
		return nil
	}
	founding, err := restore.ReadFounding(b.deps.FS, b.cfg.MetadataLogDir)
	if err != nil || founding == nil {
		return err
	}
	if want := b.cfg.ClusterID; want != "" && want != founding.ClusterID {
		return fmt.Errorf("moldau restore has prepared %s for cluster %s, but CLUSTER_ID is %s; set CLUSTER_ID to %[2]s, or restore again with that one",
			b.cfg.MetadataLogDir, founding.ClusterID, want)
	}
	if want := b.cfg.ExpectedCluster; want != "" && want != founding.ClusterID {
		return fmt.Errorf("moldau restore has prepared %s for the new cluster %s, but expected.cluster.id is %s; to run the restored cluster, set expected.cluster.id=%[2]s on every node",
			b.cfg.MetadataLogDir, founding.ClusterID, want)
	}
	b.controllerRole.restored = founding
	b.newCluster = founding.ClusterID
	return nil
}

// settleFounding is the step that stops a node whose restore the cluster has not begun with.
func (b *Broker) settleFounding(ctx context.Context) error {
	c := b.controllerRole
	if c == nil || c.restored == nil {
		return nil
	}
	if err := c.awaitFounding(ctx); err != nil {
		return err
	}
	return c.restored.Settle(b.deps.FS, b.metadata.Image())
}

// finishRestore is the step that keeps a broker from serving until the topics of a restore exist.
func (b *brokerRole) finishRestore(ctx context.Context) error { return b.restoreNode().Finish(ctx) }

// restoreTopic carries out backupapi.OpRestoreTopic.
func (b *brokerRole) restoreTopic(ctx context.Context, cmd backupapi.Command) (backupapi.Restore, error) {
	return b.restoreNode().RestoreTopic(ctx, cmd)
}

func (b *brokerRole) restoreNode() *restore.Node {
	return &restore.Node{
		ID:         b.cfg.NodeID,
		Bucket:     b.remote.bucket,
		Config:     b.current.Load,
		Image:      b.metadata.Image,
		CatchUp:    b.quorum.ReadIndex,
		CheckOwner: b.remote.recheckOwner,
		Controller: b.remote.client,
		Logger:     b.deps.Logger,
	}
}
