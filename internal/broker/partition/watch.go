package partition

import (
	"sync"
	"sync/atomic"
)

// Watch gathers which of many partitions have news for a fetch: a higher high
// watermark or log start, another leader, or an end as a partition of this broker.
// It belongs to one fetch session, or to one fetch without a session.
//
// Each partition of it is known by the key that Partition.Watch was given.
type Watch struct {
	// C gets one token when there is news that is worth waking for and nobody has taken the last one.
	C chan struct{}

	mu struct {
		sync.Mutex
		changed []int32 // keys with news, each once
		marked  map[int32]struct{}
	}
}

// NewWatch returns a Watch of nothing.
func NewWatch() *Watch {
	w := &Watch{C: make(chan struct{}, 1)}
	w.mu.marked = map[int32]struct{}{}
	return w
}

// mark records news of key, and wakes the fetch where that is asked for.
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

// Take appends the keys with news since the last Take to dst, in order of their news.
func (w *Watch) Take(dst []int32) []int32 {
	select {
	case <-w.C: // before the keys are taken: whoever notes more gives another token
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

// watchers is the list of those who watch one partition.
type watchers struct {
	count atomic.Int32 // length of the list, so that an append without readers takes no lock for them
	mu    struct {
		sync.Mutex
		list []watcher
	}
}

func (ws *watchers) add(w *Watch, key int32) {
	ws.count.Add(1)
	ws.mu.Lock()
	ws.mu.list = append(ws.mu.list, watcher{w, key})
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

// wakeIfAny is tell where somebody watches.
func (ws *watchers) wakeIfAny() {
	if ws.count.Load() > 0 {
		ws.wake()
	}
}

// wake wakes everybody who watches.
func (ws *watchers) wake() { ws.mark(true) }

// markChanged leaves news for everybody who watches, and wakes nobody for it.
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
