package ledger

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
)

// A Table is what a connector stores of a table, as JSON. It is a value that embeds [Work].
type Table[T any] interface {
	Snapshot() Work
	// With returns a copy that has other work.
	With(Work) T
	// Captured reports whether the table's changes are still streamed.
	Captured() bool
	// Keyed reports whether the table has a key by which it can be read.
	Keyed() bool
}

// A Ledger has the state of a task's tables. Each table has an offset of its own, which is written
// only when it changes, so that the size of a batch's offsets does not depend on their number.
//
// What the stream finds is staged, like the records that go with it: Commit makes it part of the
// batch that is returned, and Rollback forgets it when the stream has to resume after the batch
// before. Only Progress may be called concurrently with other methods.
type Ledger[T Table[T]] struct {
	server  string
	staged  map[cdc.Name]T
	unsaved map[cdc.Name]bool // tables whose committed state is in no batch yet
	working map[cdc.Name]bool // includes every table with a job

	// mu guards writes to these, and reads by Progress.
	mu        sync.Mutex
	committed map[cdc.Name]T
	notes     map[cdc.Name]Note
}

// A Note is what the last attempt to read a chunk has shown. It is not stored.
type Note struct {
	// Estimate is the server's guess at the table's rows, or -1.
	Estimate int64
	// Obstacle says why no chunk could be read, or is empty.
	Obstacle string
}

// Load returns the ledger that a connector's offsets describe.
func Load[T Table[T]](server string, offsets []connect.SourceOffset) (*Ledger[T], error) {
	l := &Ledger[T]{
		server:    server,
		staged:    map[cdc.Name]T{},
		unsaved:   map[cdc.Name]bool{},
		working:   map[cdc.Name]bool{},
		committed: map[cdc.Name]T{},
		notes:     map[cdc.Name]Note{},
	}
	for _, o := range offsets {
		name, ok := Owner(o.Partition)
		if !ok || o.Partition["server"] != server {
			continue
		}
		t, err := Parse[T](o.Offset)
		if err != nil {
			return nil, fmt.Errorf("table %s: %w", name, err)
		}
		l.committed[name], l.working[name] = t, true
	}
	return l, nil
}

// Get returns a table, with what is staged. It is zero for an unknown name.
func (l *Ledger[T]) Get(name cdc.Name) T {
	if t, ok := l.staged[name]; ok {
		return t
	}
	return l.committed[name]
}

// Names returns the names of all tables, in order.
func (l *Ledger[T]) Names() []cdc.Name {
	names := slices.AppendSeq(slices.Collect(maps.Keys(l.committed)), maps.Keys(l.staged))
	slices.SortFunc(names, compareNames)
	return slices.Compact(names)
}

// All returns all tables, with what is staged, in any order.
func (l *Ledger[T]) All() iter.Seq[T] {
	return func(yield func(T) bool) {
		for _, t := range l.staged {
			if !yield(t) {
				return
			}
		}
		for name, t := range l.committed {
			if _, replaced := l.staged[name]; !replaced && !yield(t) {
				return
			}
		}
	}
}

func compareNames(a, b cdc.Name) int {
	return cmp.Or(cmp.Compare(a.Schema, b.Schema), cmp.Compare(a.Table, b.Table))
}

// Next returns the table to read a chunk of, among those that are ready. Lookups of keys are
// short, and precede scans.
func (l *Ledger[T]) Next(ready func(cdc.Name) bool) (next cdc.Name, found bool) {
	var lookup bool
	for name := range l.working {
		job := l.Get(name).Snapshot().Job
		if job == nil && l.committed[name].Snapshot().Job == nil {
			delete(l.working, name)
		}
		if job == nil || job.Paused || !ready(name) {
			continue
		}
		if keyed := len(job.Keys) > 0; !found || keyed && !lookup || keyed == lookup && compareNames(name, next) < 0 {
			next, lookup, found = name, keyed, true
		}
	}
	return next, found
}

// Stage replaces a table's state.
func (l *Ledger[T]) Stage(name cdc.Name, t T) { l.staged[name], l.working[name] = t, true }

// Staged reports whether there is something to commit.
func (l *Ledger[T]) Staged() bool { return len(l.staged) > 0 }

// Rollback forgets what is staged.
func (l *Ledger[T]) Rollback() { clear(l.staged) }

// Commit keeps what is staged.
func (l *Ledger[T]) Commit() {
	for name, t := range l.staged {
		l.keep(name, t)
	}
	clear(l.staged)
}

func (l *Ledger[T]) keep(name cdc.Name, t T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.committed[name], l.unsaved[name], l.working[name] = t, true, true
	if t.Snapshot().Job == nil {
		delete(l.notes, name)
	}
}

// Request applies a user's change to a table, so that it survives both Commit and Rollback.
func (l *Ledger[T]) Request(name cdc.Name, change func(T) (T, error)) error {
	committed, err := change(l.committed[name])
	if err != nil {
		return err
	}
	if staged, ok := l.staged[name]; ok {
		if staged, err = change(staged); err != nil {
			return err
		}
		l.staged[name] = staged
	}
	l.keep(name, committed)
	return nil
}

// Requested starts the reason of each snapshot that a user has asked for.
const Requested = "requested"

// Accept starts the snapshot that a user asks for: of the rows with the given keys, or else of all.
func (l *Ledger[T]) Accept(name cdc.Name, keys [][]string) error {
	return l.Request(name, func(t T) (T, error) {
		if len(keys) == 0 {
			return t.With(t.Snapshot().Scan(Requested, false)), nil
		}
		work, err := t.Snapshot().Read(Requested, keys)
		return t.With(work), err
	})
}

// Cancel ends the snapshots of the tables that a user has named, and reports whether there is such a table.
func (l *Ledger[T]) Cancel(named func(cdc.Name) bool) (found bool) {
	for _, name := range l.Names() {
		if named(name) {
			found = true
			_ = l.Request(name, func(t T) (T, error) { return t.With(t.Snapshot().Cancel()), nil }) // the change cannot fail
		}
	}
	return found
}

// TakeOffsets returns the offsets of the tables whose committed state has changed since the last call.
func (l *Ledger[T]) TakeOffsets() (offsets []connect.SourceOffset) {
	for _, name := range slices.SortedFunc(maps.Keys(l.unsaved), compareNames) {
		offsets = append(offsets, Offset(l.server, name, l.committed[name]))
	}
	clear(l.unsaved)
	return offsets
}

// Note replaces a table's note.
func (l *Ledger[T]) Note(name cdc.Name, note Note) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.notes[name] = note
}

// Obstructed returns the number of snapshots that have met an obstacle.
func (l *Ledger[T]) Obstructed() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, note := range l.notes {
		if note.Obstacle != "" {
			n++
		}
	}
	return n
}

// Progress describes each table's job, or else the last that has ended.
func (l *Ledger[T]) Progress() (all []connect.SnapshotProgress) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range slices.SortedFunc(maps.Keys(l.committed), compareNames) {
		if t := l.committed[name].Snapshot(); t.Job != nil || t.ended != nil {
			all = append(all, l.progress(name, t))
		}
	}
	return all
}

func (l *Ledger[T]) progress(name cdc.Name, t Work) connect.SnapshotProgress {
	job := cmp.Or(t.Job, t.ended)
	p := connect.SnapshotProgress{Table: name.String(), Reason: job.Reason, Rows: job.Rows, EstimatedRows: -1}
	note, tried := l.notes[name]
	switch {
	case t.Job == nil:
		p.State = t.outcome
	case job.Paused:
		p.State = connect.SnapshotPaused
	case note.Obstacle != "":
		p.State = connect.SnapshotWaiting
		p.Reason += "; " + note.Obstacle
	case tried:
		p.State = connect.SnapshotRunning
	default:
		p.State = connect.SnapshotWaiting
	}
	if tried && job.Scan && len(job.Partitions) == 0 {
		p.EstimatedRows = note.Estimate
	}
	return p
}
