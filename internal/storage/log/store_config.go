package log

import (
	"log/slog"
	"runtime"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// StoreConfig configures a Store.
type StoreConfig struct {
	FS   vfs.FS
	Dirs []string // log.dirs
	// MetadataDir is metadata.log.dir; "" means the first of Dirs. It is locked and checked like
	// the other directories, but holds partitions only if it is also one of Dirs.
	MetadataDir string
	NodeID      ids.NodeID
	// ClusterID is the cluster that the directories must belong to. If it is "", the store takes
	// the id from meta.properties, or has none until SetClusterID is called.
	ClusterID string

	OpenFilesMax    int // includes the descriptors lent by LendFiles; 0 means 1,000
	RecoveryThreads int // num.recovery.threads.per.data.dir; 0 means one per processor

	// The intervals of periodic tasks. Zero selects Kafka's default, and a negative value disables
	// the task.
	RetentionCheckInterval        time.Duration // log.retention.check.interval.ms
	ProducerExpirationInterval    time.Duration // producer.id.expiration.check.interval.ms
	FlushCheckInterval            time.Duration // log.flush.scheduler.interval.ms; 0 means 1 s
	RecoveryCheckpointInterval    time.Duration // log.flush.offset.checkpoint.interval.ms
	StartOffsetCheckpointInterval time.Duration // log.flush.start.offset.checkpoint.interval.ms

	// Cleaner is called each time the cleaner looks for work. Nil selects Kafka's defaults.
	Cleaner func() CleanerConfig

	// ReservedBytes is the disk space that each directory sets aside for use once its disk is full.
	// Zero disables the reserve.
	ReservedBytes int64

	// Check lets the caller reject the directories by returning an error. NewStore calls it after
	// verifying that they belong to this node, and before changing anything in them except the
	// reserve. Its argument is the id of MetadataDir, or zero if that has no id yet. It is not
	// called if MetadataDir is offline.
	Check func(metadata ids.DirectoryID) error

	// Outdates reports, from the ledgers of two data directories, whether the first was in use
	// while the other was missing. Nil means never.
	Outdates func(ledger, other []byte) bool

	// Cordoned reports whether a directory is to get no new logs. It is called with the store's lock
	// held. Nil means never.
	Cordoned func(dir string) bool
	// Avoid is like Cordoned for a directory that has too little space for the given log. It weighs less.
	Avoid func(dir string, tp ids.TopicPartition) bool

	// KeepManifests reports whether logs may have manifests and hints, which an earlier release would
	// not keep up to date. It is called with a log's lock held. Nil means never.
	KeepManifests func() bool

	// MayDeleteUploaded reports whether the remote logs can be relied on, so that local copies of
	// their records may be deleted. It must not block. Nil means never.
	MayDeleteUploaded func() bool
	// CheckUploaded returns what is known of the objects that hold the offsets [from, end) of a log,
	// and starts a check if they have not just been seen. It must not block: the log asks again until it
	// has deleted those records. Nil means that they are present.
	CheckUploaded func(l *Log, from, end ids.Offset) Presence

	// Progress, if not nil, is kept up to date by Open.
	Progress *Progress

	// Config returns the configuration for a log that is found on disk.
	Config func(topic string) Config
	Logger *slog.Logger
	// OnDirFailure is called, on a new goroutine, for each directory that goes offline after Open
	// has returned. Store.Dirs reports earlier failures.
	OnDirFailure func(dir string, id ids.DirectoryID, err error)
	// OnDiskFullChange is called when a directory becomes full or stops being full. It must not
	// block.
	OnDiskFullChange func()
	// OnDiskShort is called when Log.DiskShort becomes true for a directory, and whenever segments
	// have been rolled because of that. It must not block.
	OnDiskShort func()
	// OnRetainedErased is called when a short disk has erased retained logs. It must not block.
	OnRetainedErased func()
	// OnDamage is called, on a new goroutine, if a log is found to be damaged after Open has
	// returned. A read that finds damage takes the log offline; the cleaner does not. Store.Damaged
	// reports the damage that Open found.
	OnDamage func(tp ids.TopicPartition, cause error)
}

func (c *StoreConfig) setDefaults() {
	orDefault := func(d *time.Duration, value time.Duration) {
		if *d == 0 {
			*d = value
		}
	}
	orDefault(&c.RetentionCheckInterval, 5*time.Minute)
	orDefault(&c.ProducerExpirationInterval, 10*time.Minute)
	orDefault(&c.FlushCheckInterval, time.Second)
	orDefault(&c.RecoveryCheckpointInterval, time.Minute)
	orDefault(&c.StartOffsetCheckpointInterval, time.Minute)
	if c.OpenFilesMax == 0 {
		c.OpenFilesMax = 1000
	}
	if c.RecoveryThreads == 0 {
		c.RecoveryThreads = runtime.GOMAXPROCS(0)
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Progress == nil {
		c.Progress = new(Progress)
	}
	if c.Check == nil {
		c.Check = func(ids.DirectoryID) error { return nil }
	}
	if c.Cleaner == nil {
		c.Cleaner = DefaultCleanerConfig
	}
	if c.Config == nil {
		c.Config = func(string) Config { return DefaultConfig() }
	}
	if c.MetadataDir == "" && len(c.Dirs) > 0 {
		c.MetadataDir = c.Dirs[0]
	}
}
