package broker

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/backup/expire"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/broker/replica"
	"github.com/moldau/moldau/internal/broker/tier"
	"github.com/moldau/moldau/internal/broker/tier/owner"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/remoteread"
)

var errNoBucket = errors.New("this broker has no bucket; set remote.log.storage.system.enable and remote.storage.url as on the others, and restart it")

// remoteStorage is a broker's part of tiered storage. A broker without a bucket has one too, because it
// can be given tiered partitions, whose local records it still serves.
type remoteStorage struct {
	// These six are nil if the broker has no bucket.
	store   *objstore.Meter
	bucket  *bucket.Bucket
	owner   *owner.Owner
	probe   *bucketProbe
	checker *tier.Checker
	expiry  *expire.Service

	client   *controller.RemoteClient
	tasks    *tier.Service
	restorer *replica.Restorer
	reader   *remoteread.Reader // nil until the partitions are started
}

// openRemote creates the components of tiered storage. It makes no request, and starts nothing.
func (b *brokerRole) openRemote(context.Context) error {
	r := &remoteStorage{}
	send := func(ctx context.Context, caller controller.Caller, req kmsg.Request) kmsg.Response {
		return b.forward.Do(ctx, caller, req)
	}
	r.client = controller.NewRemoteClient(b.cfg.NodeID, func() int64 { return b.metadata.epoch.Load() }, send)
	r.client.Coordinators = map[string]controller.Replication{
		config.OffsetsTopic:      replicationOf(b.cfg.OffsetsTopicLayout()),
		config.TransactionsTopic: replicationOf(b.cfg.TransactionsTopicLayout()),
		share.Topic:              replicationOf(b.cfg.ShareTopicLayout()),
	}
	if b.cfg.Remote.Enabled {
		if err := b.openBucket(r); err != nil {
			return err
		}
	}
	r.restorer = replica.NewRestorer(r.bucket, b.deps.Logger)
	r.tasks = tier.New(tier.Config{
		Node:          b.cfg.NodeID,
		Bucket:        r.bucket,
		Controller:    r.client,
		CheckOwner:    r.checkOwner,
		MayDelete:     func() bool { return r.owner != nil && r.owner.MayDelete() },
		Owner:         func() metadata.RemoteOwner { return b.metadata.Image().RemoteOwner() },
		HasValidLease: b.hasValidLease,
		Pins:          r.pins(),
		Settings:      b.tierSettings,
		Logger:        b.deps.Logger,
	})
	b.remote = r
	return nil
}

func replicationOf(t config.InternalTopic) controller.Replication {
	return controller.Replication{Replicas: int(t.ReplicationFactor), MinISR: t.Configs["min.insync.replicas"]}
}

func (b *brokerRole) openBucket(r *remoteStorage) error {
	cfg := &b.cfg.Remote
	store := b.deps.Bucket
	if store == nil {
		var err error
		if store, err = cfg.Open(b.deps.OpenS3); err != nil {
			return err
		}
		if c, ok := store.(io.Closer); ok {
			b.onStop(func(context.Context) error { return c.Close() })
		}
	}
	r.store = objstore.Metered(store)
	r.probe = newBucketProbe(r.store)
	r.bucket = b.newBucket(r.store, cfg.IndexCacheBytes)
	r.checker = tier.NewChecker(tier.CheckerConfig{
		Bucket: r.bucket,
		Image:  func() *metadata.Image { return b.metadata.Image() },
		OnLoss: func(key bucket.Partition) { r.tasks.SuspectLoss(key) },
		Logger: b.deps.Logger,
	})
	r.owner = owner.New(owner.Config{
		Node:       b.cfg.NodeID,
		Bucket:     r.bucket,
		URL:        cfg.URL,
		Image:      func() *metadata.Image { return b.metadata.Image() },
		CatchUp:    func(ctx context.Context) error { return b.quorum.ReadIndex(ctx) },
		Controller: r.client,
		Interval:   cfg.TaskInterval,
		Grace:      cfg.Grace,
		OnChange:   func() { r.tasks.Wake() },
		Logger:     b.deps.Logger,
	})
	r.expiry = b.newExpiry(r)
	return nil
}

// newBucket returns a view of the broker's store with a cache of its own.
func (b *brokerRole) newBucket(store objstore.Store, cacheBytes int64) *bucket.Bucket {
	openOther := func(url string) (objstore.Store, error) { return openOtherBucket(b.cfg, b.deps, url) }
	return bucket.NewWithOptions(store, bucket.Options{CacheBytes: cacheBytes, Key: b.cfg.Backup.Key, Open: openOther})
}

// openOtherBucket opens a bucket that restored topics borrow from.
func openOtherBucket(cfg *config.Broker, deps Deps, url string) (objstore.Store, error) {
	if deps.OtherBucket != nil {
		return deps.OtherBucket(url)
	}
	other, err := cfg.RemoteAt(url)
	if err != nil {
		return nil, err
	}
	return other.Open(deps.OpenS3)
}

func (b *brokerRole) tierSettings() tier.Settings {
	cfg := b.current.Load()
	return tier.Settings{
		TaskInterval:       cfg.Remote.TaskInterval,
		Grace:              cfg.Remote.Grace,
		Copiers:            cfg.Remote.Copiers,
		CopyBytesPerSecond: cfg.Remote.CopyBytesPerSecond,
		Cleaner:            cfg.Cleaner,
		CleanupPaused:      cfg.RollbackUnconfirmed,
	}
}

// startRemote starts tiering. It does not wait for the bucket, since local traffic needs none.
func (b *brokerRole) startRemote(context.Context) error {
	r := b.remote
	r.tasks.Start()
	b.onStop(func(context.Context) error { r.tasks.Stop(); return nil })
	if r.owner == nil {
		return nil
	}
	r.owner.Start()
	r.expiry.Start()
	ctx, cancel := context.WithCancel(context.Background())
	probed := make(chan struct{})
	go func() {
		defer close(probed)
		b.probeBucket(ctx)
	}()
	b.onStop(func(context.Context) error {
		cancel()
		<-probed
		r.expiry.Stop()
		r.owner.Stop()
		r.checker.Stop()
		return nil
	})
	return nil
}

// probeBucket logs what keeps the broker from using its bucket.
func (b *brokerRole) probeBucket(ctx context.Context) {
	for _, problem := range objstore.Probe(ctx, b.remote.store) {
		if ctx.Err() == nil {
			b.deps.Logger.Error("the bucket cannot be used for tiered storage", "url", b.cfg.Remote.URL, "cause", problem.String())
		}
	}
}

// checkOwner returns an error unless the broker may write to the bucket.
func (r *remoteStorage) checkOwner() error {
	if r.owner == nil {
		return errNoBucket
	}
	return r.owner.Check()
}

// recheckOwner is checkOwner with a new look at a bucket that was the cluster's at the last one.
func (r *remoteStorage) recheckOwner(ctx context.Context) error {
	if err := r.checkOwner(); err != nil {
		return err
	}
	return r.owner.Recheck(ctx)
}

// mayDeleteUploaded reports whether local copies of uploaded records may be deleted.
func (r *remoteStorage) mayDeleteUploaded() bool { return r.owner != nil && r.owner.MayDeleteLocal() }

// checkUploaded implements log.StoreConfig.CheckUploaded. Logs call it only after mayDeleteUploaded,
// so there is a bucket.
func (b *Broker) checkUploaded(l *log.Log, from, end ids.Offset) log.Presence {
	return b.brokerRole.remote.checker.Presence(l, from, end)
}

// bucketProblem returns what is wrong with the broker's bucket, or nil.
// withStrays adds the problems of objects that belong to no tiered partition.
func (r *remoteStorage) bucketProblem(withStrays bool) error {
	if r.owner == nil {
		return nil
	}
	if !withStrays {
		return r.owner.Check()
	}
	return cmp.Or(r.owner.Check(), r.owner.CleanupProblem(), r.owner.StrayProblem())
}

// problem returns what is wrong with a tiered partition on this broker, or nil. A failed read
// comes last, because it knows only one offset.
func (r *remoteStorage) problem(topic ids.TopicID, number int32) error {
	problem := cmp.Or(r.restorer.Problem(topic, number), r.tasks.Problem(topic, number))
	if problem == nil && r.checker != nil {
		problem = r.checker.Problem(topic, number)
	}
	return cmp.Or(problem, r.reader.Problem(topic, number))
}
