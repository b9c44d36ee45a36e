package log

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
)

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
// The periodic tasks run from Start to Close. The goroutines of the cleaner, and of each
// directory's group commit and stale cleanup, run only while they have work.
type Store struct {
	cfg   StoreConfig
	files *segment.FileCache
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
		// retained holds the logs of deleted topics that may be brought back.
		retained map[Retained]retainedDir

		moves map[ids.TopicPartition]*Move
		// promoting holds the future replicas and retained logs that are about to be renamed to their
		// partition's name. Their checkpoint entries are written before the rename.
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

// LendFiles lends n more of the OpenFilesMax file descriptors to the caller, and closes idle files
// to make up for them. A negative n returns descriptors.
func (s *Store) LendFiles(n int) { s.files.Lend(n) }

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

// AnyFull reports whether any directory rejects writes because its disk is full.
func (s *Store) AnyFull() bool {
	return slices.ContainsFunc(s.dirs, func(d *dataDir) bool { return d.space.fullPublished.Load() })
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

func (s *Store) dirOf(l *Log) *dataDir {
	for _, d := range s.dirs {
		if d.path == l.root {
			return d
		}
	}
	return nil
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

// onlineDirByPath finds a directory of log.dirs. The error is LOG_DIR_NOT_FOUND if there is no such
// directory, and KAFKA_STORAGE_ERROR if it is offline.
func (s *Store) onlineDirByPath(dir string) (*dataDir, error) {
	i := slices.IndexFunc(s.dirs[:len(s.cfg.Dirs)], func(d *dataDir) bool { return samePath(d.path, dir) })
	if i < 0 {
		return nil, fmt.Errorf("%s is not in log.dirs: %w", dir, kerr.LogDirNotFound)
	}
	return s.dirs[i], s.dirs[i].err()
}

// samePath reports whether asked is the absolute form of the configured path.
func samePath(configured, asked string) bool {
	abs, err := filepath.Abs(configured)
	return err == nil && abs == asked
}

// onlineDirByID returns the data directory with the given id, or nil if it is offline or unknown.
func (s *Store) onlineDirByID(id ids.DirectoryID) *dataDir {
	for _, d := range s.dirs {
		if d.id == id && d.err() == nil {
			return d
		}
	}
	return nil
}

func (s *Store) remove(tp ids.TopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.logs, tp)
}
