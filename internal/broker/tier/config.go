package tier

import (
	"context"
	"log/slog"
	"time"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
)

// Config connects a Service to its broker. Its functions must not block.
type Config struct {
	Node ids.NodeID
	// Bucket is nil if the broker has none. CheckOwner must then always fail.
	Bucket     *bucket.Bucket
	Controller Controller
	// CheckOwner returns an error unless the bucket is known to be this cluster's.
	CheckOwner func() error
	// MayDelete reports whether objects may be deleted, which takes longer after a start.
	MayDelete func() bool
	// Owner returns the cluster's claim on the bucket.
	Owner func() metadata.RemoteOwner
	// HasValidLease reports whether no other broker can lead yet what this one leads.
	HasValidLease func() bool
	// Pins is nil if the broker has no bucket.
	Pins     Pins
	Settings func() Settings
	Logger   *slog.Logger
}

// Controller commits changes of remote logs. See controller.RemoteClient.
type Controller interface {
	Commit(context.Context, controller.RemoteCommit) error
	RaiseStart(context.Context, metadata.RemotePartition, ids.LeaderEpoch, ids.Offset) error
}

// Pins says which objects restore points need (ADR 0066).
type Pins interface {
	// Covers reports whether they may need any of a topic. It does not block.
	Covers(ids.TopicID) bool
	// Of returns the state of a partition in the oldest point.
	Of(context.Context, bucket.Partition) (bucket.Pin, error)
	// Interval is how often it is worth looking for objects that they no longer need.
	Interval() time.Duration
}

// Settings are the broker's current settings.
type Settings struct {
	// TaskInterval is the time between two steps of a task that has nothing to do.
	TaskInterval time.Duration
	// Grace is how long an object is kept once no manifest reaches it.
	Grace time.Duration
	// Copiers is the number of steps that run at a time.
	Copiers int
	// CopyBytesPerSecond limits the uploads of all partitions. It is negative for no limit.
	CopyBytesPerSecond int64
	Cleaner            log.CleanerConfig
	// CleanupPaused is set while topic configs may have reverted, so that none may delete records.
	CleanupPaused bool
}
