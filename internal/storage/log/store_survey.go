package log

import (
	"path/filepath"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// hastenedDelay is the time that HastenRemovals leaves to the reads that are in progress.
const hastenedDelay = time.Second

// DirSurvey is what an online directory of log.dirs holds. Sizes are in bytes.
type DirSurvey struct {
	Path string // absolute
	// Device is as vfs.DeviceOf returns it, or 0 if the store has only one directory.
	Device uint64
	// Total and Free are of the file system, or -1 if they are unknown.
	Total, Free int64
	// With less free than ShortAt, the directory gives up what it can. Below FullAt it rejects writes.
	ShortAt, FullAt int64
	Full            bool
	MetadataLog     bool

	Logs []*Log
	// Copies has the sizes of the future replicas.
	Copies map[ids.TopicPartition]int64
	// Removing are deleted logs and the sources of finished moves.
	Removing, Retained Tally
	Aside, Unopened    int
}

// Tally sums up partition directories.
type Tally struct {
	Count int
	Bytes int64
}

func (t *Tally) add(bytes int64) {
	t.Count++
	t.Bytes += bytes
}

// A Surveyor measures a store's directories again and again. It is not safe for concurrent use.
type Surveyor struct {
	store    *Store
	devices  map[*dataDir]uint64
	removing map[string]int64 // sizes by path; they do not change
}

// NewSurveyor returns a Surveyor of s.
func NewSurveyor(s *Store) *Surveyor { return &Surveyor{store: s, devices: map[*dataDir]uint64{}} }

// Survey describes the online directories, in the order of log.dirs. It takes no lock of a log.
func (v *Surveyor) Survey() []DirSurvey {
	s := v.store
	online := slices.DeleteFunc(slices.Clone(s.dirs[:len(s.cfg.Dirs)]), func(d *dataDir) bool { return d.err() != nil })
	surveys := make([]DirSurvey, len(online))
	for i, d := range online {
		surveys[i] = d.surveySpace()
		surveys[i].Device = v.deviceOf(d)
	}
	s.mu.RLock() // once, so that a log which moves is in exactly one directory
	for i, d := range online {
		d.surveyContentsLocked(&surveys[i])
	}
	s.mu.RUnlock()
	v.addRemovals(online, surveys)
	return surveys
}

func (v *Surveyor) deviceOf(d *dataDir) uint64 {
	if _, known := v.devices[d]; !known && len(v.store.cfg.Dirs) > 1 {
		if info, err := d.env.fs.Stat(d.path); err == nil {
			v.devices[d] = vfs.DeviceOf(info)
		}
	}
	return v.devices[d]
}

func (v *Surveyor) addRemovals(dirs []*dataDir, surveys []DirSurvey) {
	h := &v.store.housekeeping
	h.mu.Lock()
	removals := slices.Concat(h.mu.removals, h.mu.running)
	h.mu.Unlock()
	sizes := make(map[string]int64, len(removals))
	for _, r := range removals {
		i := slices.Index(dirs, r.dir)
		if i < 0 {
			continue
		}
		path := filepath.Join(r.dir.path, r.name)
		size, known := v.removing[path]
		if !known {
			size = r.dir.sizeOf(path)
		}
		sizes[path] = size
		surveys[i].Removing.add(size)
	}
	v.removing = sizes
}

func (d *dataDir) surveySpace() DirSurvey {
	s := d.store
	out := DirSurvey{Path: d.path, Full: d.space.fullPublished.Load(), FullAt: s.cfg.ReservedBytes, MetadataLog: d == s.metadataDir()}
	if path, err := filepath.Abs(d.path); err == nil {
		out.Path = path
	}
	out.Total, out.Free = s.Volume(d.path)
	out.ShortAt = int64(s.shortAt(uint64(max(out.Total, 0))))
	if out.Full {
		out.FullAt *= ResumeReserveFactor
	}
	return out
}

func (d *dataDir) surveyContentsLocked(out *DirSurvey) {
	s := d.store
	out.Logs = s.allLocked(d)
	out.Copies = map[ids.TopicPartition]int64{}
	for tp, m := range s.mu.moves {
		switch switched := s.mu.logs[tp] != m.from; {
		case !switched && m.to == d:
			out.Copies[tp] = m.future.SizeBytes()
		case switched && m.from.root == d.path:
			out.Removing.add(m.from.SizeBytes())
		}
	}
	for _, r := range s.mu.retained {
		if r.dir == d {
			out.Retained.add(r.bytes)
		}
	}
	for _, a := range s.mu.aside {
		if a.dir == d {
			out.Aside++
		}
	}
	for _, table := range []map[ids.TopicPartition]unopenedDir{s.mu.unopened, s.mu.duplicates, s.mu.movedAway} {
		for _, u := range table {
			if u.dir == d {
				out.Unopened++
			}
		}
	}
}

// HastenRemovals has the deleted and moved logs of a directory removed without waiting for
// file.delete.delay.ms. dir is an absolute path.
func (s *Store) HastenRemovals(dir string) {
	d, err := s.onlineDirByPath(dir)
	if err != nil {
		return // it has just failed
	}
	due := time.Now().Add(hastenedDelay)
	h := &s.housekeeping
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range h.mu.removals {
		if r := &h.mu.removals[i]; r.dir == d && !r.failed && r.due.After(due) {
			r.due = due
		}
	}
}

// UploadedBytes returns the size of the segments that a short disk may delete, because they are in
// tiered storage. It does no I/O.
func (l *Log) UploadedBytes() (bytes int64) {
	r := l.Remote()
	if !l.config.Load().Tiered || !r.hasData() || l.isHeld(r) {
		return 0
	}
	segs := *l.segments.Load()
	for _, s := range segs[:max(segs.floor(r.End), 0)] {
		bytes += s.Size()
	}
	return bytes
}
