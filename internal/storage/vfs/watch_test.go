package vfs

import (
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

// newSlowWatch watches disks on which every change of a name with "slow" in it takes 4.5 s, and any other 0.3 s.
func newSlowWatch(t *testing.T, dirs ...string) *Watch {
	disk := NewFault(NewMem())
	for _, dir := range dirs {
		must(t, disk.MkdirAll(dir))
	}
	disk.SetHook(func(e Event) {
		if strings.Contains(e.Name, "slow") {
			time.Sleep(4500 * time.Millisecond)
		} else {
			time.Sleep(300 * time.Millisecond)
		}
	})
	return NewWatch(disk, dirs)
}

// looks has each of work begin between two looks, and returns what seven looks a second apart have found, and where.
func looks(w *Watch, work ...func()) (dirs []string, intervals []int) {
	var working sync.WaitGroup
	defer working.Wait()
	for _, f := range work {
		working.Go(f)
	}
	time.Sleep(50 * time.Millisecond)
	for range 7 {
		dir, n := w.Look()
		if intervals = append(intervals, n); dir != "" {
			dirs = append(dirs, dir)
		}
		time.Sleep(time.Second)
	}
	return slices.Compact(dirs), intervals
}

func again(f func()) func() {
	return func() {
		for range 20 {
			f()
		}
	}
}

func TestWatch(t *testing.T) {
	type files struct {
		w           *Watch
		slow, quick File
	}
	write := func(f File) func() { return func() { _, _ = f.WriteAt([]byte("a"), 0) } }
	sync := func(f File) func() { return func() { _ = f.Sync() } }
	stalls, well := []int{0, 1, 2, 3, 4, 0, 0}, make([]int, 7)
	for name, c := range map[string]struct {
		work func(files) []func()
		want []int
	}{
		"nothing": {func(files) []func() { return nil }, well},
		"always busy": {func(f files) []func() {
			return []func(){again(write(f.quick)), again(write(f.quick)), again(sync(f.quick))}
		}, well},
		"a write": {func(f files) []func() { return []func(){write(f.slow)} }, stalls},
		"a write while others return": {func(f files) []func() {
			return []func(){write(f.slow), again(write(f.quick)), again(sync(f.quick))}
		}, stalls},
		"a sync while writes return": {func(f files) []func() { return []func(){sync(f.slow), again(write(f.quick))} }, stalls},
		"a sync while others return": {func(f files) []func() { return []func(){sync(f.slow), again(sync(f.quick))} }, well},
		"a truncation":               {func(f files) []func() { return []func(){func() { _ = f.slow.Truncate(0) }} }, stalls},
		"a new file":                 {func(f files) []func() { return []func(){func() { _, _ = f.w.Create("/a/slower") }} }, stalls},
		"a new directory":            {func(f files) []func() { return []func(){func() { _ = f.w.MkdirAll("/a/slower") }} }, stalls},
		"a new name":                 {func(f files) []func() { return []func(){func() { _ = f.w.Rename("/a/slow", "/a/slower") }} }, stalls},
		"a sync of names":            {func(f files) []func() { return []func(){func() { _ = f.w.SyncDir("/a/slower") }} }, stalls},
		"the removal of a tree":      {func(f files) []func() { return []func(){func() { _ = f.w.RemoveAll("/a/slower") }} }, well},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := files{w: newSlowWatch(t, "/a")}
				var err error
				f.slow, err = f.w.Create("/a/slow")
				must(t, err)
				f.quick, err = f.w.Create("/a/quick")
				must(t, err)
				if _, got := looks(f.w, c.work(f)...); !slices.Equal(got, c.want) {
					t.Errorf("stalled for %v intervals, want %v", got, c.want)
				}
			})
		})
	}
}

func TestWatchTellsDisksApart(t *testing.T) {
	for name, want := range map[string]string{"/b/slow": "/b", "/b2/slow": "/b2", "/b/inner/slow": "/b/inner", "/b/inner-slow": "/b", "/slow": "/a"} {
		synctest.Test(t, func(t *testing.T) {
			w := newSlowWatch(t, "/a", "/b/inner", "/b", "/b2")
			if got, _ := looks(w, func() { _ = w.MkdirAll(name) }); !slices.Equal(got, []string{want}) {
				t.Errorf("%s stalls %v, want %s", name, got, want)
			}
		})
	}
}

// Fetches would be copied without a sign of it.
func TestWatchShowsTheFilesOfTheSystem(t *testing.T) {
	dir := t.TempDir()
	f, err := NewWatch(OS, []string{dir}).Create(filepath.Join(dir, "a"))
	must(t, err)
	defer f.Close()
	if OSFile(f) == nil {
		t.Error("no *os.File behind a watched file")
	}
}

func TestSitesAreFoundThroughAWatch(t *testing.T) {
	disk := NewFault(NewMem())
	w := NewWatch(disk, []string{"/"})
	f, err := w.Create("/a")
	must(t, err)
	must(t, f.Sync())
	must(t, w.SyncDir("/"))
	must(t, w.SyncFS("/"))
	sites := disk.SyncSites()
	if len(sites) != 3 || slices.ContainsFunc(sites, func(s Site) bool { return s.File != "vfs/watch_test.go" }) {
		t.Errorf("syncs come from %v", sites)
	}
}
