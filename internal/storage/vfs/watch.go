package vfs

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"
)

// Watch is an FS that passes everything on to another one and notices a disk that does not answer, which reports no error. It reads no
// clock but for TimeSyncs, and takes no lock: an operation costs two atomic additions, and time is counted in calls of Look.
//
// A disk is stalled for as long as one operation on it does not return. Syncs count only while none of them returns: one that has
// gigabytes to write takes long on a disk that is well. SyncFS and what removes or lists files do not count, for the same reason.
type Watch struct {
	FS
	disks []*watchedDisk
}

// NewWatch wraps fsys and tells apart the disks of dirs, at least one, as filepath.Clean has them. A name in none of them counts for the first.
func NewWatch(fsys FS, dirs []string) *Watch {
	w := &Watch{FS: fsys}
	for _, dir := range dirs {
		w.disks = append(w.disks, &watchedDisk{dir: dir})
	}
	return w
}

// TimeSyncs has the duration of every sync reported to the function that observer returns for its
// directory. It must be called before the first operation.
func (w *Watch) TimeSyncs(observer func(dir string) func(time.Duration)) {
	for _, d := range w.disks {
		d.observe = observer(d.dir)
	}
}

// Look returns the directory whose disk has been stalled for longest, and for how many intervals between calls of Look at least; 0 where none is.
// It belongs to one goroutine.
func (w *Watch) Look() (dir string, intervals int) {
	for _, d := range w.disks {
		if n := d.look(); n > intervals {
			dir, intervals = d.dir, n
		}
	}
	return dir, intervals
}

// watchedDisk is what is under way in one directory.
type watchedDisk struct {
	dir           string
	syncs, others underWay
	synced        atomic.Bool         // a sync has returned since the last look
	observe       func(time.Duration) // nil unless syncs are timed
}

func (d *watchedDisk) timed(sync func() error) error {
	if d.observe == nil {
		return sync()
	}
	began := time.Now()
	err := sync()
	d.observe(time.Since(began))
	return err
}

// underWay counts operations in two generations. New ones join the young one, which becomes the old one at the first look that finds that empty.
type underWay struct {
	young     atomic.Uint32 // index of count
	count     [2]atomic.Int64
	intervals int // for which the old generation has lasted; of Look
}

// generation is where an operation is counted until it ends.
type generation struct{ count *atomic.Int64 }

func (u *underWay) begin() generation {
	count := &u.count[u.young.Load()]
	count.Add(1)
	return generation{count}
}

func (g generation) end() { g.count.Add(-1) }

func (u *underWay) look() {
	if old := 1 - u.young.Load(); u.count[old].Load() > 0 {
		u.intervals++
	} else {
		u.intervals = 0
		u.young.Store(old)
	}
}

func (d *watchedDisk) look() (intervals int) {
	d.syncs.look()
	if d.synced.Swap(false) {
		d.syncs.intervals = 0
	}
	d.others.look()
	return max(d.syncs.intervals, d.others.intervals)
}

func (d *watchedDisk) endSync(g generation) {
	g.end()
	d.synced.Store(true)
}

// diskOf returns the disk of the innermost directory that name is in.
func (w *Watch) diskOf(name string) *watchedDisk {
	found, longest := w.disks[0], 0
	for _, d := range w.disks {
		rest, ok := strings.CutPrefix(name, d.dir)
		if ok && len(d.dir) > longest && (rest == "" || rest[0] == filepath.Separator) {
			found, longest = d, len(d.dir)
		}
	}
	return found
}

func (w *Watch) open(open func(string) (File, error), name string) (File, error) {
	d := w.diskOf(name)
	defer d.others.begin().end()
	f, err := open(name)
	if err != nil {
		return nil, err
	}
	return &watchedFile{f, d}, nil
}

// Create implements FS.
func (w *Watch) Create(name string) (File, error) { return w.open(w.FS.Create, name) }

// Open implements FS.
func (w *Watch) Open(name string) (File, error) { return w.open(w.FS.Open, name) }

// OpenReadWrite implements FS.
func (w *Watch) OpenReadWrite(name string) (File, error) { return w.open(w.FS.OpenReadWrite, name) }

// OpenExisting implements FS.
func (w *Watch) OpenExisting(name string) (File, error) { return w.open(w.FS.OpenExisting, name) }

// Rename implements FS.
func (w *Watch) Rename(oldName, newName string) error {
	defer w.diskOf(oldName).others.begin().end()
	return w.FS.Rename(oldName, newName)
}

// MkdirAll implements FS.
func (w *Watch) MkdirAll(dir string) error {
	defer w.diskOf(dir).others.begin().end()
	return w.FS.MkdirAll(dir)
}

// Stat implements FS.
func (w *Watch) Stat(name string) (fs.FileInfo, error) {
	defer w.diskOf(name).others.begin().end()
	return w.FS.Stat(name)
}

// SyncDir implements FS.
func (w *Watch) SyncDir(dir string) error {
	d := w.diskOf(dir)
	defer d.endSync(d.syncs.begin())
	return d.timed(func() error { return w.FS.SyncDir(dir) })
}

// SyncFS implements FS.
func (w *Watch) SyncFS(dir string) error {
	return w.diskOf(dir).timed(func() error { return w.FS.SyncFS(dir) })
}

type watchedFile struct {
	File
	disk *watchedDisk
}

// OSFile is what vfs.OSFile looks for.
func (f *watchedFile) OSFile() *os.File { return OSFile(f.File) }

func (f *watchedFile) ReadAt(p []byte, off int64) (int, error) {
	defer f.disk.others.begin().end()
	return f.File.ReadAt(p, off)
}

func (f *watchedFile) WriteAt(p []byte, off int64) (int, error) {
	defer f.disk.others.begin().end()
	return f.File.WriteAt(p, off)
}

func (f *watchedFile) Truncate(size int64) error {
	defer f.disk.others.begin().end()
	return f.File.Truncate(size)
}

func (f *watchedFile) Sync() error {
	defer f.disk.endSync(f.disk.syncs.begin())
	return f.disk.timed(f.File.Sync)
}
