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

// StoreConfig is what a broker says of its data directories.
type StoreConfig struct {
	FS   vfs.FS
	Dirs []string // log.dirs
	// MetadataDir is metadata.log.dir: locked and checked like the others, but no partition
	// is put there unless it is one of Dirs. "" is the first of Dirs.
	MetadataDir string
	NodeID      ids.NodeID
	ClusterID   string // "": what the directories say, or none until SetClusterID

	OpenFilesMax    int // with those of LendFiles; 0 is 1,000
	RecoveryThreads int // num.recovery.threads.per.data.dir; 0 is one for each processor

	// 0 is Kafka's default; below 0 is never.
	RetentionCheckInterval        time.Duration // log.retention.check.interval.ms
	ProducerExpirationInterval    time.Duration // producer.id.expiration.check.interval.ms
	FlushCheckInterval            time.Duration // log.flush.scheduler.interval.ms; 0 is one second
	RecoveryCheckpointInterval    time.Duration // log.flush.offset.checkpoint.interval.ms
	StartOffsetCheckpointInterval time.Duration // log.flush.start.offset.checkpoint.interval.ms

	Cleaner func() CleanerConfig // asked whenever the cleaner looks for work; nil is Kafka's defaults

	// ReservedBytes is kept free in each directory for the time when the disk is full; 0 for none.
	ReservedBytes int64

	// Check is asked once the directories have turned out to be this node's, before anything in
	// them changes but the reserve, unless the disk of MetadataDir fails. It gets the id of that directory, zero where that
	// has none yet. Its error refuses them.
	Check func(metadata ids.DirectoryID) error

	// Outdates reports whether one data directory was in use while another was away, from their ledgers. Nil means never.
	Outdates func(ledger, other []byte) bool

	// KeepManifests reports whether logs may have manifests, which an earlier release would not keep up to date.
	// It is called with the lock of a log held. Nil means never.
	KeepManifests func() bool

	// Progress, if not nil, is kept up to date by Open.
	Progress *Progress

	Config func(topic string) Config // of a log that is found on disk
	Logger *slog.Logger
	// OnDirFailure is told, on a goroutine of its own, of each directory that goes offline
	// after Open has returned. Dirs tells of those that failed before.
	OnDirFailure func(dir string, id ids.DirectoryID, err error)
	// OnDiskFullChange is told when a directory has become full, or has room again. It must not block.
	OnDiskFullChange func()
	// OnDamage is told, on a goroutine of its own, of a log that was found damaged after Open has returned: by a read, which
	// takes it offline, or by a cleaning, which does not. Damaged tells of those that were found before.
	OnDamage func(tp ids.TopicPartition, cause error)
}

func (c *StoreConfig) setDefaults() {
	orDefault := func(d *time.Duration, is time.Duration) {
		if *d == 0 {
			*d = is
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

// Store is the data directories of one broker and the logs in them. It is safe for
// concurrent use. Java: LogManager.
//
// Goroutines: one for housekeeping from Start to Close; those of each directory's group
// commit, and those of the cleaner, while there is work; one for each directory whose former logs are forgotten for a new one.
type Store struct {
	cfg   StoreConfig
	files *fileCache
	dirs  []*dataDir // of cfg.Dirs, in that order; then the metadata directory where it is another

	found  []*Log // what Open found, until Start
	opened bool   // Open has succeeded

	brokerEpoch atomic.Int64 // for the marks of a clean close

	// mu guards the table of logs. No lock of a log is taken with it held: a log that fails
	// its directory holds its own lock and takes this one.
	mu struct {
		sync.RWMutex
		logs map[ids.TopicPartition]*Log
		// left is the partition directories that are in no log's hands: damaged ones, and
		// those that Forget gave up.
		unopened map[ids.TopicPartition]unopenedDir
		// twins is the directories of another topic id than that of the log with the same name in another data directory: one of
		// the two topics was deleted while the disk of its partition was offline. Create takes the one that it is told to.
		duplicates map[ids.TopicPartition]unopenedDir
		// former is the directories of logs that have moved to a data directory which is not there, from Open on.
		movedAway map[ids.TopicPartition]unopenedDir
		// missing is the partitions that have synced records and no directory: see noteIfMissing.
		missing map[ids.TopicPartition]unopenedDir
		// stale is the logs that have left a directory and are not forgotten for good: a checkpoint may have a line about
		// one, or a power cut may undo its renaming. Each has its place in the order in which they were noted last.
		stale    map[staleLog]uint64
		staleSeq uint64
		// leaving is the deleted logs of which a sync has yet to end, which may make files by their names.
		draining map[staleLog]*staleCleanup
		// replaced is the partitions of which Replace has taken a log away, until the next one is made.
		replaced map[ids.TopicPartition]bool
		// waitsMadeUp is when creations will have gone on for as long as they have waited until logs were forgotten.
		waitBudgetFullAt time.Time

		// aside is the directories that are set aside, by name.
		aside map[string]asideDir

		moves map[ids.TopicPartition]*Move
		// arriving is the copies that are about to get their partition's name: their lines in the
		// checkpoints come first.
		promoting map[ids.TopicPartition]unopenedDir
		clusterID string
		closed    bool
	}

	housekeeping  housekeeping
	cleaner       *logCleaner
	background    sync.WaitGroup // calls of OnDirFailure, and the last syncs of deleted logs and copies
	staleCleanups sync.WaitGroup // runs of forgetFormer for who needs a name
}

// leftDir is a partition's directory that no log has open. Its entries in the checkpoints stay.
type unopenedDir struct {
	dir           *dataDir
	offsets       openOptions
	log           *Log            // of one that was forgotten: it may still be closing its files
	err           error           // why it could not be opened; nil for one that was forgotten, or deleted
	deletePending bool            // it still has its name, for want of room
	id            ids.TopicID     // of a twin or a former log, or of a damaged one, where it can be read
	movedTo       ids.DirectoryID // that a former log has moved to
	renamedTo     string          // of the directory of a former log that was to be removed; "" where it has the partition's
}

// ErrUnknownPartition says that the store has no such log.
var ErrUnknownPartition = errors.New("no such log")

// Log returns the log of a partition, nil where there is none.
func (s *Store) Log(tp ids.TopicPartition) *Log {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mu.logs[tp]
}

// All goes through the logs that are there when it is called, in no order.
func (s *Store) All() iter.Seq[*Log] { return slices.Values(s.all(nil)) }

// all returns the logs of a directory, of every one where it is nil.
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

// Found returns the logs that Open found on disk, and none once Start has been called. A topic id of zero means that
// partition.metadata is missing: Kafka before 2.8 made the directory, or power was cut before
// the first append was synced.
func (s *Store) Found() []*Log { return s.found }

// Damaged returns the partitions whose directories could not be opened, and why. They stay
// as they are on disk, and Create refuses them, until Delete.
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

// Holds tells whether there is a log of this topic's partition, be it damaged. One that does not tell whose it is counts as that, unless power was cut
// before anything of it was synced.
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

// ClusterID returns the cluster that the directories belong to, "" for none yet.
func (s *Store) ClusterID() string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mu.clusterID
}

// MetadataDirectory returns the id of the directory of the metadata log, zero where that is offline.
func (s *Store) MetadataDirectory() ids.DirectoryID {
	if d := s.metadataDir(); d.err() == nil {
		return d.id
	}
	return ids.ZeroUUID
}

// MetadataErr returns why the directory of the metadata log is offline, nil while it is not.
func (s *Store) MetadataErr() error { return s.metadataDir().err() }

// metadataDir returns the directory of the metadata log.
func (s *Store) metadataDir() *dataDir {
	path := filepath.Clean(s.cfg.MetadataDir)
	return s.dirs[slices.IndexFunc(s.dirs, func(d *dataDir) bool { return d.path == path })]
}

// CleanShutdown tells whether every directory was closed cleanly the last time, or is new.
func (s *Store) CleanShutdown() bool {
	for _, d := range s.dirs {
		if !d.clean {
			return false
		}
	}
	return true
}

// noBrokerEpoch is the broker epoch of a broker that is not known.
const noBrokerEpoch = -1

// PreviousBrokerEpoch returns under which registration of the broker the directories were last written to, where they were closed
// cleanly then and every time since, and -1 otherwise: a process that finds a crash behind it and ends in good order before it could
// register does not make the crash undone.
func (s *Store) PreviousBrokerEpoch() int64 {
	if !s.CleanShutdown() {
		return noBrokerEpoch
	}
	epoch := int64(noBrokerEpoch)
	for _, d := range s.dirs {
		switch {
		case d.shutdownEpoch == nil && d.wasFormatted: // empty, and not for the first time: somebody has emptied it
			return noBrokerEpoch
		case d.shutdownEpoch == nil: // new
		case *d.shutdownEpoch == noBrokerEpoch || epoch != noBrokerEpoch && *d.shutdownEpoch != epoch:
			return noBrokerEpoch
		default:
			epoch = *d.shutdownEpoch
		}
	}
	return epoch
}

// LendFiles leaves n descriptors of OpenFilesMax more to others, below 0 fewer: files that nobody uses are closed for them.
func (s *Store) LendFiles(n int) { s.files.lend(n) }

// SetBrokerEpoch tells under which registration the directories are written to from now on.
func (s *Store) SetBrokerEpoch(epoch int64) { s.brokerEpoch.Store(epoch) }

// DirInfo describes a data directory.
type DirInfo struct {
	Path string
	ID   ids.DirectoryID
	Err  error // why it is offline; nil while it is not
	Full bool  // produce is refused for want of room, and the reserve is given back
}

// Dirs describes the directories of log.dirs, in that order.
func (s *Store) Dirs() []DirInfo {
	infos := make([]DirInfo, 0, len(s.cfg.Dirs))
	for _, d := range s.dirs[:len(s.cfg.Dirs)] {
		infos = append(infos, DirInfo{d.path, d.id, d.err(), d.env.full.Load() && d.space.fullPublished.Load()})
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

// AnyOffline tells whether a directory of log.dirs has failed.
func (s *Store) AnyOffline() bool {
	return slices.ContainsFunc(s.dirs[:len(s.cfg.Dirs)], func(d *dataDir) bool { return d.err() != nil })
}

// Volume returns the size of the file system that holds a data directory and what this process
// may still write there; -1 for both where the system does not tell.
func (s *Store) Volume(dir string) (totalBytes, usableBytes int64) {
	free, total, err := s.cfg.FS.Usage(dir)
	if err != nil {
		return -1, -1
	}
	return int64(min(total, math.MaxInt64)), int64(min(free, math.MaxInt64))
}

// Create makes the log of a partition in the directory that has the fewest, and room. It touches no
// disk, unless a log of the same name was there not long ago, for which it waits a second at most: the directory appears at the first
// append. A log of the same topic id that is there already is returned; one that was found
// without a topic id gets this one.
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
		return l, nil // somebody was faster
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

// makeWay sees to it that nothing of a former log of the name meets the one of topic id after a crash.
func (s *Store) prepareName(tp ids.TopicPartition, id ids.TopicID, await func(*staleCleanup) error) error {
	s.dropMissing()
	if err := s.clearName(tp, id); err != nil {
		return err
	}
	for _, d := range s.dirs {
		if err := d.checkNameFree(tp); err != nil {
			return err
		}
		for d.err() == nil && s.isStale(staleLog{tp, d}) {
			f := d.startStaleCleanup(tp)
			if f == nil {
				return errLogGone
			}
			if err := await(f); err != nil {
				return err
			}
		}
	}
	return nil
}

// clearName renames the directories that no log has open and that still have the partition's name. A damaged one of the same topic stays:
// somebody may restore it.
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

// setStrayAside renames the directory that one of the store's tables has for a partition.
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
	aside := stray.dir.err() == nil // else the next start finds it, and whose it is
	if aside {
		if err := stray.dir.setAside(tp); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(table, tp)
	if aside {
		s.markStaleLocked(tp, stray.dir) // once more: until now the table had checkpoints keep its line
	}
	return nil
}

// takeTwin opens the directory of a topic id that was left aside for another's, nil where there is none.
func (s *Store) openDuplicate(tp ids.TopicPartition, id ids.TopicID, cfg Config) (*Log, error) {
	s.mu.Lock()
	twin, ok := s.mu.duplicates[tp]
	if !ok || twin.id != id || s.mu.closed {
		s.mu.Unlock()
		return nil, nil
	}
	delete(s.mu.duplicates, tp)
	if s.mu.unopened[tp].deletePending {
		delete(s.mu.unopened, tp) // RetryDeletions would take the log for it; the next start finds it again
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

// existing returns the log of tp if it is one of topic id, and an error if it is another's.
func (s *Store) existingLog(tp ids.TopicPartition, id ids.TopicID) (*Log, error) {
	l := s.Log(tp)
	if l == nil || l.TopicID() == id {
		return l, nil
	}
	if !l.TopicID().IsZero() {
		return nil, fmt.Errorf("creating log %s of topic id %s: %s holds one of topic id %s; delete that first",
			tp, id, l.Dir(), l.TopicID())
	}
	if err := l.setTopicID(id); err != nil {
		return nil, err
	}
	return l, nil
}

// emptiestLocked returns the directory with the fewest logs, the first of equals, of those that have room where one has; nil where all are offline.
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

// Forget gives up a log and leaves its directory alone: one that no metadata knows. The function that it returns closes the files and waits for the disk.
// A log created under the name later waits for that too, and moves the directory to NAME.UUID-stray first.
func (s *Store) Forget(tp ids.TopicPartition) (closeFiles func() error, err error) {
	l := s.Log(tp)
	if l == nil {
		return nil, fmt.Errorf("forgetting %s: %w", tp, ErrUnknownPartition)
	}
	recovery := l.lastRecoveryPoint()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.logs, tp)
	s.mu.unopened[tp] = unopenedDir{dir: s.dirOf(l), log: l, offsets: openOptions{recoveryPoint: recovery, logStart: l.StartOffset(), highWatermark: l.HighWatermark(), cleaned: l.CleanedOffset()}}
	return func() error {
		if err := l.closeClean(); err != nil && !errors.Is(err, errLogGone) { // gone: another log has the name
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

// Close ends the store. Every directory that is still online is left clean: everything is
// synced, and the next Open reads checkpoints only. No log is used during or after it. Before Open has succeeded it writes nothing.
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

// abandon gives up what a store holds that has not opened its logs, and writes nothing.
func (s *Store) closeUnopened() {
	for l := range s.All() {
		l.closeAbrupt()
	}
	for _, d := range s.dirs {
		d.unlock()
	}
}

// SetClusterID writes the cluster's id into every directory that has none yet. One that
// belongs to another cluster is an error.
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

// CheckpointHighWatermarks writes replication-offset-checkpoint of every directory where a
// high watermark has moved since the last time.
func (s *Store) CheckpointHighWatermarks() error {
	var errs []error
	for _, d := range s.dirs {
		errs = append(errs, d.highWatermarks.write())
	}
	return errors.Join(errs...)
}

// in returns the logs in d, and the directories there that no log has open under the partition's name, as of one moment: a copy that gets
// its name goes from the second to the first, and a checkpoint without its line would take back what is promised of it.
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
