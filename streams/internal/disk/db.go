package disk

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/moldau/moldau/streams/internal/state"
)

// Config configures a DB.
type Config struct {
	// MemoryBytes limits the block cache and the memtables together. Less than 2 MiB means 2 MiB.
	MemoryBytes int64
	Logger      *slog.Logger
}

// Partition names one partition of one store.
type Partition struct {
	Store     string
	Partition int32
}

// DB is an open state directory. It is safe for concurrent use.
type DB struct {
	fs       vfs.FS
	dir      string // our own subdirectory of the user's directory
	cfg      Config
	instance string

	mu      sync.Mutex
	lock    locker // nil after Close
	engine  database
	cluster string // whose changelogs the state is from; empty if that is unknown
}

// database is an *engine. The interface hides Pebble's generic types, whose methods would be compiled
// again in every package that can reach a DB, as each application can.
type database interface {
	backend(Partition) state.Backend
	drop(Partition) error
	partitions() ([]Partition, error)
	storeBytes() (map[string]int64, error)
	flush() error
	stop(reason error)
}

// locker keeps other processes, and other DBs of this one, out of a directory.
type locker interface {
	// acquire does nothing if the lock is held and its file is still in place.
	acquire() error
	release() error
}

// Open opens the state under dir, which it creates if necessary. It fails if another DB uses the
// directory. Damaged state is removed, with a warning.
func Open(dir string, cfg Config) (*DB, error) {
	dir, err := filepath.Abs(filepath.Join(dir, subdirectory))
	if err != nil {
		return nil, fmt.Errorf("cannot find the state directory: %w", err)
	}
	return open(vfs.Default, dir, &fileLock{dir: dir}, cfg)
}

func open(fs vfs.FS, dir string, lock locker, cfg Config) (*DB, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if err := lock.acquire(); err != nil {
		return nil, err
	}
	d := &DB{fs: fs, dir: dir, cfg: cfg, lock: lock}
	err := d.load()
	if errors.Is(err, ErrDamaged) {
		cfg.Logger.Warn("local state is damaged; removing it and restoring it from the changelogs", "dir", dir, "error", err)
		err = d.startEmpty()
	}
	if err != nil {
		return nil, errors.Join(err, lock.release())
	}
	return d, nil
}

func (d *DB) load() error {
	m, markerErr := readMarker(d.fs, d.dir)
	if markerErr != nil && !errors.Is(markerErr, ErrDamaged) {
		return markerErr
	}
	d.instance = m.Instance
	d.cluster = m.Cluster
	if _, err := d.fs.Stat(d.fs.PathJoin(d.dir, databaseDirectory)); isNotExist(err) {
		return d.startEmpty()
	}
	if markerErr != nil {
		return markerErr
	}
	var err error
	d.engine, err = openEngine(d.fs, d.dir, d.cfg, true)
	return err
}

// startEmpty replaces the database, which is not open, with an empty one. A crash on the way leaves
// a database that lacks files, which the next Open removes.
func (d *DB) startEmpty() error {
	if err := d.fs.RemoveAll(d.fs.PathJoin(d.dir, databaseDirectory)); err != nil {
		return unusable(d.dir, err)
	}
	if d.instance == "" {
		d.instance = newInstanceID()
	}
	if err := writeMarker(d.fs, d.dir, d.instance, d.cluster); err != nil {
		return unusable(d.dir, err)
	}
	e, err := openEngine(d.fs, d.dir, d.cfg, false)
	if err == nil {
		d.engine = e
	}
	return err
}

func (d *DB) current() database {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.engine
}

// InstanceID returns a random name that is kept in the directory, across restarts and wipes.
func (d *DB) InstanceID() string { return d.instance }

// Cluster returns the ID of the cluster that the state is from, or "" if that is unknown.
func (d *DB) Cluster() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.cluster
}

// SetCluster records the ID of the cluster that the state is from.
func (d *DB) SetCluster(id string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if id == d.cluster {
		return nil
	}
	if err := writeMarker(d.fs, d.dir, d.instance, id); err != nil {
		return classify(d.dir, err)
	}
	d.cluster = id
	return nil
}

// Backend returns one partition of a store, which is empty until its first Apply. The result
// returns errors once the partition was dropped, or the DB closed or wiped.
func (d *DB) Backend(store string, partition int32) state.Backend {
	return d.current().backend(Partition{store, partition})
}

// Drop removes the content and the checkpoint of a partition, if it has any.
func (d *DB) Drop(store string, partition int32) error {
	return d.current().drop(Partition{store, partition})
}

// Partitions returns, in order, the partitions that were written and not dropped since.
func (d *DB) Partitions() ([]Partition, error) { return d.current().partitions() }

// Wipe removes all partitions and starts with an empty database. It is the way on after
// ErrDamaged, also if the directory was deleted.
func (d *DB) Wipe() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.lock == nil {
		return errClosed
	}
	d.engine.stop(errWiped)
	if err := d.lock.acquire(); err != nil {
		return err
	}
	return d.startEmpty()
}

// Close writes all applied batches to disk and releases the directory. Later calls do nothing.
func (d *DB) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.lock == nil {
		return nil
	}
	err := d.engine.flush()
	d.engine.stop(errClosed)
	err = errors.Join(err, d.lock.release())
	d.lock = nil
	return err
}
