package log

import (
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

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

	// KeepManifests reports whether logs may have segment manifests, which an earlier release would
	// not keep up to date. It is called with a log's lock held. Nil means never.
	KeepManifests func() bool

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

// Store manages the data directories of one broker (Kafka's log directories: the entries of
// log.dirs and metadata.log.dir) and the logs in them. It places, creates, moves and deletes logs,
// writes the offset checkpoints, and runs retention and compaction. It knows nothing of cluster
// metadata: the broker decides which logs should exist. Java: LogManager.
//
// # Life cycle
//
// NewStore locks the directories and checks that they belong to this node. Open loads the logs, and
// recovers them if the last shutdown was unclean. Start begins the periodic tasks. Close syncs
// everything and writes the clean shutdown markers. The steps are separate so that a node can run
// its metadata log during a long recovery, and can compare the logs on disk with the cluster
// metadata before retention deletes anything.
//
// # Invariants
//
//   - A partition has at most one open log. Its future replica, if it has one, belongs to a Move.
//   - A partition directory that has no open log keeps its checkpoint entries for as long as it has
//     the partition's name. Without them, the next start could not tell damage from a torn tail.
//   - Directories and checkpoint entries are keyed by name, not by topic id. A name is therefore
//     reused only after the removal of the previous log is durable; see prepareName.
//   - Failures are contained. A disk error takes one data directory offline until the next start. A
//     corrupt log takes one partition offline. A full disk rejects produce requests until space is
//     freed.
//   - Files that no broker created are never changed; see ownership.go.
//
// # Concurrency
//
// A Store is safe for concurrent use between Open and Close, except that Create and Delete of the
// same partition must not overlap. The broker calls those two while it applies metadata, so they
// avoid long waits for the disk: a deletion is a rename, and a new log has no directory until its
// first append.
//
// One housekeeping goroutine runs from Start to Close. The goroutines of the cleaner, and of each
// directory's group commit and stale cleanup, run only while they have work.
type Store struct {
	cfg   StoreConfig
	files *fileCache
	dirs  []*dataDir // cfg.Dirs in order, then the metadata directory if it is separate

	found  []*Log // the logs that Open found; cleared by Start
	opened bool   // Open has succeeded

	brokerEpoch atomic.Int64 // recorded in the clean shutdown markers

	// mu guards the tables of logs and partition directories. No log's lock may be acquired while
	// it is held, because a log that takes its directory offline acquires mu while holding its own
	// lock.
	mu struct {
		sync.RWMutex
		logs map[ids.TopicPartition]*Log
		// unopened holds the partition directories that are damaged, were released by Forget, or
		// could not be renamed by Delete.
		unopened map[ids.TopicPartition]unopenedDir
		// duplicates holds the second directory of a partition that two data directories have with
		// different topic ids. One of the two topics was deleted while its disk was offline. Create
		// opens the directory with the requested topic id.
		duplicates map[ids.TopicPartition]unopenedDir
		// movedAway holds the source directories of moves whose target data directory is offline or
		// missing. Open fills it.
		movedAway map[ids.TopicPartition]unopenedDir
		// missing holds the partitions that have synced records but no directory; see
		// recordIfMissing.
		missing map[ids.TopicPartition]unopenedDir
		// stale holds the logs whose removal from a data directory is not durable yet: a checkpoint
		// may still list them, or a power loss may undo the rename. Each maps to the value of
		// staleSeq when it was last marked, so that a cleanup can skip those marked after it began.
		stale    map[staleLog]uint64
		staleSeq uint64
		// draining holds the deleted logs that still have a sync in progress, which may create
		// files under the old path.
		draining map[staleLog]*staleCleanup
		// replaced holds the partitions whose log Replace has deleted, until the next log is
		// created.
		replaced map[ids.TopicPartition]bool
		// waitBudgetFullAt is when all of cleanupWaitBudget is available again; see chargeWait.
		waitBudgetFullAt time.Time

		// aside holds the set-aside replicas, by directory name.
		aside map[string]asideDir

		moves map[ids.TopicPartition]*Move
		// promoting holds the future replicas that are about to be renamed to their partition's
		// name. Their checkpoint entries are written before the rename.
		promoting map[ids.TopicPartition]unopenedDir
		clusterID string
		closed    bool
	}

	housekeeping  housekeeping
	cleaner       *logCleaner
	background    sync.WaitGroup // callbacks, and the last syncs of deleted and future logs
	staleCleanups sync.WaitGroup // the goroutines of startStaleCleanup
}

// unopenedDir describes a partition directory that has no open log. The checkpoints keep listing
// its offsets.
type unopenedDir struct {
	dir           *dataDir
	offsets       openOptions
	log           *Log            // the log that Forget released, which may still be closing its files
	err           error           // why the log could not be opened; nil unless it is damaged
	deletePending bool            // deleted, but the rename failed, typically on a full disk
	id            ids.TopicID     // of a duplicate, a move's source or a damaged log, if readable
	movedTo       ids.DirectoryID // the target data directory of a move
	renamedTo     string          // the name of a move's source that awaits deletion, or ""
}

// ErrUnknownPartition is returned for a partition that has no log in the store.
var ErrUnknownPartition = errors.New("no such log")

// Log returns the log of a partition, or nil if there is none.
func (s *Store) Log(tp ids.TopicPartition) *Log {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mu.logs[tp]
}

// All iterates over a snapshot of the open logs, in no particular order.
func (s *Store) All() iter.Seq[*Log] { return slices.Values(s.all(nil)) }

// all returns the open logs in d, or in every directory if d is nil.
func (s *Store) all(d *dataDir) []*Log {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.allLocked(d)
}

func (s *Store) allLocked(d *dataDir) []*Log {
	logs := make([]*Log, 0, len(s.mu.logs))
	for _, l := range s.mu.logs {
		if d == nil || l.root == d.path {
			logs = append(logs, l)
		}
	}
	return logs
}

// Found returns the logs that Open found on disk, or nil once Start has been called. A log has a
// zero topic id if its partition.metadata is missing: either Kafka before 2.8 created it, or power
// was lost before the first append was synced.
func (s *Store) Found() []*Log { return s.found }

// Damaged returns the partitions whose logs could not be opened, with the cause for each. Their
// directories are left unchanged, and Create rejects them until Delete is called.
func (s *Store) Damaged() map[ids.TopicPartition]error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	damaged := make(map[ids.TopicPartition]error)
	for tp, left := range s.mu.unopened {
		if left.err != nil {
			damaged[tp] = left.err
		}
	}
	return damaged
}

// Holds reports whether the store has a log, even a damaged one, for this partition and topic id. A
// log whose topic id is unknown matches any id, unless power was lost before any of it was synced.
func (s *Store) Holds(tp ids.TopicPartition, id ids.TopicID) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if l := s.mu.logs[tp]; l != nil {
		return l.TopicID() == id || l.idLost && l.TopicID().IsZero()
	}
	return s.mu.unopened[tp].isDamagedLogOf(id)
}

func (l unopenedDir) isDamagedLogOf(id ids.TopicID) bool {
	return l.err != nil && (l.id == id || l.id.IsZero())
}

// ClusterID returns the cluster that the directories belong to, or "" if there is none yet.
func (s *Store) ClusterID() string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mu.clusterID
}

// MetadataDirectory returns the id of the metadata log's directory, or zero if it is offline.
func (s *Store) MetadataDirectory() ids.DirectoryID {
	if d := s.metadataDir(); d.err() == nil {
		return d.id
	}
	return ids.ZeroUUID
}

// MetadataErr returns why the metadata log's directory is offline, or nil if it is online.
func (s *Store) MetadataErr() error { return s.metadataDir().err() }

// metadataDir returns the directory of the metadata log.
func (s *Store) metadataDir() *dataDir {
	path := filepath.Clean(s.cfg.MetadataDir)
	return s.dirs[slices.IndexFunc(s.dirs, func(d *dataDir) bool { return d.path == path })]
}

// CleanShutdown reports whether every directory is new or was last closed cleanly.
func (s *Store) CleanShutdown() bool {
	for _, d := range s.dirs {
		if !d.clean {
			return false
		}
	}
	return true
}

// noBrokerEpoch stands for an unknown broker epoch.
const noBrokerEpoch = -1

// PreviousBrokerEpoch returns the broker epoch under which the directories were last written, if
// that shutdown and every later one were clean. Otherwise it returns -1. A process that recovers
// from a crash and then stops cleanly before it registers therefore does not hide the crash.
func (s *Store) PreviousBrokerEpoch() int64 {
	if !s.CleanShutdown() {
		return noBrokerEpoch
	}
	epoch := int64(noBrokerEpoch)
	for _, d := range s.dirs {
		switch {
		case d.shutdownEpoch == nil && d.wasFormatted: // someone has emptied it
			return noBrokerEpoch
		case d.shutdownEpoch == nil: // a new directory
		case *d.shutdownEpoch == noBrokerEpoch || epoch != noBrokerEpoch && *d.shutdownEpoch != epoch:
			return noBrokerEpoch
		default:
			epoch = *d.shutdownEpoch
		}
	}
	return epoch
}

// LendFiles lends n more of the OpenFilesMax file descriptors to the caller, and closes idle files
// to make up for them. A negative n returns descriptors.
func (s *Store) LendFiles(n int) { s.files.lend(n) }

// SetBrokerEpoch sets the broker epoch under which the directories are written from now on.
func (s *Store) SetBrokerEpoch(epoch int64) { s.brokerEpoch.Store(epoch) }

// DirInfo describes a data directory.
type DirInfo struct {
	Path string
	ID   ids.DirectoryID
	Err  error // why the directory is offline, or nil
	Full bool  // the disk is full: produce is rejected and the reserve is released
}

// Dirs describes the directories of log.dirs, in that order.
func (s *Store) Dirs() []DirInfo {
	infos := make([]DirInfo, 0, len(s.cfg.Dirs))
	for _, d := range s.dirs[:len(s.cfg.Dirs)] {
		infos = append(infos, DirInfo{
			Path: d.path,
			ID:   d.id,
			Err:  d.err(),
			Full: d.env.full.Load() && d.space.fullPublished.Load(),
		})
	}
	return infos
}

// Directory returns the id of the data directory that a log is in.
func (s *Store) Directory(l *Log) ids.DirectoryID {
	if d := s.dirOf(l); d != nil {
		return d.id
	}
	return ids.ZeroUUID
}

// AnyOffline reports whether any directory of log.dirs is offline.
func (s *Store) AnyOffline() bool {
	return slices.ContainsFunc(s.dirs[:len(s.cfg.Dirs)], func(d *dataDir) bool { return d.err() != nil })
}

// Volume returns the size of the file system that holds a data directory, and the space on it that
// is available to this process. Both are -1 if they are unknown.
func (s *Store) Volume(dir string) (totalBytes, usableBytes int64) {
	free, total, err := s.cfg.FS.Usage(dir)
	if err != nil {
		return -1, -1
	}
	return int64(min(total, math.MaxInt64)), int64(min(free, math.MaxInt64))
}

// Create returns the log of a partition, and creates it if necessary. An existing log must have the
// given topic id, or none, in which case it is assigned this one.
//
// A new log is placed by leastLoadedDirLocked. Its directory is created by the first append, so
// Create does no I/O unless another log recently had the same name. In that case it waits up to
// cleanupWaitBudget for the cleanup of that log.
func (s *Store) Create(tp ids.TopicPartition, id ids.TopicID, cfg Config) (*Log, error) {
	l, err := s.existingLog(tp, id)
	if l != nil || err != nil {
		return l, err
	}
	if l, err := s.openDuplicate(tp, id, cfg); l != nil || err != nil {
		return l, err
	}
	if l, err := s.openMovedAway(tp, id, cfg); l != nil || err != nil {
		return l, err
	}
	if err := s.prepareName(tp, id, (*staleCleanup).waitWithinBudget); err != nil {
		return nil, fmt.Errorf("creating log %s: %w: %w", tp, kerr.KafkaStorageError, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return nil, errLogGone
	}
	if l := s.mu.logs[tp]; l != nil {
		return l, nil // created concurrently
	}
	d := s.leastLoadedDirLocked()
	if d == nil {
		return nil, fmt.Errorf("creating log %s: every data directory is offline: %w", tp, kerr.KafkaStorageError)
	}
	l = newLog(d.env, d.path, tp, id, cfg)
	s.mu.logs[tp] = l
	delete(s.mu.replaced, tp)
	d.failIfOffline(l)
	return l, nil
}

// prepareName frees a partition's name for a log with the given topic id. When it returns nil, no
// crash can bring back the directory or the checkpoint entries of an earlier log with that name. It
// calls wait for each cleanup that has to finish first.
func (s *Store) prepareName(tp ids.TopicPartition, id ids.TopicID, wait func(*staleCleanup) error) error {
	s.dropMissing()
	if err := s.clearName(tp, id); err != nil {
		return err
	}
	for _, d := range s.dirs {
		if err := d.checkNameFree(tp); err != nil {
			return err
		}
		for d.err() == nil && s.isStale(staleLog{tp: tp, dir: d}) {
			f := d.startStaleCleanup(tp)
			if f == nil {
				return errLogGone
			}
			if err := wait(f); err != nil {
				return err
			}
		}
	}
	return nil
}

// clearName renames the unopened directories that still have the partition's name. A damaged log of
// the same topic is kept, so that an operator can restore it, and its error is returned.
func (s *Store) clearName(tp ids.TopicPartition, id ids.TopicID) error {
	s.mu.RLock()
	left := s.mu.unopened[tp]
	s.mu.RUnlock()
	if left.isDamagedLogOf(id) {
		return left.err
	}
	if left.deletePending {
		if err := s.Delete(tp); err != nil {
			return err
		}
	}
	for _, dirs := range []map[ids.TopicPartition]unopenedDir{s.mu.unopened, s.mu.duplicates, s.mu.movedAway} {
		if err := s.setStrayAside(tp, dirs); err != nil {
			return err
		}
	}
	return nil
}

// setStrayAside sets aside the directory that table, one of the maps in s.mu, has for a partition.
func (s *Store) setStrayAside(tp ids.TopicPartition, table map[ids.TopicPartition]unopenedDir) error {
	s.mu.RLock()
	stray, ok := table[tp]
	s.mu.RUnlock()
	if !ok {
		return nil
	}
	if stray.log != nil {
		defer stray.log.quiesce()()
	}
	// If the data directory is offline, the next start finds the stray and its topic id.
	aside := stray.dir.err() == nil
	if aside {
		if err := stray.dir.setAside(tp); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(table, tp)
	if aside {
		// Mark it again: checkpoints written since the rename still took its entry from table.
		s.markStaleLocked(tp, stray.dir)
	}
	return nil
}

// openDuplicate opens the duplicate directory of a partition if it has the given topic id. It
// returns nil if there is no such directory.
func (s *Store) openDuplicate(tp ids.TopicPartition, id ids.TopicID, cfg Config) (*Log, error) {
	s.mu.Lock()
	twin, ok := s.mu.duplicates[tp]
	if !ok || twin.id != id || s.mu.closed {
		s.mu.Unlock()
		return nil, nil
	}
	delete(s.mu.duplicates, tp)
	if s.mu.unopened[tp].deletePending {
		// RetryDeletions would delete the wrong log. The next start finds the deleted one again.
		delete(s.mu.unopened, tp)
	}
	s.mu.Unlock()
	twin.dir.openPartition(tp, twin.offsets)
	l := s.Log(tp)
	if l == nil {
		return nil, fmt.Errorf("opening log %s: %w", tp, errors.Join(s.Damaged()[tp], twin.dir.err()))
	}
	l.SetConfig(cfg)
	return l, nil
}

// existingLog returns the open log of tp, or nil if there is none. It returns an error if the log
// has a different topic id, and assigns id to a log that has none.
func (s *Store) existingLog(tp ids.TopicPartition, id ids.TopicID) (*Log, error) {
	l := s.Log(tp)
	if l == nil || l.TopicID() == id {
		return l, nil
	}
	if !l.TopicID().IsZero() {
		return nil, fmt.Errorf("creating log %s of topic id %s: %s holds a log of topic id %s; delete that log first",
			tp, id, l.Dir(), l.TopicID())
	}
	if err := l.setTopicID(id); err != nil {
		return nil, err
	}
	return l, nil
}

// leastLoadedDirLocked returns the online directory with the fewest logs, preferring directories
// that are not full. Ties go to the first in log.dirs. It returns nil if all are offline.
func (s *Store) leastLoadedDirLocked() *dataDir {
	counts := make(map[string]int, len(s.dirs))
	if len(s.cfg.Dirs) > 1 {
		for _, l := range s.mu.logs {
			counts[l.root]++
		}
	}
	var best *dataDir
	bestFull := false
	for _, d := range s.dirs[:len(s.cfg.Dirs)] {
		if d.err() != nil {
			continue
		}
		full := d.env.full.Load()
		if best == nil || bestFull && !full || full == bestFull && counts[d.path] < counts[best.path] {
			best, bestFull = d, full
		}
	}
	return best
}

// Forget removes a log from the store but leaves its directory in place. It is meant for logs that
// the cluster metadata does not know. The returned function syncs and closes the log's files, so it
// may block. If a log with the same name is created later, Create waits for that too, and first
// renames the directory to NAME.UUID-stray.
func (s *Store) Forget(tp ids.TopicPartition) (closeFiles func() error, err error) {
	l := s.Log(tp)
	if l == nil {
		return nil, fmt.Errorf("forgetting %s: %w", tp, ErrUnknownPartition)
	}
	recovery := l.lastRecoveryPoint()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.logs, tp)
	s.mu.unopened[tp] = unopenedDir{
		dir: s.dirOf(l),
		log: l,
		offsets: openOptions{
			recoveryPoint: recovery,
			logStart:      l.StartOffset(),
			highWatermark: l.HighWatermark(),
			cleaned:       l.CleanedOffset(),
		},
	}
	return func() error {
		// errLogGone means that another log has taken the name.
		if err := l.closeClean(); err != nil && !errors.Is(err, errLogGone) {
			return fmt.Errorf("forgetting %s: %w", tp, err)
		}
		return nil
	}, nil
}

func (s *Store) dirOf(l *Log) *dataDir {
	for _, d := range s.dirs {
		if d.path == l.root {
			return d
		}
	}
	return nil
}

// Close syncs and closes all logs, and marks each online directory as cleanly shut down, so that
// the next Open needs no recovery. No log may be used once Close has been called. If Open has not
// succeeded, Close writes nothing.
func (s *Store) Close() error {
	s.mu.Lock()
	if s.mu.closed {
		s.mu.Unlock()
		return nil
	}
	s.mu.closed = true
	s.mu.Unlock()
	if !s.opened {
		s.closeUnopened()
		s.background.Wait()
		return nil
	}
	s.housekeeping.stop()
	s.staleCleanups.Wait()
	for _, m := range s.allMoves() {
		m.abandon()
	}
	s.cleaner.close()
	errs := make([]error, len(s.dirs))
	var wg sync.WaitGroup
	for i, d := range s.dirs {
		wg.Go(func() { errs[i] = d.close() })
	}
	wg.Wait()
	s.background.Wait()
	return errors.Join(errs...)
}

// closeUnopened releases the files and locks of a store that did not finish opening. It writes
// nothing.
func (s *Store) closeUnopened() {
	for l := range s.All() {
		l.closeAbrupt()
	}
	for _, d := range s.dirs {
		d.unlock()
	}
}

// SetClusterID writes the cluster id to every online directory that has none yet. It returns an
// error if a directory belongs to another cluster.
func (s *Store) SetClusterID(id string) error {
	for _, d := range s.dirs {
		if d.err() != nil {
			continue
		}
		if err := d.setClusterID(id); err != nil {
			return err
		}
	}
	s.mu.Lock()
	s.mu.clusterID = id
	s.mu.Unlock()
	return nil
}

// CheckpointHighWatermarks writes replication-offset-checkpoint in every directory in which a high
// watermark has changed.
func (s *Store) CheckpointHighWatermarks() error {
	var errs []error
	for _, d := range s.dirs {
		errs = append(errs, d.highWatermarks.write())
	}
	return errors.Join(errs...)
}

// contentsOf returns the open logs in d, and the unopened directories in d that need checkpoint
// entries. Both come from one critical section: a promoted future replica moves from the second set
// to the first, and a checkpoint that missed it would lose its recovery point.
func (s *Store) contentsOf(d *dataDir) ([]*Log, map[ids.TopicPartition]unopenedDir) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	others := make(map[ids.TopicPartition]unopenedDir)
	for _, table := range []map[ids.TopicPartition]unopenedDir{s.mu.unopened, s.mu.duplicates, s.mu.movedAway, s.mu.promoting, s.mu.missing} {
		for tp, l := range table {
			if l.dir == d && l.renamedTo == "" {
				others[tp] = l
			}
		}
	}
	return s.allLocked(d), others
}
