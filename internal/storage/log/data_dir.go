package log

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// The entries of a data directory, other than checkpoints and logs. Those that begin with .moldau
// are Moldau's; the other names are Kafka's.
const (
	lockFile          = ".lock"
	cleanShutdownFile = ".kafka_cleanshutdown"
	metadataLogName   = "__cluster_metadata-0"
	reserveFile       = ".moldau_reserve"
	QuorumFile        = ".moldau_quorum"       // written by package quorum
	RemoteCacheDir    = ".moldau_remote_cache" // written by package remoteread
	RestoreFile       = ".moldau_restore"      // written by package restore

	deleteSuffix   = "-delete"
	straySuffix    = "-stray"
	futureSuffix   = "-future"
	retainedSuffix = "-retained"
)

// dataDir is one data directory of a Store: an entry of log.dirs, or metadata.log.dir. Its logs are
// in the tables of the Store. The dataDir holds what they share: the file lock that keeps other
// processes out, meta.properties, the four offset checkpoints, the group commit and the disk space
// reserve.
//
// A data directory is the unit of disk failure. It goes offline at the first I/O error other than a
// bad sector in one log or a lack of disk space or file descriptors, and takes all its logs with
// it. It stays offline until the broker restarts. A failed sync cannot be retried, because the
// kernel may have dropped the dirty pages, so only recovery can establish what is on the disk. The
// other directories keep working. Java: LogDirFailureChannel.
//
// The clean shutdown marker is present only while no log in the directory can have changed. Open
// durably removes it before the first append, and close writes it after everything is synced.
//
// A dataDir has no mutex. Most fields are constant after Open; the others are atomic, synchronize
// themselves, or name their owner below.
type dataDir struct {
	store *Store
	path  string
	env   *logEnv // shared by its logs
	lock  io.Closer

	// Set by NewStore and Open, and constant afterwards.
	clean         bool     // new, or last closed cleanly
	shutdownEpoch *int64   // from the clean shutdown marker; nil if there was none
	wasFormatted  bool     // meta.properties existed
	wasInCluster  bool     // meta.properties named a Moldau cluster
	fromKafka     bool     // meta.properties was Apache Kafka's, or missing
	names         []string // the entries that a broker created, sorted
	foreign       []string // all other entries, sorted
	id            ids.DirectoryID
	outdated      []string               // partitions with a newer copy in another directory
	interrupted   []ids.TopicPartition   // partitions that were being moved here
	duplicates    map[string]ids.TopicID // see Store.mu.duplicates

	commit       *groupCommit
	staleCleanup *staleCleanup // the cleanup in progress, or nil; guarded by Store.mu

	// meta is the content of meta.properties. It is owned by NewStore, then Open, then
	// SetClusterID.
	meta      metaProperties
	metaFound bool

	recoveryPoints checkpointFile
	logStarts      checkpointFile
	highWatermarks checkpointFile
	cleanedOffsets checkpointFile

	space diskSpace

	unreadable atomic.Int32 // the number of logs that hit an I/O error while opening

	offline atomic.Pointer[offline]
}

func newDataDir(s *Store, path string) *dataDir {
	d := &dataDir{store: s, path: path}
	d.commit = newGroupCommit(s.cfg.FS, path, d.fail)
	d.env = &logEnv{
		fs:                 s.cfg.FS,
		files:              s.files,
		logger:             s.cfg.Logger,
		sync:               logCommit{groupCommit: d.commit},
		deleting:           make(turns, deletionsMax),
		removing:           make(turns, deletionsMax),
		failDir:            func(_ string, err error) { d.fail(err) },
		checkpointStart:    func(*Log) error { return d.logStarts.write() },
		checkpointRecovery: func(l *Log) error { l.recoveryPoint(); return d.recoveryPoints.write() },
		checkpointCleaned:  func(*Log) error { return d.cleanedOffsets.write() },
		keepManifests:      s.cfg.KeepManifests,
		claimInodes:        d.claimInodes,
		onNoSpace:          d.reportNoSpace,
		damaged:            d.reportDamage,
		mayDeleteUploaded:  s.cfg.MayDeleteUploaded,
		checkUploaded:      s.cfg.CheckUploaded,
		wakeHousekeeping:   s.housekeeping.wakeUp,
	}
	d.space.spareInodes.Store(math.MaxInt64) // until the first check
	d.recoveryPoints.init(d, recoveryPointCheckpoint, (*Log).lastRecoveryPoint, func(o openOptions) ids.Offset { return o.recoveryPoint })
	d.logStarts.init(d, logStartCheckpoint, (*Log).storedStart, func(o openOptions) ids.Offset { return o.logStart })
	d.highWatermarks.init(d, highWatermarkCheckpoint, (*Log).HighWatermark, func(o openOptions) ids.Offset { return o.highWatermark })
	d.cleanedOffsets.init(d, cleanedCheckpoint, (*Log).CleanedOffset, func(o openOptions) ids.Offset { return o.cleaned })
	return d
}

// checkpoints returns the directory's offset checkpoints. dataDir.open relies on their order.
func (d *dataDir) checkpoints() [4]*checkpointFile {
	return [...]*checkpointFile{&d.recoveryPoints, &d.logStarts, &d.highWatermarks, &d.cleanedOffsets}
}

// writeCheckpoints makes the current offsets of all logs in the directory durable.
func (d *dataDir) writeCheckpoints() error {
	for _, c := range d.checkpoints() {
		if err := c.write(); err != nil {
			return err
		}
	}
	return nil
}

// logCommit adapts a groupCommit to the interface that a Log uses.
type logCommit struct{ *groupCommit }

func (c logCommit) request(l *Log) { c.groupCommit.request(l) }

func (c logCommit) here(l *Log) bool { return c.groupCommit.here(l) }

// err returns why the directory is offline, or nil.
func (d *dataDir) err() error {
	if o := d.offline.Load(); o != nil {
		return o.err
	}
	return nil
}

// fail takes the directory and all its logs offline, and calls OnDirFailure the first time. A log
// may call it while holding its own lock.
func (d *dataDir) fail(cause error) {
	err, first := d.takeOffline(cause)
	s := d.store
	if first && s.cfg.OnDirFailure != nil {
		s.background.Go(func() { s.cfg.OnDirFailure(d.path, d.id, err) })
	}
}

// reportDamage calls OnDamage if l is its partition's current log, rather than a future replica.
func (d *dataDir) reportDamage(l *Log, cause error) {
	if s := d.store; s.cfg.OnDamage != nil && s.Log(l.tp) == l {
		s.background.Go(func() { s.cfg.OnDamage(l.tp, cause) })
	}
}

// takeOffline is like fail, but does not call OnDirFailure. It returns why the directory is
// offline, and whether this call took it offline.
func (d *dataDir) takeOffline(cause error) (err error, first bool) {
	err = cause
	if !errors.Is(err, kerr.KafkaStorageError) {
		err = fmt.Errorf("%w: %w", kerr.KafkaStorageError, cause)
	}
	err = fmt.Errorf("data directory %s is offline: %w", d.path, err)
	if !d.offline.CompareAndSwap(nil, &offline{err: err}) {
		return d.err(), false
	}
	d.commit.stop()
	s := d.store
	for _, l := range append(s.all(d), s.futureLogsIn(d)...) {
		_ = l.fail(err) // l is failing already
	}
	s.cfg.Logger.Error("data directory is offline until this broker restarts: its partitions are not served",
		"dir", d.path, "cause", cause)
	return err, true
}

// failIfOffline takes a newly registered log offline if the directory is offline. A concurrent
// takeOffline may have listed the logs before this one was added.
func (d *dataDir) failIfOffline(l *Log) {
	if err := d.err(); err != nil {
		_ = l.fail(err) // the caller sees the error through the log
	}
}

// acquire creates the directory if necessary, locks it, and reads its entries and meta.properties.
// rejected reports that the error must stop the node: another process holds the lock, or
// meta.properties is damaged. Other errors are disk failures.
func (d *dataDir) acquire() (rejected bool, err error) {
	fsys := d.store.cfg.FS
	if err := makeDir(fsys, d.path); err != nil {
		return false, fmt.Errorf("creating data directory %s: %w", d.path, err)
	}
	d.lock, err = fsys.Lock(filepath.Join(d.path, lockFile))
	if errors.Is(err, vfs.ErrLocked) {
		return true, fmt.Errorf("data directory %s is in use by another broker (its %s is held): stop that one, or give this one a directory of its own", d.path, lockFile)
	}
	if err != nil {
		return false, fmt.Errorf("locking data directory %s: %w", d.path, err)
	}
	entries, err := fsys.List(d.path)
	if err != nil {
		return false, fmt.Errorf("listing data directory %s: %w", d.path, err)
	}
	d.classify(entries)
	d.meta, d.metaFound, err = readMetaProperties(fsys, d.path)
	return errors.Is(err, fileio.ErrDamaged), err
}

// makeDir durably creates a directory and any missing parents.
func makeDir(fsys vfs.FS, dir string) error {
	var missing []string
	for p := dir; ; p = filepath.Dir(p) {
		if _, err := fsys.Stat(p); err == nil || p == filepath.Dir(p) {
			break
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		missing = append(missing, p)
	}
	if err := fsys.MkdirAll(dir); err != nil {
		return err
	}
	for _, m := range missing {
		if err := fsys.SyncDir(filepath.Dir(m)); err != nil {
			return err
		}
	}
	return nil
}

func (d *dataDir) unlock() {
	if d.lock != nil {
		_ = d.lock.Close() // closing the descriptor releases the lock even on error
		d.lock = nil
	}
}

// has reports whether the directory held a broker's entry with this name at startup.
func (d *dataDir) has(name string) bool {
	_, found := slices.BinarySearch(d.names, name)
	return found
}

// handleWriteError handles a failed write to the directory and returns err. Running out of disk
// space or file descriptors is transient. Any other error takes the directory offline.
func (d *dataDir) handleWriteError(err error) error {
	if isExhausted(err) {
		if !isOutOfDescriptors(err) {
			d.reportNoSpace(err)
		}
		return err
	}
	d.fail(err)
	return err
}
