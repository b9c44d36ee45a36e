package log

import (
	"errors"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// sizeFS has something happen once around the moment in which a file tells its size.
type sizeFS struct {
	vfs.FS
	before, after func()
}

type sizeFile struct {
	vfs.File
	fs *sizeFS
}

func (s *sizeFS) OpenExisting(name string) (vfs.File, error) {
	f, err := s.FS.OpenExisting(name)
	if err != nil {
		return nil, err
	}
	return sizeFile{f, s}, nil
}

func (f sizeFile) Size() (int64, error) {
	run := func(what *func()) {
		if now := *what; now != nil {
			*what = nil
			now()
		}
	}
	run(&f.fs.before)
	n, err := f.File.Size()
	run(&f.fs.after)
	return n, err
}

// A segment is opened while others change it: that is no damage.
func TestOpenWhileTheSegmentChanges(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*testing.T, *Log)
		after  bool // the size is told
	}{
		"append before":     {func(t *testing.T, l *Log) { appendValues(t, l, "more") }, false},
		"append after":      {func(t *testing.T, l *Log) { appendValues(t, l, "more") }, true},
		"truncation before": {truncateToTwo, false},
		"truncation after":  {truncateToTwo, true},
	} {
		t.Run(name, func(t *testing.T) {
			fs := &sizeFS{FS: vfs.NewMem()}
			e := newTestEnv(t, fs)
			l := e.create(crashLogConfig())
			appendValues(t, l, "a", "b", "c", "d")
			l.SetHighWatermark(2)
			l.active().CloseFiles()
			change := func() { c.change(t, l) }
			if c.after {
				fs.after = change
			} else {
				fs.before = change
			}
			h, err := l.active().Open()
			if err != nil {
				t.Fatal(err)
			}
			h.Release()
			if fs.before != nil || fs.after != nil {
				t.Error("nothing was opened")
			}
		})
	}
}

func truncateToTwo(t *testing.T, l *Log) {
	if err := l.TruncateTo(2); err != nil {
		t.Error(err)
	}
}

// Retention learns how old segments are from their time indexes, for which no append waits.
func TestAppendsDoNotWaitForTimeIndexes(t *testing.T) {
	fs := &sizeFS{FS: vfs.NewMem()}
	e, cfg := newTestEnv(t, fs), DefaultConfig()
	cfg.SegmentBytes = 300
	l := e.create(cfg)
	for range 3 {
		mustAppend(t, l, batch(1000, 1, 200))
	}
	mustAppend(t, l, batch(time.Now().UnixMilli(), 1, 200))
	e.closeClean(l)
	l = e.mustOpen(cfg, true)
	l.SetHighWatermark(4)
	read := 0
	var look func()
	look = func() {
		read++
		if !l.mu.TryLock() {
			t.Error("the lock is held while a file is read")
		} else {
			l.mu.Unlock()
		}
		fs.before = look
	}
	fs.before = look
	if err := l.deleteOldSegments(time.Now()); err != nil || l.StartOffset() != 3 || read != 3 {
		t.Errorf("%v, it starts at %d, %d files were read", err, l.StartOffset(), read)
	}
}

// A truncation into a sealed segment in the very moment before its time index is read: the segment then knows how old it is.
func TestTimeIndexOvertakenByTruncation(t *testing.T) {
	fs := &readHookFS{FS: vfs.NewMem()}
	e, cfg := newTestEnv(t, fs), DefaultConfig()
	cfg.SegmentBytes, cfg.IndexIntervalBytes = 1000, 0
	l := e.create(cfg)
	for i := range 8 {
		mustAppend(t, l, batch(int64(1000+i), 1, 200))
	}
	e.closeClean(l)
	l = e.mustOpen(cfg, true)
	fs.before = func() {
		fs.before = nil
		truncateToTwo(t, l)
	}
	newest, err := l.maxTimestampOf((*l.segments.Load())[0])
	if err != nil || newest.Timestamp != 1001 || newest.Offset != 1 || l.EndOffset() != 2 {
		t.Errorf("%d at offset %d, %v; the log ends at %d", newest.Timestamp, newest.Offset, err, l.EndOffset())
	}
}

// A file that got shorter by itself is damage.
func TestOpenAShorterSegment(t *testing.T) {
	e := newTestEnv(t, vfs.NewMem())
	l := e.create(crashLogConfig())
	appendValues(t, l, "a", "b")
	l.SetHighWatermark(2)
	l.active().CloseFiles()
	f, err := e.fs.OpenExisting(l.active().Path(segment.LogSuffix))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(f.Truncate(10), f.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Read(0, 2, 1<<20, true); !errors.Is(err, segment.ErrCorrupt) {
		t.Errorf("%v", err)
	}
}

// A segment that was made with preallocate is sealed without its zeros, though the topic is without the setting by then.
func TestPreallocatedSegmentOutlivesTheSetting(t *testing.T) {
	for name, stop := range map[string]func(e *testEnv, l *Log){
		"closed": func(e *testEnv, l *Log) { e.closeClean(l) },
		"killed after a roll": func(_ *testEnv, l *Log) {
			for len(*l.segments.Load()) < 3 {
				mustAppend(t, l, batch(1000, 2, 50))
			}
			l.closeAbrupt()
		},
	} {
		t.Run(name, func(t *testing.T) {
			e, cfg := newTestEnv(t, vfs.NewMem()), DefaultConfig()
			cfg.SegmentBytes, cfg.Preallocate = 1500, true
			l := e.create(cfg)
			mustAppend(t, l, batch(1000, 2, 50))
			cfg.Preallocate = false
			l.SetConfig(cfg)
			stop(e, l)
			end := l.EndOffset()
			if again := e.mustOpen(cfg, name == "closed"); again.EndOffset() != end {
				t.Errorf("it ends at %d, want %d", again.EndOffset(), end)
			}
		})
	}
}
