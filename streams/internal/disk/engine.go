package disk

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// flushInterval bounds what a crash loses. Each flush adds a table that has to be compacted.
const flushInterval = 5 * time.Second

// engine is one Pebble database from its opening to its first failure, wipe or close.
type engine struct {
	dir string
	log *slog.Logger

	// ctx ends, with the error for all later calls as its cause, when the engine stops.
	ctx    context.Context
	cancel context.CancelCauseFunc
	closed chan struct{} // closed after db

	// mu is held shared while db is used, and exclusively to close it or to change backends.
	mu       sync.RWMutex
	db       *pebble.DB
	backends map[Partition]*backend
	lastID   uint64

	throttle throttle
}

func openEngine(fs vfs.FS, dir string, cfg Config, mustExist bool) (*engine, error) {
	e := &engine{dir: dir, log: cfg.Logger, closed: make(chan struct{}), backends: map[Partition]*backend{}}
	e.ctx, e.cancel = context.WithCancelCause(context.Background())
	_, e.throttle.limit = memorySizes(cfg.MemoryBytes)
	e.throttle.compacted = make(chan struct{}, 1)
	options := e.options(fs, cfg)
	options.ErrorIfNotExists = mustExist
	err := e.use(func() (err error) {
		if e.db, err = pebble.Open(fs.PathJoin(dir, databaseDirectory), options); err != nil {
			return err
		}
		return e.readCatalog()
	})
	go e.run()
	if err != nil {
		<-e.closed
		return nil, err
	}
	return e, nil
}

// run flushes at intervals. It closes the database as soon as the engine stops, because Pebble
// retries a failed flush or compaction without a pause.
func (e *engine) run() {
	defer close(e.closed)
	ticker := time.NewTicker(flushInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			_ = e.flush() // An error has stopped the engine.
		case <-e.ctx.Done():
			if err := e.closePebble(); err != nil {
				e.log.Warn("closing local state failed", "dir", e.dir, "error", err)
			}
			return
		}
	}
}

func (e *engine) closePebble() (err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.db == nil {
		return nil
	}
	defer func() {
		if r := recover(); r != nil {
			err = panicError(r)
		}
	}()
	return e.db.Close()
}

// fail stops the engine. It does not block, so Pebble may call it with its locks held.
func (e *engine) fail(err error) {
	if e.ctx.Err() == nil {
		e.cancel(classify(e.dir, err))
	}
}

// stop closes the database without a flush.
func (e *engine) stop(reason error) {
	e.cancel(reason)
	<-e.closed
}

// err returns why the engine has stopped, or nil.
func (e *engine) err() error {
	if e.ctx.Err() == nil {
		return nil
	}
	return context.Cause(e.ctx)
}

// use runs call, unless the engine has stopped. An error or a panic of call stops it.
func (e *engine) use(call func() error) error {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.useLocked(call)
}

func (e *engine) useLocked(call func() error) (err error) {
	if err := e.err(); err != nil {
		return err
	}
	defer func() {
		r := recover()
		if p, ok := r.(visitorPanic); ok {
			panic(p.value)
		}
		if r != nil {
			err = panicError(r)
		}
		if err != nil {
			e.fail(err)
		}
		err = e.err()
	}()
	return call()
}

// wait blocks until ready can be received from, or the engine stops.
func (e *engine) wait(ready <-chan struct{}) error {
	select {
	case <-ready:
	case <-e.ctx.Done():
	}
	return e.err()
}
