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

// spaceCheckInterval is how often the free disk space of each directory is checked.
const spaceCheckInterval = time.Second

// idleFilesInterval is how often idle files are closed. A file is idle if it has not been used for
// a whole interval.
const idleFilesInterval = time.Minute

// initialRetentionDelay postpones the first retention pass until startup is over, as in Kafka.
const initialRetentionDelay = 30 * time.Second

// removalRetryDelay is the delay before the removal of a directory is tried again.
const removalRetryDelay = 10 * time.Second

// droppedSegmentsInterval is how often the files of deleted segments are checked for removal.
const droppedSegmentsInterval = 30 * time.Second

// fullRetentionInterval is how often retention runs while a disk is full.
const fullRetentionInterval = 10 * time.Second

// flushLongTails runs every longTailsInterval, and syncs one in longTailsRounds of the logs with a
// long unsynced tail.
const (
	longTailsInterval = 2 * time.Second
	longTailsRounds   = 30
)

// retentionsMax limits the number of logs that retention processes concurrently. Those whose start
// offset advances share the checkpoint writes.
const retentionsMax = 256

// deletionsMax limits how many of them change their files at a time. Each such call occupies one of
// Go's processors, so hundreds of them keep requests waiting.
const deletionsMax = 4

// housekeeping is the state of the store's background goroutine, which runs most periodic tasks
// and removes the directories of deleted logs.
type housekeeping struct {
	mu struct {
		sync.Mutex // leaf
		removals   []removal
		running    []removal // those that removeDue has taken off the schedule
	}
	wake    chan struct{} // signaled when a removal is added, or a disk is full or short
	quit    chan struct{} // nil before Start
	stopped sync.WaitGroup

	// lastFullRetention is when retention last ran because of a full disk. It is owned by the
	// goroutine.
	lastFullRetention time.Time
}

// removal is a renamed partition directory that is scheduled for removal.
type removal struct {
	dir  *dataDir
	name string
	tp   ids.TopicPartition // the partition that it belonged to
	due  time.Time
	// failed is set once an attempt has failed or been put off. due is then the time of the next
	// one.
	failed bool
}

// isDue reports whether the directory should be removed now. On a full disk, the first attempt does
// not wait for file.delete.delay.ms.
func (r *removal) isDue(now time.Time) bool {
	return !now.Before(r.due) || r.dir.space.full && !r.failed
}

// periodicTask is a task that the housekeeping goroutine runs at an interval.
type periodicTask struct {
	interval time.Duration
	due      time.Time
	run      func(now time.Time)
}

// Start starts the periodic tasks.
func (s *Store) Start() {
	s.found = nil // do not keep logs in memory after they are deleted or moved
	s.dropMissing()
	h := &s.housekeeping
	h.quit = make(chan struct{})
	now := time.Now()
	var tasks []*periodicTask
	add := func(interval, first time.Duration, run func(time.Time)) {
		if interval > 0 {
			due := now.Add(min(first, interval))
			tasks = append(tasks, &periodicTask{interval: interval, due: due, run: run})
		}
	}
	c := &s.cfg
	add(c.RetentionCheckInterval, initialRetentionDelay, s.enforceRetention)
	add(c.ProducerExpirationInterval, c.ProducerExpirationInterval, s.expireProducers)
	add(c.StartOffsetCheckpointInterval, c.StartOffsetCheckpointInterval, func(time.Time) {
		s.checkpointAll(func(d *dataDir) *checkpointFile { return &d.logStarts })
	})
	add(droppedSegmentsInterval, droppedSegmentsInterval, s.removeDropped)
	add(trimInterval, trimInterval, s.trimDue)
	add(spaceCheckInterval, 0, s.checkDiskSpace)
	add(idleFilesInterval, idleFilesInterval, func(time.Time) { s.files.CloseIdle() })
	cleaning := &periodicTask{due: now}
	cleaning.run = func(now time.Time) { cleaning.interval = s.cleaner.maybeStart(now) }
	tasks = append(tasks, cleaning)
	h.stopped.Go(func() { s.runHousekeeping(tasks) })

	// On a saturated disk, a round of removals or of checkpoints takes tens of seconds. Syncs must
	// wait for neither, and retention must not wait for checkpoints.
	h.runApart(c.FlushCheckInterval, s.flushDue)
	h.runApart(longTailsInterval, s.flushLongTails)
	h.runApart(c.RecoveryCheckpointInterval, func(time.Time) { s.checkpointRecoveryPoints() })
}

// runApart repeats a task on a goroutine of its own, with a pause before each run. Without a positive
// pause the task never runs.
func (h *housekeeping) runApart(pause time.Duration, run func(now time.Time)) {
	if pause <= 0 {
		return
	}
	h.stopped.Go(func() {
		for {
			select {
			case <-h.quit:
				return
			case <-time.After(pause):
				run(time.Now())
			}
		}
	})
}

// stop stops the periodic tasks and waits for their goroutines to exit.
func (h *housekeeping) stop() {
	if h.quit != nil {
		close(h.quit)
		h.stopped.Wait()
	}
}

func (h *housekeeping) wakeUp() {
	select {
	case h.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// runHousekeeping runs removals and tasks as they become due, until the store is closed.
func (s *Store) runHousekeeping(tasks []*periodicTask) {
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
		for _, c := range tasks {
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

// removeLater schedules a directory for removal after delayMs, but at most one day.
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

// takeRemovals takes the removals in a directory off the schedule, except those that have failed before.
func (h *housekeeping) takeRemovals(d *dataDir) (taken []removal) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.removals = slices.DeleteFunc(h.mu.removals, func(r removal) bool {
		if r.dir != d || r.failed {
			return false
		}
		taken = append(taken, r)
		return true
	})
	return taken
}

// removeDue runs the removals that are due. It returns when the next one is due, or the zero time
// if there is none.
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
	h.mu.running = due
	h.mu.Unlock()
	for _, d := range s.dirs {
		d.removeAll(slices.DeleteFunc(slices.Clone(due), func(r removal) bool { return r.dir != d }))
	}
	h.mu.Lock()
	h.mu.running = nil
	h.mu.Unlock()
	return next
}

// removeAll removes directories of deleted logs, after dropping their checkpoint entries.
func (d *dataDir) removeAll(due []removal) {
	if len(due) == 0 || d.err() != nil {
		return
	}
	if err := d.cleanUpStale(); err != nil && d.err() == nil {
		d.store.cfg.Logger.Warn("checkpoints of deleted partitions failed; retrying", "dir", d.path, "cause", err)
	}
	for _, r := range due {
		if d.store.mustKeep(&r) {
			r.due = time.Now().Add(removalRetryDelay)
			r.failed = true
			d.store.housekeeping.add(r)
			continue
		}
		err := d.removeDeletedDir(r.name)
		if isExhausted(err) {
			d.store.cfg.Logger.Warn("removing a deleted partition failed; retrying", "dir", d.path, "name", r.name, "cause", err)
			r.due = time.Now().Add(removalRetryDelay)
			r.failed = true
			d.store.housekeeping.add(r)
		} else if err != nil {
			d.fail(fmt.Errorf("removing %s: %w", r.name, err))
		}
	}
}

// removeDeletedDir removes the directory of a deleted log. It durably removes the moveTargetFile
// and the asideFile first, because a later start may use a directory that has one, and must not find
// it partly removed.
func (d *dataDir) removeDeletedDir(name string) error {
	path := filepath.Join(d.path, name)
	for _, file := range []string{moveTargetFile, asideFile} {
		err := d.env.fs.Remove(filepath.Join(path, file))
		if err == nil {
			err = d.env.fs.SyncDir(path)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return d.removeLogDir(path)
}

// enforceRetention applies retention to every log. Each log handles its own errors, and takes its
// directory offline if necessary.
func (s *Store) enforceRetention(now time.Time) {
	logs := s.all(nil)
	// In parallel, so that logs that delete segments share the writes of the start offset
	// checkpoint.
	inParallel(retentionsMax, len(logs), func(i int) {
		if l := logs[i]; l.Err() == nil {
			if err := l.deleteOldSegments(now); err != nil {
				s.cfg.Logger.Warn("retention failed; retrying", "partition", l.tp.String(), "cause", err)
			}
			s.reportTrimError(l, l.trim(now, true), now)
		}
	})
}

// expireProducers removes the producers that have been idle for producer.id.expiration.ms.
func (s *Store) expireProducers(now time.Time) {
	for l := range s.All() {
		if l.Err() == nil { // an append to an offline log may hang with its lock held
			l.expireProducers(now)
		}
	}
}

// flushDue requests a sync of each log whose flush.ms has elapsed.
func (s *Store) flushDue(now time.Time) {
	for l := range s.All() {
		if l.flushDue(now) {
			l.RequestSync()
		}
	}
}

// flushLongTails requests syncs of logs with much unsynced data. Most replicated partitions are
// otherwise never synced, so recovery would have to read their whole active segment. It takes the
// longest tails first, and only a few at a time, because flushing gigabytes at once stalls writes.
func (s *Store) flushLongTails(time.Time) {
	type tail struct {
		log   *Log
		bytes int64
	}
	var long []tail
	for l := range s.All() {
		if n := l.unsyncedBytes(); n >= unsyncedMax && l.Err() == nil {
			long = append(long, tail{log: l, bytes: n})
		}
	}
	slices.SortFunc(long, func(a, b tail) int { return cmp.Compare(b.bytes, a.bytes) })
	for _, t := range long[:(len(long)+longTailsRounds-1)/longTailsRounds] {
		t.log.RequestSync()
	}
}

// checkpointRecoveryPoints advances the recovery point of every log and writes the checkpoints. It
// processes the logs in parallel, because each may need syncs.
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

// removeDropped removes the files of segments that retention, compaction or truncation has deleted.
func (s *Store) removeDropped(now time.Time) {
	logs := s.all(nil)
	inParallel(deletionsMax*len(s.dirs), len(logs), func(i int) {
		l := logs[i]
		if l.Err() != nil {
			return
		}
		if err := l.removeDropped(now); err != nil {
			s.cfg.Logger.Warn("removing old segments failed; retrying", "partition", l.tp.String(), "cause", err)
		}
	})
}

// checkDiskSpace updates the full state of each directory, frees uploaded segments if a disk is
// short, and runs retention early if one is full.
func (s *Store) checkDiskSpace(now time.Time) {
	full := false
	for _, d := range s.dirs {
		d.yieldRetained()
		if d.err() == nil {
			d.space.check(d, now)
			if d.relieve(now) && d.space.full {
				d.space.check(d, now)
			}
			full = full || d.space.full
		}
	}
	h := &s.housekeeping
	if full && now.Sub(h.lastFullRetention) >= fullRetentionInterval {
		h.lastFullRetention = now
		s.enforceRetention(now)
	}
}
