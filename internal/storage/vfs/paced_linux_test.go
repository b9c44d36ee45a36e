package vfs

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

// countingDisk is a device that only counts what it is given.
type countingDisk struct {
	device
	mu                              sync.Mutex
	inFlight, mostInFlight, flushes int
}

type countingPages struct {
	t       *testing.T
	disk    *countingDisk
	started int64 // the end of the last chunk
}

func (p *countingPages) device() *device { return &p.disk.device }

func (p *countingPages) start(off, n int64) {
	if off != p.started || n != chunkBytes {
		p.t.Errorf("%d bytes at %d follow the chunk that ends at %d", n, off, p.started)
	}
	p.started = off + n
	p.disk.inFlight++
	p.disk.mostInFlight = max(p.disk.mostInFlight, p.disk.inFlight)
}

func (p *countingPages) await(_, _ int64) { p.disk.inFlight-- }

func (p *countingPages) flush(int64) {
	p.disk.mu.Lock()
	defer p.disk.mu.Unlock()
	p.disk.flushes++
}

func TestWriteBehindHandsOverEachChunkOnceWithinTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const files, chunks = 5, 300
		disk := new(countingDisk)
		var all []*countingPages
		for seed := range uint64(files) {
			p := &countingPages{t: t, disk: disk}
			all = append(all, p)
			go func() {
				w := &writeBehind{pages: p}
				random := rand.New(rand.NewPCG(seed, 0))
				for off := 0; off < chunks*chunkBytes; {
					n := min(1+random.IntN(3*chunkBytes), chunks*chunkBytes-off)
					w.wrote(int64(off), n)
					off += n
				}
				w.wrote(chunks*chunkBytes, 1)
			}()
		}
		synctest.Wait()
		for i, p := range all {
			if p.started != chunks*chunkBytes {
				t.Errorf("file %d was written up to %d", i, p.started)
			}
		}
		if disk.mostInFlight != windowChunks {
			t.Errorf("the disk had %d chunks at a time", disk.mostInFlight)
		}
		if written := files*chunks - windowChunks; disk.flushes < written/unflushedChunksMax || disk.flushes > written/flushChunks {
			t.Errorf("%d flushes for %d chunks", disk.flushes, written)
		}
	})
}

func TestWritersAndSyncsWorkOffTheBacklog(t *testing.T) {
	p := &countingPages{t: t, disk: new(countingDisk)}
	p.disk.backlog.draining = true // as if the goroutine never got its turn
	w := &writeBehind{pages: p}
	const chunks = backlogChunksMax + 100
	for i := range int64(chunks) {
		w.wrote(i*chunkBytes, chunkBytes)
	}
	if left := chunks - p.started/chunkBytes; left != backlogChunksMax+1 {
		t.Errorf("the writer left %d chunks", left)
	}
	w.beforeSync()
	if left := chunks - p.started/chunkBytes; left != syncChunksMax {
		t.Errorf("the sync gets %d chunks", left)
	}
}

// gatedPages completes one write-back for each value that it receives.
type gatedPages struct {
	countingPages
	completed chan struct{}
}

func (p *gatedPages) await(_, _ int64) { <-p.completed }

func TestWrittenChunksLeaveTheBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const chunks, written = 400, 300
		disk := new(countingDisk)
		p := &gatedPages{countingPages: countingPages{t: t, disk: disk}, completed: make(chan struct{})}
		defer close(p.completed)
		w := &writeBehind{pages: p}
		for i := range int64(chunks) {
			w.wrote(i*chunkBytes, chunkBytes)
		}
		for range written {
			p.completed <- struct{}{}
		}
		synctest.Wait()
		if n := len(disk.backlog.files); n > chunks-written {
			t.Errorf("the backlog counts %d chunks, but only %d are unwritten", n, chunks-written)
		}
	})
}

func TestAFileThatIsSyncedAfterEachWriteSkipsTheBacklog(t *testing.T) {
	p := &countingPages{t: t, disk: new(countingDisk)}
	p.disk.backlog.draining = true
	w := &writeBehind{pages: p}
	for i := range int64(20) {
		w.wrote(i*1e6, 1e6)
		w.beforeSync()
	}
	if n := len(p.disk.backlog.files); n > 0 || p.started > 0 {
		t.Errorf("%d chunks are in the backlog, and %d bytes were written", n, p.started)
	}
}

func TestPacedRemovalKeepsTheContentForOtherUsers(t *testing.T) {
	content := bytes.Repeat([]byte("x"), freeStepBytes+1)
	for name, keep := range map[string]func(*testing.T, string) (read func() ([]byte, error)){
		"a hard link": func(t *testing.T, path string) func() ([]byte, error) {
			link := filepath.Join(t.TempDir(), "link")
			must(t, os.Link(path, link))
			return func() ([]byte, error) { return os.ReadFile(link) }
		},
		"the target of a symbolic link": func(t *testing.T, path string) func() ([]byte, error) {
			target := filepath.Join(t.TempDir(), "target")
			must(t, os.Rename(filepath.Dir(path), target))
			must(t, os.Symlink(target, filepath.Dir(path)))
			return func() ([]byte, error) { return os.ReadFile(filepath.Join(target, "segment")) }
		},
		"a reader": func(t *testing.T, path string) func() ([]byte, error) {
			f, err := os.Open(path)
			must(t, err)
			t.Cleanup(func() { _ = f.Close() })
			return func() ([]byte, error) { return io.ReadAll(f) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			must(t, ReplaceFile(paced, dir, "segment", content))
			must(t, os.WriteFile(filepath.Join(dir, "unused"), content, filePerm))
			read := keep(t, filepath.Join(dir, "segment"))
			must(t, paced.RemoveAll(dir))
			if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("the directory is still there: %v", err)
			}
			if got, err := read(); err != nil || !bytes.Equal(got, content) {
				t.Errorf("read %d of %d bytes: %v", len(got), len(content), err)
			}
		})
	}
}

func TestBulkWritesYieldWithoutStarving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &countingPages{t: t, disk: new(countingDisk)}
		w := &writeBehind{pages: p}
		w.wrote(0, 1<<30)
		waitBeside := func(urgent time.Duration, chunks int) (waited time.Duration) {
			go p.disk.priority.run(func() error {
				time.Sleep(urgent)
				return nil
			})
			synctest.Wait()
			for range chunks {
				began := time.Now()
				p.disk.writeChunk(w)
				waited += time.Since(began)
				time.Sleep(10 * time.Millisecond)
			}
			time.Sleep(time.Hour)
			return waited
		}
		if got := waitBeside(30*time.Millisecond, 3); got != 30*time.Millisecond+urgentLinger {
			t.Errorf("waited %v for an operation of 30 ms", got)
		}
		if got := waitBeside(time.Minute, 1000); got < 2*time.Second || got > 3*time.Second {
			t.Errorf("waited %v in 10 s of work, want a fifth of the whole", got)
		}
	})
}
