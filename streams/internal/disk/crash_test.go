package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/streams/internal/state"
)

// history applies random commits, and remembers the content after each.
type history struct {
	rng     *rand.Rand
	model   state.Memory
	content [][]string // by checkpoint
}

func newHistory(t *testing.T) *history {
	h := &history{rng: rand.New(rand.NewPCG(3, 4))}
	h.content = append(h.content, contentOf(t, &h.model))
	return h
}

func (h *history) commit(t *testing.T, d *DB) error {
	writes, checkpoint := randomWrites(h.rng), fmt.Append(nil, len(h.content))
	check(t, h.model.Apply(writes, checkpoint))
	h.content = append(h.content, contentOf(t, &h.model))
	return d.Backend("s", 0).Apply(writes, checkpoint)
}

// reopen checks that content and checkpoint agree, and returns the checkpoint.
func (h *history) reopen(t *testing.T, fs vfs.FS) int {
	t.Helper()
	d := openOn(t, fs, quiet)
	defer d.Close()
	checkpoint, err := d.Backend("s", 0).Checkpoint()
	check(t, err)
	n, _ := strconv.Atoi(string(checkpoint))
	if got := contentOf(t, d.Backend("s", 0)); !slices.Equal(got, h.content[n]) {
		t.Fatalf("at checkpoint %d: got %v, want %v", n, got, h.content[n])
	}
	return n
}

func TestPowerLossKeepsContentAndCheckpointTogether(t *testing.T) {
	type crash struct {
		fs      *vfs.MemFS
		flushed int64
	}
	var (
		mem, h  = newMemFS(t), newHistory(t)
		rng     = rand.New(rand.NewPCG(5, 6))
		flushed atomic.Int64
		mu      sync.Mutex
		crashes []crash
	)
	// The power fails before every write, and loses none, some or all of what was not synced.
	d := openOn(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			mu.Lock()
			defer mu.Unlock()
			n := flushed.Load()
			clone := mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * rng.IntN(3), RNG: rng})
			crashes = append(crashes, crash{clone, n})
		}
		return nil
	})), quiet)
	for i := range int64(24) {
		check(t, h.commit(t, d))
		if i%3 == 2 {
			check(t, d.current().flush())
			flushed.Store(i + 1)
		}
	}
	check(t, d.Close())
	for i, c := range crashes {
		if n := h.reopen(t, c.fs); int64(n) < c.flushed {
			t.Errorf("crash %d of %d: checkpoint %d, though %d was flushed", i, len(crashes), n, c.flushed)
		}
	}
}

func TestWritesReachTheDiskWithinTheFlushInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, h := newMemFS(t), newHistory(t)
		var writes atomic.Int64
		d := openOn(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
				writes.Add(1)
			}
			return nil
		})), quiet)
		synctest.Wait()
		before := writes.Load()
		check(t, h.commit(t, d))
		if synctest.Wait(); writes.Load() != before {
			t.Error("a commit wrote to the disk")
		}
		time.Sleep(flushInterval)
		synctest.Wait()
		if n := h.reopen(t, mem.CrashClone(vfs.CrashCloneCfg{})); n != 1 {
			t.Errorf("checkpoint %d, want 1", n)
		}
		before = writes.Load()
		if time.Sleep(10 * flushInterval); writes.Load() != before {
			t.Error("an idle database wrote to the disk")
		}
	})
}

// fullAfter returns a file system on which all writes fail after the first n.
func fullAfter(mem vfs.FS, n int64) (_ vfs.FS, left *atomic.Int64) {
	left = new(atomic.Int64)
	left.Store(n)
	return errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch op.Kind {
		case errorfs.OpCreate, errorfs.OpMkdirAll, errorfs.OpRename, errorfs.OpFileWrite, errorfs.OpFileSync, errorfs.OpFileSyncData:
			if left.Add(-1) < 0 {
				return &fs.PathError{Op: "write", Path: op.Path, Err: syscall.ENOSPC}
			}
		}
		return nil
	})), left
}

func checkDiskFull(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, syscall.ENOSPC) || errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "state directory /state is full") {
		t.Fatalf("got %v, want a full disk", err)
	}
}

func TestDiskFillsAtEveryWrite(t *testing.T) {
	for n := int64(0); ; n++ {
		mem, h := newMemFS(t), newHistory(t)
		full, left := fullAfter(mem, n)
		d, err := open(full, memDir, noLock{}, quiet)
		flushed := 0
		for flushed < 6 && err == nil {
			if err = errors.Join(h.commit(t, d), d.current().flush()); err == nil {
				flushed++
			}
		}
		if d != nil {
			err = errors.Join(err, d.Close())
		}
		if kept := h.reopen(t, mem); kept < flushed {
			t.Fatalf("full after %d writes: checkpoint %d, though %d was flushed", n, kept, flushed)
		}
		if left.Load() >= 0 {
			check(t, err)
			return
		}
		// The disk may have filled under a compaction that Close did not wait for.
		if err != nil {
			checkDiskFull(t, err)
		}
	}
}

// Each Open switches to a new MANIFEST.
func TestDiskFillsWhileOpening(t *testing.T) {
	for n, opened := int64(0), false; !opened; n++ {
		mem, h := newMemFS(t), newHistory(t)
		d := openOn(t, mem, quiet)
		check(t, errors.Join(h.commit(t, d), d.Close()))
		full, _ := fullAfter(mem, n)
		d, err := open(full, memDir, noLock{}, quiet)
		if opened = err == nil; opened {
			err = errors.Join(h.commit(t, d), d.Close())
		}
		checkDiskFull(t, err)
		if h.reopen(t, mem) == 0 {
			t.Fatalf("full after %d writes: the state is gone", n)
		}
	}
}

func TestFullDiskEndsWritesThatWaitForAFlush(t *testing.T) {
	full, left := fullAfter(newMemFS(t), 1000)
	d := openOn(t, full, quiet)
	left.Store(0)
	var err error
	for i := 0; i < 100 && err == nil; i++ {
		err = d.Backend("s", 0).Apply(pair(strconv.Itoa(i), strings.Repeat("v", 100<<10)), nil)
	}
	checkDiskFull(t, err)
	checkDiskFull(t, d.Close())
}

func TestFailureOfTheSystemAtOpenKeepsTheState(t *testing.T) {
	mem, h := newMemFS(t), newHistory(t)
	d := openOn(t, mem, quiet)
	check(t, errors.Join(h.commit(t, d), d.Close()))
	for _, file := range []string{markerFile, "MANIFEST-"} {
		var log bytes.Buffer
		_, err := open(errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpOpen && strings.Contains(op.Path, file) {
				return syscall.EMFILE
			}
			return nil
		})), memDir, noLock{}, Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		if !errors.Is(err, syscall.EMFILE) || h.reopen(t, mem) != 1 {
			t.Errorf("%s: got %v, and the log %s", file, err, &log)
		}
	}
}
