package log

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const abortedTxnCount = 30

// abortedLog returns t-0 with aborted transactions in several segments, below its recovery point.
func abortedLog(t *testing.T, s *Store) *Log {
	t.Helper()
	l, err := s.Create(partition("t", 0), testTopicID("t"), crashLogConfig())
	mustSucceed(t, err)
	abortEach(t, l, 0, abortedTxnCount)
	l.SetHighWatermark(l.EndOffset())
	mustSucceed(t, l.Sync())
	s.dirs[0].commit.wait()
	s.checkpointRecoveryPoints()
	return l
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// removeMatching durably removes the files of t-0 whose names end in one of the suffixes.
func removeMatching(t *testing.T, mem *vfs.Mem, suffixes ...string) {
	t.Helper()
	names, err := mem.List("/a/t-0")
	mustSucceed(t, err)
	for _, name := range names {
		if slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) }) {
			mustSucceed(t, mem.Remove("/a/t-0/"+name))
		}
	}
	mustSucceed(t, mem.SyncFS("/"))
}

func wantAllAborted(t *testing.T, s *Store) {
	t.Helper()
	l := s.Log(partition("t", 0))
	if l == nil {
		t.Fatal(s.Damaged())
	}
	for n := range abortedTxnCount {
		wantAbortedAt(t, l, n, ids.ProducerID(n))
	}
}

// txnIndexLosses are the ways in which a transaction index loses entries.
var txnIndexLosses = map[string]func(*testing.T, *vfs.Mem, string){
	"removed": func(t *testing.T, mem *vfs.Mem, path string) { mustSucceed(t, mem.Remove(path)) },
	"emptied": func(t *testing.T, mem *vfs.Mem, path string) { writeTestFile(t, mem, path, "") },
	"shortened": func(t *testing.T, mem *vfs.Mem, path string) {
		content := readTestFile(t, mem, path)
		writeTestFile(t, mem, path, content[:len(content)-1])
	},
}

func TestLostAbortsAreRebuilt(t *testing.T) {
	for name, lose := range txnIndexLosses {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			s := openedStore(t, withManifests(crashConfig(mem)))
			l := abortedLog(t, s)
			crashed := mem.CrashClone(vfs.NoUnsynced, 0)
			active := l.active().Path(segment.LogSuffix)
			writeTestFile(t, crashed, active, readTestFile(t, crashed, active)+"torn")
			closedStore(t, s)
			for _, stopped := range []*vfs.Mem{crashed, mem} {
				for _, seg := range *l.segments.Load() {
					disk := stopped.CrashClone(vfs.AllUnsynced, 0)
					lose(t, disk, seg.Path(segment.TxnIndexSuffix))
					var logged bytes.Buffer
					after := openedStore(t, loggedTo(crashConfig(disk), &logged))
					wantAllAborted(t, after)
					killed(after)
					if !strings.Contains(logged.String(), "rebuilding a transaction index") {
						t.Errorf("no warning in %s", &logged)
					}
				}
			}
		})
	}
}

func TestCleanStopSavesHints(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, withManifests(crashConfig(mem)))
	abortEach(t, createdLog(t, s, partition("t", 0)), 0, abortedTxnCount)
	closedStore(t, s)
	removeMatching(t, mem, segment.TxnIndexSuffix)
	s = openedStore(t, crashConfig(mem))
	defer killed(s)
	wantAllAborted(t, s)
}

func TestRebuildOfAbortsSurvivesPowerCuts(t *testing.T) {
	for name, c := range map[string]struct {
		hints   bool
		removed []string
	}{
		"transaction indexes":       {hints: true, removed: []string{segment.TxnIndexSuffix}},
		"all indexes":               {removed: []string{"index"}},
		"all indexes and snapshots": {removed: []string{"index", segment.SnapshotSuffix}},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			cfg := crashConfig(mem)
			cfg.KeepManifests = func() bool { return c.hints }
			s := openedStore(t, cfg)
			abortedLog(t, s)
			closedStore(t, s)
			if strings.Contains(tree(t, mem, "/a/t-0"), hintsFile) != c.hints {
				t.Fatal(tree(t, mem, "/a/t-0"))
			}
			removeMatching(t, mem, c.removed...)
			fault := vfs.NewFault(mem)
			cfg = crashConfig(fault)
			cfg.Dirs = cfg.Dirs[:1] // so that one goroutine calls the hook
			for _, disk := range cutDuring(mem, fault, func() { killed(openedStore(t, cfg)) }) {
				after := openedStore(t, crashConfig(disk))
				wantAllAborted(t, after)
				killed(after)
			}
		})
	}
}

func TestAbortsLostWhileTheLogIsOpenAreDamage(t *testing.T) {
	for name, lose := range txnIndexLosses {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			s := openedStore(t, crashConfig(mem))
			defer killed(s)
			l := abortedLog(t, s)
			lose(t, mem, (*l.segments.Load())[0].Path(segment.TxnIndexSuffix))
			if got, err := l.AbortedTxns(0, l.EndOffset()); !errors.Is(err, fileio.ErrDamaged) {
				t.Errorf("%d aborted transactions, %v", len(got), err)
			}
		})
	}
}

func TestStartOffsetOutlivesItsCheckpoint(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, withManifests(crashConfig(mem)))
	l := rolledLog(t, s)
	l.SetHighWatermark(l.EndOffset())
	s.checkpointRecoveryPoints()
	start := (*l.segments.Load())[1].Base() + 1
	mustSucceed(t, l.AdvanceStart(start))
	crashed := mem.CrashClone(vfs.NoUnsynced, 0)
	closedStore(t, s)
	for _, disk := range []*vfs.Mem{crashed, mem} {
		mustSucceed(t, disk.Remove(filepath.Join("/a", logStartCheckpoint)))
		var logged bytes.Buffer
		after := openedStore(t, loggedTo(crashConfig(disk), &logged))
		if l := after.Log(l.tp); l == nil || l.StartOffset() != start {
			t.Errorf("the log does not start at %d; damaged: %v", start, after.Damaged())
		}
		killed(after)
		if !strings.Contains(logged.String(), logStartCheckpoint) {
			t.Errorf("no warning in %s", &logged)
		}
	}
}

// A hint that outlived a truncation would delete the records that were appended since.
func TestHintFollowsALoweredStartOffset(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, withManifests(crashConfig(mem)))
	l := rolledLog(t, s)
	l.SetHighWatermark(l.EndOffset())
	mustSucceed(t, l.AdvanceStart(1))
	closedStore(t, s)
	s = openedStore(t, crashConfig(mem)) // it does not know the cluster's version yet
	defer killed(s)
	l = s.Log(l.tp)
	mustSucceed(t, l.TruncateFullyAndStartAt(0))
	crashed := mem.CrashClone(vfs.NoUnsynced, 0)
	after := openedStore(t, crashConfig(crashed))
	defer killed(after)
	if got := after.Log(l.tp).StartOffset(); got != 0 {
		t.Errorf("the log starts at %d", got)
	}
}

func TestDeletingRecordsNeedsNoRoomForHints(t *testing.T) {
	fault := vfs.NewFault(vfs.NewMem())
	s := openedStore(t, withManifests(crashConfig(fault)))
	defer killed(s)
	l := rolledLog(t, s)
	l.SetHighWatermark(l.EndOffset())
	fault.Inject(vfs.Rule{Path: hintsFile + tmpSuffix, Times: 1, Err: syscall.ENOSPC})
	mustSucceed(t, l.AdvanceStart(1))
	s.checkpointRecoveryPoints()
	if got := decodeHints([]byte(readTestFile(t, fault, filepath.Join(l.dir, hintsFile)))); got.Start != 1 {
		t.Errorf("the next checkpoint wrote %+v", got)
	}
}

func TestHintsNeedTheirSync(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, withManifests(crashConfig(&kindsFS{FS: mem, unsynced: hintsFile})))
	defer killed(s)
	path := filepath.Join(abortedLog(t, s).dir, hintsFile)
	if readTestFile(t, mem.CrashClone(vfs.NoUnsynced, 0), path) == readTestFile(t, mem, path) {
		t.Error("without the sync the hints survive a power cut")
	}
}

func FuzzHints(f *testing.F) {
	f.Add([]byte(`{"version":1,"start_offset":3,"aborts":{"0":2,"30":1}}`))
	f.Add([]byte(`{"version":1,"start_offset":-3}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		h := decodeHints(content)
		if again := decodeHints([]byte(h.encode())); h.Start < 0 || again.encode() != h.encode() {
			t.Errorf("read %+v, and then %+v", h, again)
		}
	})
}
