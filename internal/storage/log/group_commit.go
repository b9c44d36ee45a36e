package log

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const (
	// syncsMax limits the concurrent fdatasync calls in one directory. 64 files take 8 ms one at a
	// time and 3 ms with 16 goroutines, and more goroutines do not help.
	syncsMax = 16
	// syncFSAbove is the number of queued logs above which one syncfs is cheaper than their
	// fdatasyncs.
	syncFSAbove = 32
	// syncFSTimeout is how long logs wait for a syncfs before they are synced individually after
	// all. A syncfs also flushes the writes of other programs, which can take long.
	syncFSTimeout = 10 * time.Millisecond
)

// syncTarget is the group commit's view of a Log. Calls on one target do not overlap, but can come
// in any order.
type syncTarget interface {
	// syncFiles makes the earlier appends durable and notifies the waiters. It handles its own
	// errors: if one leaves durability in doubt, it stops the group commit before it returns.
	syncFiles() (ids.Offset, error)
	// dirtyEnd returns the end offset that a syncfs starting now would make durable.
	dirtyEnd() ids.Offset
	// markDurable notifies the waiters that a syncfs has made everything below end durable.
	markDurable(end ids.Offset)
}

// groupCommit syncs the logs of one data directory on request. A log that is requested while it is
// being synced is synced once more afterwards. Each sync thus serves all requests that arrived
// before it began, and batching needs no timer that would delay the first request.
//
// While there is work it runs up to syncsMax workers, including the callers of here, and one
// goroutine for syncfs. It has no goroutines when idle. mu is a leaf, and is not held during a call
// of a target or of the file system.
type groupCommit struct {
	fs   vfs.FS
	dir  string
	fail func(error) // called if a syncfs fails; it must call stop

	mu struct {
		sync.Mutex
		logs    map[syncTarget]syncState // requested, and not synced since
		queue   []syncTarget             // in request order; entries that are not syncQueued are skipped
		waiting int                      // number of logs in phase syncQueued
		workers int                      // each is syncing one log
		// inFS holds the targets of the running syncfs, and is nil if none is running.
		inFS    []fsTarget
		noFS    bool       // syncfs is not available for this directory
		stopped bool       // set by stop
		idle    *sync.Cond // signalled when the last goroutine exits
	}
}

type syncPhase uint8

const (
	syncQueued  syncPhase = iota
	syncRunning           // a worker is syncing it
	syncInFS              // it waits for the running syncfs
)

type syncState struct {
	phase syncPhase
	again bool // requested again after its sync or syncfs began
	// covered is set while the running syncfs still serves the log, because no worker has taken it.
	covered bool
}

type fsTarget struct {
	target syncTarget
	end    ids.Offset // dirtyEnd before the syncfs
}

func newGroupCommit(fs vfs.FS, dir string, fail func(error)) *groupCommit {
	g := &groupCommit{fs: fs, dir: dir, fail: fail}
	g.mu.logs = make(map[syncTarget]syncState)
	g.mu.idle = sync.NewCond(&g.mu)
	return g
}

// request schedules a sync of t that covers everything appended before the call.
func (g *groupCommit) request(t syncTarget) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.stopped {
		return
	}
	s, busy := g.mu.logs[t]
	if busy {
		if s.phase != syncQueued || s.covered {
			s.again = true
			g.mu.logs[t] = s
		}
		return
	}
	g.enqueueLocked(t, syncState{})
	g.scheduleLocked()
}

// here syncs t on the caller's goroutine, which saves two goroutine switches. It does nothing and
// returns false if t is already pending, other logs are queued, or no worker is free.
func (g *groupCommit) here(t syncTarget) bool {
	g.mu.Lock()
	if _, busy := g.mu.logs[t]; busy || g.mu.stopped || g.mu.waiting > 0 || g.mu.workers >= syncsMax {
		g.mu.Unlock()
		return false
	}
	g.mu.logs[t] = syncState{phase: syncRunning}
	g.mu.workers++
	g.mu.Unlock()
	_, _ = t.syncFiles() // it handles its own errors
	g.mu.Lock()
	defer g.mu.Unlock()
	g.doneLocked(t)
	g.mu.workers--
	g.scheduleLocked() // for requests that arrived in the meantime
	g.signalLocked()
	return true
}

func (g *groupCommit) enqueueLocked(t syncTarget, s syncState) {
	s.phase = syncQueued
	g.mu.logs[t] = s
	g.mu.queue = append(g.mu.queue, t)
	g.mu.waiting++
}

// scheduleLocked hands the queued logs to a syncfs or to workers.
func (g *groupCommit) scheduleLocked() {
	if g.mu.waiting > syncFSAbove && g.mu.inFS == nil && !g.mu.noFS {
		g.startFSLocked()
		return
	}
	for g.mu.workers < syncsMax {
		t, ok := g.nextLocked()
		if !ok {
			return
		}
		g.mu.workers++
		go g.work(t)
	}
}

// nextLocked dequeues the log that has waited longest.
func (g *groupCommit) nextLocked() (syncTarget, bool) {
	for len(g.mu.queue) > 0 {
		t := g.mu.queue[0]
		g.mu.queue[0] = nil
		g.mu.queue = g.mu.queue[1:]
		if s, ok := g.mu.logs[t]; ok && s.phase == syncQueued {
			g.mu.waiting--
			g.mu.logs[t] = syncState{phase: syncRunning}
			return t, true
		}
	}
	g.mu.queue = nil
	return nil, false
}

// work syncs t, and then queued logs until the queue is empty.
func (g *groupCommit) work(t syncTarget) {
	for ok := true; ok; {
		_, _ = t.syncFiles() // it handles its own errors
		g.mu.Lock()
		g.doneLocked(t)
		t, ok = g.nextLocked()
		if !ok {
			g.mu.workers--
			g.signalLocked()
		}
		g.mu.Unlock()
	}
}

// doneLocked completes a sync of t, and queues another if one was requested in the meantime.
func (g *groupCommit) doneLocked(t syncTarget) {
	s, ok := g.mu.logs[t]
	switch {
	case !ok: // stop has cleared the table
	case s.again:
		g.enqueueLocked(t, syncState{})
	default:
		delete(g.mu.logs, t)
	}
}

// startFSLocked starts one syncfs for all queued logs.
func (g *groupCommit) startFSLocked() {
	batch := make([]fsTarget, 0, g.mu.waiting)
	for _, t := range g.mu.queue {
		if s, ok := g.mu.logs[t]; ok && s.phase == syncQueued {
			g.mu.logs[t] = syncState{phase: syncInFS, covered: true}
			batch = append(batch, fsTarget{target: t})
		}
	}
	g.mu.queue = nil
	g.mu.waiting = 0
	g.mu.inFS = batch
	go g.syncFS(batch)
}

func (g *groupCommit) syncFS(batch []fsTarget) {
	for i := range batch {
		batch[i].end = batch[i].target.dirtyEnd()
	}
	timeout := time.AfterFunc(syncFSTimeout, func() { g.fallBackFromSyncFS(batch) })
	err := g.fs.SyncFS(g.dir)
	timeout.Stop()
	switch {
	case err == nil:
		for _, b := range batch {
			if g.claimCovered(b.target) {
				b.target.markDurable(b.end)
				g.mu.Lock()
				g.doneLocked(b.target)
				g.mu.Unlock()
			}
		}
	case errors.Is(err, errors.ErrUnsupported):
		g.fallBackFromSyncFS(batch)
	default:
		g.fail(fmt.Errorf("syncing the file system of %s: %w", g.dir, err))
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.noFS = g.mu.noFS || err != nil
	g.mu.inFS = nil
	g.scheduleLocked()
	g.signalLocked()
}

// claimCovered claims a log that the syncfs has covered. It returns false if a worker has taken it.
func (g *groupCommit) claimCovered(t syncTarget) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	s, ok := g.mu.logs[t]
	if !ok || !s.covered {
		return false
	}
	if s.phase == syncQueued {
		g.mu.waiting--
	}
	s.phase = syncRunning
	s.covered = false
	g.mu.logs[t] = s
	return true
}

// fallBackFromSyncFS queues the logs of a slow or unsupported syncfs for the workers. If the syncfs
// succeeds later, it still serves the logs that no worker has taken.
func (g *groupCommit) fallBackFromSyncFS(batch []fsTarget) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, b := range batch {
		if s, ok := g.mu.logs[b.target]; ok && s.phase == syncInFS {
			g.enqueueLocked(b.target, s)
		}
	}
	g.scheduleLocked()
}

// stop ends all syncing after a failure. The kernel may have dropped the pages that it could not
// write, so another sync could succeed although data is lost.
func (g *groupCommit) stop() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.stopped = true
	clear(g.mu.logs)
	g.mu.queue = nil
	g.mu.waiting = 0
}

func (g *groupCommit) signalLocked() {
	if g.mu.workers == 0 && g.mu.inFS == nil {
		g.mu.idle.Broadcast()
	}
}

// wait blocks until all requested syncs are done, or the group commit has stopped and is idle.
func (g *groupCommit) wait() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for g.mu.workers > 0 || g.mu.inFS != nil {
		g.mu.idle.Wait()
	}
}
