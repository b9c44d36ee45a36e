package log

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

func withManifests(cfg StoreConfig) StoreConfig {
	cfg.KeepManifests = func() bool { return true }
	return cfg
}

// rolledLog returns t-0 in five segments, synced. It has no recovery point.
func rolledLog(t *testing.T, s *Store) *Log {
	t.Helper()
	l, err := s.Create(partition("t", 0), testTopicID("t"), crashLogConfig())
	if err != nil {
		t.Fatal(err)
	}
	for n := 0; len(*l.segments.Load()) < 5; n++ {
		appendValues(t, l, fmt.Sprint(n, strings.Repeat(".", 400)))
	}
	s.dirs[0].commit.wait() // the syncs that the rolls have asked for
	return l
}

// damageWithout cuts the power, removes a segment, and returns what the next start says of the log.
func damageWithout(t *testing.T, mem *vfs.Mem, lost *logSegment) error {
	t.Helper()
	disk := mem.CrashClone(vfs.NoUnsynced, 0)
	if err := disk.Remove(lost.Path(segment.LogSuffix)); err != nil {
		t.Fatal(err)
	}
	s := openedStore(t, crashConfig(disk))
	defer killed(s)
	return s.Damaged()[partition("t", 0)]
}

// wantEachMissed checks that the loss of any segment with records is noticed after a power cut.
func wantEachMissed(t *testing.T, mem *vfs.Mem, l *Log) {
	t.Helper()
	for _, lost := range *l.segments.Load() {
		if lost.Size() == 0 {
			continue
		}
		name := segment.FileName(lost.Base(), segment.LogSuffix)
		if err := damageWithout(t, mem, lost); !errors.Is(err, ErrCorruptBelowRecovery) || !strings.Contains(err.Error(), name+" is missing") {
			t.Errorf("without %s the damage is %v", name, err)
		}
	}
}

func TestSegmentMissingAfterACrashIsDamage(t *testing.T) {
	for name, change := range map[string]func(*Log, segmentList) error{
		"rolled":    func(*Log, segmentList) error { return nil },
		"retained":  func(l *Log, segs segmentList) error { return l.AdvanceStart(segs[2].Base()) },
		"truncated": func(l *Log, segs segmentList) error { return l.TruncateTo(segs[2].Base() + 1) },
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			s := openedStore(t, withManifests(crashConfig(mem)))
			defer killed(s)
			l := rolledLog(t, s)
			if err := change(l, *l.segments.Load()); err != nil {
				t.Fatal(err)
			}
			wantEachMissed(t, mem, l)
		})
	}
	t.Run("compacted", func(t *testing.T) {
		mem := vfs.NewMem()
		s, l := fillDirty(t, openedStore(t, withManifests(compactStoreConfig(mem))))
		defer killed(s)
		s.dirs[0].commit.wait()
		mustClean(t, l)
		if err := mem.SyncDir(l.Dir()); err != nil { // the last new segment has its name
			t.Fatal(err)
		}
		wantEachMissed(t, mem, l)
	})
}

func TestNoCrashMakesASegmentLookMissing(t *testing.T) {
	for name, change := range map[string]func(*Log, segmentList) error{
		"retention":       func(l *Log, segs segmentList) error { return l.AdvanceStart(segs[2].Base()) },
		"all deleted":     func(l *Log, _ segmentList) error { return l.AdvanceStart(l.EndOffset()) },
		"truncation":      func(l *Log, segs segmentList) error { return l.TruncateTo(segs[1].Base()) },
		"starting higher": func(l *Log, _ segmentList) error { return l.TruncateFullyAndStartAt(1000) },
		"starting at 0":   func(l *Log, _ segmentList) error { return l.TruncateFullyAndStartAt(0) },
		"compaction": func(l *Log, segs segmentList) error {
			_, _, err := cleanOnce(l, plenty())
			if err == nil && len(*l.segments.Load()) == len(segs) {
				return errors.New("no segments were merged")
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			fault := vfs.NewFault(mem)
			s, l := fillDirty(t, openedStore(t, withManifests(compactStoreConfig(fault))))
			defer killed(s)
			if name == "compaction" { // the second cleaning merges what the first has shrunk
				mustClean(t, l)
				mustAppend(t, l, kv("k1=again"))
				seal(t, l)
			}
			s.dirs[0].commit.wait()
			var mu sync.Mutex // syncs call the hook too
			var disks []*vfs.Mem
			fault.SetHook(func(vfs.Event) {
				mu.Lock()
				defer mu.Unlock()
				disks = append(disks, mem.CrashClone(vfs.AllUnsynced, 0), mem.CrashClone(vfs.SomeUnsynced, uint64(len(disks))))
			})
			if err := change(l, *l.segments.Load()); err != nil {
				t.Fatal(err)
			}
			s.dirs[0].commit.wait()
			fault.SetHook(nil)
			for i, disk := range append(disks, mem.CrashClone(vfs.AllUnsynced, 0)) {
				for range 2 { // the first start finishes what the crash has interrupted
					after := openedStore(t, compactStoreConfig(disk))
					if damaged := after.Damaged(); len(damaged) > 0 {
						t.Fatalf("cut %d: %v", i, damaged)
					}
					killed(after)
				}
			}
		})
	}
}

func TestLossOfAListedSegmentCanBeUndoneOrAccepted(t *testing.T) {
	tp := partition("t", 0)
	for _, restored := range []bool{true, false} {
		mem := vfs.NewMem()
		s := openedStore(t, withManifests(crashConfig(mem)))
		l := rolledLog(t, s)
		s.checkpointRecoveryPoints()
		want, end, path := contentOf(l), l.EndOffset(), (*l.segments.Load())[1].Path(segment.LogSuffix)
		killed(s)
		err := mem.Rename(path, "/backup")
		s = openedStore(t, crashConfig(mem))
		if damage := s.Damaged()[tp]; damage == nil || !strings.Contains(damage.Error(), "its records by removing the file "+manifestFile) {
			t.Fatalf("the damage is %v; %v", damage, err)
		}
		closedStore(t, s)
		if restored {
			err = mem.Rename("/backup", path)
		} else {
			err = mem.Remove("/a/t-0/" + manifestFile)
		}
		s = openedStore(t, crashConfig(mem))
		if l := s.Log(tp); l == nil || l.EndOffset() != end || (contentOf(l) == want) != restored {
			t.Fatalf("restored: %v; damage: %v; %v", restored, s.Damaged(), err)
		}
		closedStore(t, s)
	}
}

// While an earlier release may run again there is no manifest. Afterwards a log gets one without a roll.
func TestManifestsBeginWithTheUpgrade(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, crashConfig(mem))
	rolledLog(t, s)
	s.checkpointRecoveryPoints()
	closedStore(t, s)
	if strings.Contains(tree(t, mem, "/a/t-0"), manifestFile) {
		t.Fatal("there is a manifest before the upgrade")
	}
	s = openedStore(t, withManifests(crashConfig(mem)))
	defer killed(s)
	s.checkpointRecoveryPoints()
	s.dirs[0].commit.wait()
	wantEachMissed(t, mem, s.Log(partition("t", 0)))
}

// noRoomForManifests is a disk on which manifests cannot be written once full is set.
type noRoomForManifests struct {
	vfs.FS
	full bool
}

func (f *noRoomForManifests) Create(name string) (vfs.File, error) {
	if f.full && strings.Contains(name, manifestFile) {
		return nil, syscall.ENOSPC
	}
	return f.FS.Create(name)
}

func TestRetentionNeedsNoRoomForTheManifest(t *testing.T) {
	mem := vfs.NewMem()
	disk := &noRoomForManifests{FS: mem}
	s := openedStore(t, withManifests(crashConfig(disk)))
	defer killed(s)
	l := rolledLog(t, s)
	disk.full = true
	if err := l.AdvanceStart(l.EndOffset()); err != nil || len(*l.segments.Load()) != 1 {
		t.Fatalf("%d segments are left: %v", len(*l.segments.Load()), err)
	}
	s.dirs[0].commit.wait()
	after := openedStore(t, crashConfig(mem.CrashClone(vfs.AllUnsynced, 0)))
	defer killed(after)
	if damaged := after.Damaged(); len(damaged) > 0 {
		t.Error(damaged)
	}
}

func TestManifestNeedsItsSync(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, withManifests(crashConfig(&kindsFS{FS: mem, unsynced: manifestFile})))
	defer killed(s)
	if err := damageWithout(t, mem, (*rolledLog(t, s).segments.Load())[1]); err != nil {
		t.Errorf("without the sync the loss is still noticed: %v", err)
	}
}

func FuzzManifest(f *testing.F) {
	f.Add([]byte(`{"version":1,"segments":[0,7,30]}`))
	f.Add([]byte(`{"version":1,"segments":[7,0]}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		if bases := decodeManifest(content); !slices.IsSorted(bases) {
			t.Errorf("read %v", bases)
		}
	})
}
