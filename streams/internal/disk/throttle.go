package disk

import "sync"

const (
	// memTableEntryBytes is a little more than a memtable needs for an entry beside its bytes, so
	// that the throttle starts a flush before Pebble does.
	memTableEntryBytes = 56
	// maxSublevels is the number of overlapping tables in level 0 at which writes wait.
	maxSublevels = 12
)

// throttle keeps writes from outrunning flushes and compactions, as Pebble's write stalls would,
// but its waits end when the engine fails.
type throttle struct {
	limit     int64 // bytes of a memtable
	compacted chan struct{}

	mu        sync.Mutex
	unflushed int64           // bytes admitted since the last flush started
	flushed   <-chan struct{} // closed when the last flush has ended; nil before the first
}

func (t *throttle) compactionEnded() {
	select {
	case t.compacted <- struct{}{}:
	default:
	}
}

// write waits until the memtable has space for size bytes, and then calls commit.
func (e *engine) write(size int64, commit func() error) error {
	t := &e.throttle
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.unflushed > 0 && t.unflushed+size > t.limit {
		if err := e.awaitCompactions(); err != nil {
			return err
		}
		if err := e.startFlush(); err != nil {
			return err
		}
	}
	t.unflushed += size
	return commit()
}

// flush makes all earlier writes durable.
func (e *engine) flush() error {
	t := &e.throttle
	t.mu.Lock()
	if t.unflushed > 0 {
		_ = e.startFlush() // An error has stopped the engine, and is returned below.
	}
	flushed := t.flushed
	t.mu.Unlock()
	if flushed == nil {
		return e.err()
	}
	return e.wait(flushed)
}

// startFlush first waits for the previous flush. The caller holds the throttle's lock.
func (e *engine) startFlush() error {
	t := &e.throttle
	if t.flushed != nil {
		if err := e.wait(t.flushed); err != nil {
			return err
		}
	}
	t.unflushed = 0
	return e.use(func() (err error) {
		t.flushed, err = e.db.AsyncFlush()
		return err
	})
}

func (e *engine) awaitCompactions() error {
	for {
		var sublevels int32
		err := e.use(func() error {
			sublevels = e.db.Metrics().Levels[0].Sublevels
			return nil
		})
		if err != nil || sublevels < maxSublevels {
			return err
		}
		if err := e.wait(e.throttle.compacted); err != nil {
			return err
		}
	}
}
