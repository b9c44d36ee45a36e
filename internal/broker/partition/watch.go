package partition

import (
	"sync"
	"sync/atomic"
)

// A Watch collects which of a fetch's partitions have changed: the high watermark or log start
// offset advanced, the leader changed, or the replica was closed. A fetch that waits for data
// blocks on C, and then reads only the partitions that Take returns. Its cost therefore depends on
// the number of active partitions, not on the number that it names.
//
// A Watch belongs to one fetch session, or to one fetch without a session. It identifies each
// partition by the key that was passed to Partition.Watch.
type Watch struct {
	// C is signaled when a change should wake the fetch. It buffers one signal.
	C chan struct{}

	mu struct {
		sync.Mutex
		changed []int32 // keys in the order of their first change
		marked  map[int32]struct{}
	}
}

// NewWatch returns a Watch that is not registered with any partition.
func NewWatch() *Watch {
	w := &Watch{C: make(chan struct{}, 1)}
	w.mu.marked = map[int32]struct{}{}
	return w
}

// mark records a change of key, and optionally wakes the fetch.
func (w *Watch) mark(key int32, wake bool) {
	w.mu.Lock()
	if _, known := w.mu.marked[key]; !known {
		w.mu.marked[key] = struct{}{}
		w.mu.changed = append(w.mu.changed, key)
	}
	w.mu.Unlock()
	if !wake {
		return
	}
	select {
	case w.C <- struct{}{}:
	default:
	}
}

// Take appends the keys that have changed since the last call to dst, in the order of their
// changes.
func (w *Watch) Take(dst []int32) []int32 {
	select {
	// Drain the signal before taking the keys, so that a later change signals again.
	case <-w.C:
	default:
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	dst = append(dst, w.mu.changed...)
	w.mu.changed = w.mu.changed[:0]
	clear(w.mu.marked)
	return dst
}

// watcher is one registration of a Watch with a partition.
type watcher struct {
	watch *Watch
	key   int32
}

// watchers holds the registrations with one partition.
type watchers struct {
	count atomic.Int32 // the length of the list, so that appends can skip the lock if it is empty
	mu    struct {
		sync.Mutex
		list []watcher
	}
}

func (ws *watchers) add(w *Watch, key int32) {
	ws.count.Add(1)
	ws.mu.Lock()
	ws.mu.list = append(ws.mu.list, watcher{watch: w, key: key})
	ws.mu.Unlock()
}

func (ws *watchers) remove(w *Watch, key int32) {
	defer ws.count.Add(-1)
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for i, have := range ws.mu.list {
		if have.watch == w && have.key == key {
			last := len(ws.mu.list) - 1
			ws.mu.list[i] = ws.mu.list[last]
			ws.mu.list[last] = watcher{}
			ws.mu.list = ws.mu.list[:last]
			break
		}
	}
	if len(ws.mu.list) == 0 {
		ws.mu.list = nil
	}
}

// wakeIfAny is like wake, but takes no lock if there are no watchers.
func (ws *watchers) wakeIfAny() {
	if ws.count.Load() > 0 {
		ws.wake()
	}
}

// wake marks the partition as changed in every Watch, and wakes the fetches.
func (ws *watchers) wake() { ws.mark(true) }

// markChanged marks the partition as changed in every Watch, without waking the fetches.
func (ws *watchers) markChanged() {
	if ws.count.Load() > 0 {
		ws.mark(false)
	}
}

func (ws *watchers) mark(wake bool) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, w := range ws.mu.list {
		w.watch.mark(w.key, wake)
	}
}

// Watch registers a consumer's fetch: w is marked with key on every later change that a consumer
// can see. To avoid missing a concurrent change, call Watch first and then read.
func (p *Partition) Watch(w *Watch, key int32) { p.consumerWatchers.add(w, key) }

// Unwatch undoes Watch.
func (p *Partition) Unwatch(w *Watch, key int32) { p.consumerWatchers.remove(w, key) }

// WatchAsFollower is like Watch, for a follower's fetch. w is also woken by appends, but by a new
// high watermark only with Peers.FollowersServe.
func (p *Partition) WatchAsFollower(w *Watch, key int32) { p.followerWatchers.add(w, key) }

// UnwatchAsFollower undoes WatchAsFollower.
func (p *Partition) UnwatchAsFollower(w *Watch, key int32) { p.followerWatchers.remove(w, key) }

// WatcherCount returns the number of consumer fetches that watch the partition.
func (p *Partition) WatcherCount() int { return int(p.consumerWatchers.count.Load()) }

// wakeFetches wakes the fetches that watch this partition.
func (p *Partition) wakeFetches() {
	p.consumerWatchers.wakeIfAny()
	p.followerWatchers.wakeIfAny()
}

// wakeAllFetches is like wakeFetches, but always takes the watchers' locks.
func (p *Partition) wakeAllFetches() {
	p.consumerWatchers.wake()
	p.followerWatchers.wake()
}
