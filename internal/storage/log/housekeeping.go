package log

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// roomCheckInterval is how often the free space of each directory is looked at.
const spaceCheckInterval = time.Second

// idleFilesInterval is how often files are closed that were not used since the last time.
const idleFilesInterval = time.Minute

// firstRetentionAfter is when retention runs first, as in Kafka: not in the rush of a start.
const initialRetentionDelay = 30 * time.Second

// removalRetry is how long a directory waits that could not be removed for want of descriptors or room.
const removalRetryDelay = 10 * time.Second

// droppedInterval is how often the files of segments are removed that have left their logs long enough ago.
const droppedSegmentsInterval = 30 * time.Second

// fullRetentionInterval is how often retention makes room while a disk is full.
const fullRetentionInterval = 10 * time.Second

// longTailsInterval is how often some of the logs are synced that nobody else syncs, and longTailsTurns how many times it takes to get to all.
const (
	longTailsInterval = 2 * time.Second
	longTailsRounds   = 30
)

// retentionsMax bounds how many logs retention is applied to at a time. Those whose log start is raised share the writes that make it durable.
const retentionsMax = 256

// housekeeping does what has to be done now and then, on one goroutine for the whole store.
type housekeeping struct {
	mu struct {
		sync.Mutex // leaf
		removals   []removal
	}
	wake    chan struct{} // a removal was added, or a disk is full
	quit    chan struct{} // nil before Start
	stopped sync.WaitGroup

	lastFullRetention time.Time // when retention ran last for a full disk; of the goroutine
}

// removal is a renamed directory that has to go.
type removal struct {
	dir  *dataDir
	name string
	tp   ids.TopicPartition // whose it was
	due  time.Time
	// failed says that a try has failed, and due when the next is.
	failed bool
}

// isDue tells whether the directory is to go now. On a full disk nothing waits for its delay.
func (r *removal) isDue(now time.Time) bool {
	return !now.Before(r.due) || r.dir.space.full && !r.failed
}

// chore is something to do again and again.
type periodicTask struct {
	interval time.Duration
	due      time.Time
	run      func(now time.Time)
}

// Start begins the housekeeping.
func (s *Store) Start() {
	s.found = nil // they may be deleted, or move, and would stay in memory
	s.dropMissing()
	h := &s.housekeeping
	h.quit = make(chan struct{})
	now := time.Now()
	var chores []*periodicTask
	add := func(every, first time.Duration, run func(time.Time)) {
		if every > 0 {
			chores = append(chores, &periodicTask{every, now.Add(min(first, every)), run})
		}
	}
	c := &s.cfg
	add(c.RetentionCheckInterval, initialRetentionDelay, s.enforceRetention)
	add(c.ProducerExpirationInterval, c.ProducerExpirationInterval, s.expireProducers)
	add(c.FlushCheckInterval, c.FlushCheckInterval, s.flushDue)
	add(longTailsInterval, longTailsInterval, s.flushLongTails)
	add(c.RecoveryCheckpointInterval, c.RecoveryCheckpointInterval, func(time.Time) { s.checkpointRecoveryPoints() })
	add(c.StartOffsetCheckpointInterval, c.StartOffsetCheckpointInterval, func(time.Time) {
		s.checkpointAll(func(d *dataDir) *checkpointFile { return &d.logStarts })
	})
	add(droppedSegmentsInterval, droppedSegmentsInterval, s.removeDropped)
	add(spaceCheckInterval, 0, s.checkDiskSpace)
	add(idleFilesInterval, idleFilesInterval, func(time.Time) { s.files.closeIdle() })
	cleaning := &periodicTask{due: now}
	cleaning.run = func(now time.Time) { cleaning.interval = s.cleaner.look(now) }
	chores = append(chores, cleaning)
	h.stopped.Go(func() { s.runHousekeeping(chores) })
}

// stop returns when the housekeeping has ended.
func (h *housekeeping) stop() {
	if h.quit != nil {
		close(h.quit)
		h.stopped.Wait()
	}
}

func (h *housekeeping) wakeUp() {
	select {
	case h.wake <- struct{}{}:
	default: // it will look
	}
}

// keepHouse sleeps until something is due and does it.
func (s *Store) runHousekeeping(chores []*periodicTask) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-s.housekeeping.quit:
			return
		case <-s.housekeeping.wake:
			s.checkDiskSpace(time.Now())
		case <-timer.C:
		}
		next := s.removeDue(time.Now())
		for _, c := range chores {
			if now := time.Now(); !now.Before(c.due) {
				c.run(now)
				c.due = now.Add(c.interval)
			}
			if next.IsZero() || c.due.Before(next) {
				next = c.due
			}
		}
		timer.Reset(time.Until(next))
	}
}

// removeLater has a directory removed after the delay.
func (h *housekeeping) removeLater(d *dataDir, name string, tp ids.TopicPartition, delayMs int64) {
	due := time.Now().Add(time.Duration(min(delayMs, int64(24*time.Hour/time.Millisecond))) * time.Millisecond)
	h.add(removal{dir: d, name: name, tp: tp, due: due})
}

func (h *housekeeping) add(r removal) {
	h.mu.Lock()
	h.mu.removals = append(h.mu.removals, r)
	h.mu.Unlock()
	h.wakeUp()
}

// removeDue removes what is due and returns when the next is; zero for never.
func (s *Store) removeDue(now time.Time) (next time.Time) {
	h := &s.housekeeping
	h.mu.Lock()
	var due []removal
	kept := h.mu.removals[:0]
	for _, r := range h.mu.removals {
		if r.isDue(now) {
			due = append(due, r)
			continue
		}
		kept = append(kept, r)
		if next.IsZero() || r.due.Before(next) {
			next = r.due
		}
	}
	h.mu.removals = kept
	h.mu.Unlock()
	for _, d := range s.dirs {
		d.removeAll(slices.DeleteFunc(slices.Clone(due), func(r removal) bool { return r.dir != d }))
	}
	return next
}

// removeAll removes directories, once no checkpoint has a line about them.
func (d *dataDir) removeAll(due []removal) {
	if len(due) == 0 || d.err() != nil {
		return
	}
	if err := d.cleanUpStale(); err != nil && d.err() == nil {
		d.store.cfg.Logger.Warn("checkpoints of deleted partitions failed; retrying", "dir", d.path, "cause", err)
	}
	for _, r := range due {
		if d.store.mustKeep(&r) {
			r.due, r.failed = time.Now().Add(removalRetryDelay), true
			d.store.housekeeping.add(r)
			continue
		}
		err := d.removeDeletedDir(r.name)
		if exhausted(err) {
			d.store.cfg.Logger.Warn("removing a deleted partition failed; retrying", "dir", d.path, "name", r.name, "cause", err)
			r.due, r.failed = time.Now().Add(removalRetryDelay), true
			d.store.housekeeping.add(r)
		} else if err != nil {
			d.fail(fmt.Errorf("removing %s: %w", r.name, err))
		}
	}
}

// removeWhole removes a partition's directory, and first what tells where its log went: a start may use what that is in.
func (d *dataDir) removeDeletedDir(name string) error {
	path := filepath.Join(d.path, name)
	err := d.env.fs.Remove(filepath.Join(path, moveTargetFile))
	if err == nil {
		err = d.env.fs.SyncDir(path)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return d.removeLogDir(path)
}

// retainAll applies retention. A log judges its errors by itself and fails its directory where it must.
func (s *Store) enforceRetention(now time.Time) {
	logs := s.all(nil)
	// Several at a time, so that those which drop segments share writes of the log starts.
	inParallel(retentionsMax, len(logs), func(i int) {
		if l := logs[i]; l.Err() == nil {
			if err := l.retain(now); err != nil {
				s.cfg.Logger.Warn("retention failed; retrying", "partition", l.tp.String(), "cause", err)
			}
		}
	})
}

// expireProducers forgets the producers that have been idle for producer.id.expiration.ms.
func (s *Store) expireProducers(now time.Time) {
	for l := range s.All() {
		if l.Err() == nil { // an append to an offline log may hang with its lock held
			l.expireProducers(now)
		}
	}
}

// flushDue asks for the syncs that flush.ms wants.
func (s *Store) flushDue(now time.Time) {
	for l := range s.All() {
		if l.flushDue(now) {
			l.RequestSync()
		}
	}
}

// flushLongTails asks for the syncs without which a log that nobody has synced, as of most partitions with several replicas, would be read
// again from the beginning of its segment after a crash. The longest go first and few at a time: writes wait while a disk is given gigabytes at once.
func (s *Store) flushLongTails(time.Time) {
	type tail struct {
		log   *Log
		bytes int64
	}
	var long []tail
	for l := range s.All() {
		if n := l.unsyncedBytes(); n >= unsyncedMax && l.Err() == nil {
			long = append(long, tail{l, n})
		}
	}
	slices.SortFunc(long, func(a, b tail) int { return cmp.Compare(b.bytes, a.bytes) })
	for _, t := range long[:(len(long)+longTailsRounds-1)/longTailsRounds] {
		t.log.RequestSync()
	}
}

// checkpointRecoveryPoints moves the recovery point of every log, several at a time, for that takes syncs, and writes them down.
func (s *Store) checkpointRecoveryPoints() {
	s.checkpointAll(func(d *dataDir) *checkpointFile {
		logs := s.all(d)
		inParallel(syncsMax, len(logs), func(i int) {
			logs[i].recoveryPoint()
			logs[i].updateManifest()
		})
		return &d.recoveryPoints
	})
}

func (s *Store) checkpointAll(which func(*dataDir) *checkpointFile) {
	for _, d := range s.dirs {
		if d.err() != nil {
			continue
		}
		c := which(d)
		if err := c.write(); err != nil && d.err() == nil {
			s.cfg.Logger.Warn("checkpoint failed; retrying", "dir", d.path, "file", c.name, "cause", err)
		}
	}
}

// removeDropped removes the files of segments that retention, a cleaning or a truncation has taken out of their logs.
func (s *Store) removeDropped(now time.Time) {
	for l := range s.All() {
		if l.Err() != nil {
			continue
		}
		if err := l.removeDropped(now); err != nil {
			s.cfg.Logger.Warn("removing old segments failed; retrying", "partition", l.tp.String(), "cause", err)
		}
	}
}

// checkRoom looks how much is free, and has retention make room where a disk is full.
func (s *Store) checkDiskSpace(now time.Time) {
	full := false
	for _, d := range s.dirs {
		if d.err() == nil {
			d.space.check(d, now)
			full = full || d.space.full
		}
	}
	if h := &s.housekeeping; full && now.Sub(h.lastFullRetention) >= fullRetentionInterval {
		h.lastFullRetention = now
		s.enforceRetention(now)
	}
}
