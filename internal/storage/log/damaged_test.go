package log

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// damagedDir has t-0, which was cut below its recovery point, and t-1, which is whole.
func damagedDir(t *testing.T) *vfs.Mem {
	t.Helper()
	mem := vfs.NewMem()
	s := openedStore(t, storeConfig(mem, "/a"))
	for n := range int32(2) {
		l := createdLog(t, s, partition("t", n))
		appendValues(t, l, "x", "y", "z")
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
	}
	s.checkpointRecoveryPoints()
	killed(s)
	f, err := mem.OpenReadWrite("/a/t-0/00000000000000000000.log")
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Truncate(100); err != nil {
		t.Fatal(err)
	}
	return mem
}

func TestDamagedLogIsThatPartitionsAlone(t *testing.T) {
	mem := damagedDir(t)
	var s *Store
	for range 2 { // its entry in the checkpoint stays, so the next start refuses it too
		s = openedStore(t, storeConfig(mem, "/a"))
		wantValues(t, s.Log(partition("t", 1)), "x", "y", "z")
		if err := s.Damaged()[partition("t", 0)]; !errors.Is(err, ErrCorruptBelowRecovery) {
			t.Fatalf("damage is %v", err)
		}
		if _, err := s.Create(partition("t", 0), testTopicID("t"), DefaultConfig()); !errors.Is(err, kerr.KafkaStorageError) {
			t.Fatalf("Create says %v", err)
		}
		appendValues(t, s.Log(partition("t", 1)), "more")
		if err := s.Log(partition("t", 1)).Sync(); err != nil {
			t.Fatal(err)
		}
		s.checkpointRecoveryPoints()
		killed(s)
		s = openedStore(t, storeConfig(mem, "/a"))
		if err := s.Log(partition("t", 1)).TruncateTo(3); err != nil {
			t.Fatal(err)
		}
		killed(s)
	}
	s = openedStore(t, storeConfig(mem, "/a"))
	if tp := partition("t", 0); !s.Holds(tp, testTopicID("t")) || s.Holds(tp, testTopicID("u")) {
		t.Error("it does not know whose the damaged log is")
	}
	if err := s.Delete(partition("t", 0)); err != nil {
		t.Fatal(err)
	}
	appendValues(t, createdLog(t, s, partition("t", 0)), "again")
	closedStore(t, s)
}

// TestBadSectorsAtAStart are damage of the logs that have them, until these are most of what the disk has, or many.
func TestBadSectorsAtAStart(t *testing.T) {
	const whole = 2
	for _, bad := range []int{1, unreadableMax, unreadableMax + 1} {
		fault := vfs.NewFault(vfs.NewMem())
		s := openedStore(t, storeConfig(fault, "/a", "/b"))
		for n := range int32(2 * (bad + whole)) { // every second one is in /a
			appendValues(t, createdLog(t, s, partition("t", n)), "x")
		}
		killed(s)
		for n := range bad {
			fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRead}, Path: "/a/" + partition("t", int32(2*n)).String() + "/*.log", Err: syscall.EIO})
		}
		s = openedStore(t, storeConfig(fault, "/a", "/b"))
		damaged, offline := s.Damaged(), s.Dirs()[0].Err
		if bad > unreadableMax {
			if len(damaged) != 0 || !errors.Is(offline, syscall.EIO) || errors.Is(offline, segment.ErrCorrupt) {
				t.Errorf("%d logs cannot be read: damaged are %v, and the directory says %v", bad, damaged, offline)
			}
		} else if err := damaged[partition("t", 0)]; len(damaged) != bad || !errors.Is(err, segment.ErrCorrupt) || !errors.Is(err, syscall.EIO) || offline != nil {
			t.Errorf("%d logs cannot be read: damaged are %v, and the directory says %v", bad, damaged, offline)
		} else {
			wantValues(t, s.Log(partition("t", int32(2*bad))), "x")
		}
		closedStore(t, s)
	}
}

// TestBadSectorInASmallFile of a log costs that log at most, and no more than time where the file can be made again.
func TestBadSectorInASmallFile(t *testing.T) {
	for name, offline := range map[string]bool{
		partitionMetadataFile: true, moveTargetFile: true, epoch.CheckpointFile: true, "*" + segment.TxnIndexSuffix: true, "*" + segment.SnapshotSuffix: false,
	} {
		fault, bad := vfs.NewFault(vfs.NewMem()), partition("t", 0)
		s := openedStore(t, storeConfig(fault, "/a"))
		appendValues(t, createdLog(t, s, partition("t", 1)), "x")
		l := createdLog(t, s, bad)
		l.SetConfig(crashLogConfig())
		for seq := int32(0); len(*l.segments.Load()) < 2; seq += 2 {
			mustAppend(t, l, txnBatch(1, seq))
			mustAppend(t, l, endTxn(1, false))
		}
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		s.checkpointRecoveryPoints()
		killed(s)
		if name == moveTargetFile {
			writeTestFile(t, fault, "/a/t-0/"+moveTargetFile, "where")
		}
		sector := fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRead}, Path: "/a/t-0/" + name, Err: syscall.EIO})
		s = openedStore(t, storeConfig(fault, "/a"))
		wantValues(t, s.Log(partition("t", 1)), "x")
		if err := s.Damaged()[bad]; sector.Hits() == 0 || errors.Is(err, segment.ErrCorrupt) != offline || (s.Log(bad) == nil) != offline {
			t.Errorf("%s, read %d times: damage is %v", name, sector.Hits(), err)
		}
		killed(s)
	}
}

// TestAdviceOnADamagedTransactionIndex: who removes the files that the error names has every aborted transaction again.
func TestAdviceOnADamagedTransactionIndex(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, crashConfig(mem))
	l, err := s.Create(partition("t", 0), testTopicID("t"), crashLogConfig())
	if err != nil {
		t.Fatal(err)
	}
	for seq := int32(0); len(*l.segments.Load()) < 3; seq += 2 {
		mustAppend(t, l, txnBatch(1, seq))
		mustAppend(t, l, endTxn(1, false))
	}
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	s.checkpointRecoveryPoints()
	want, err := l.AbortedTxns(0, l.EndOffset())
	if err != nil || len(want) < 4 {
		t.Fatal(want, err)
	}
	index := (*l.segments.Load())[0].Path(segment.TxnIndexSuffix)
	closedStore(t, s) // an open log has the entries in memory, and would not read them again
	writeTestFile(t, mem, index, strings.Repeat("x", segment.AbortedTxnBytes))
	s = openedStore(t, crashConfig(mem))
	l = s.Log(partition("t", 0))
	_, damage := l.AbortedTxns(0, l.EndOffset())
	if !errors.Is(damage, fileio.ErrDamaged) {
		t.Fatal(damage)
	}
	closedStore(t, s)
	for _, name := range []string{index, filepath.Join(l.root, recoveryPointCheckpoint), filepath.Join(l.root, cleanShutdownFile)} {
		if strings.Contains(damage.Error(), filepath.Base(name)) {
			if err := mem.Remove(name); err != nil {
				t.Fatal(err)
			}
		}
	}
	s = openedStore(t, crashConfig(mem))
	l = s.Log(partition("t", 0))
	if got, err := l.AbortedTxns(0, l.EndOffset()); err != nil || !slices.Equal(got, want) {
		t.Errorf("aborted: %v, %v, want %v", got, err, want)
	}
	closedStore(t, s)
}

// TestAdviceOnAnOlderCopy: who has restored a partition from a backup, and removes the files that the error names, has what was in that.
func TestAdviceOnAnOlderCopy(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, storeConfig(mem, "/a"))
	l := createdLog(t, s, partition("t", 0))
	appendValues(t, l, "x", "y")
	closedStore(t, s)
	backup, err := vfs.ReadFile(mem, "/a/t-0/00000000000000000000.log", 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	s = openedStore(t, storeConfig(mem, "/a"))
	appendValues(t, s.Log(partition("t", 0)), "z")
	closedStore(t, s)
	writeTestFile(t, mem, "/a/t-0/00000000000000000000.log", string(backup))
	s = openedStore(t, storeConfig(mem, "/a"))
	damage := s.Damaged()[partition("t", 0)]
	if !errors.Is(damage, ErrCorruptBelowRecovery) {
		t.Fatalf("damage is %v", damage)
	}
	closedStore(t, s)
	for _, name := range []string{recoveryPointCheckpoint, cleanShutdownFile} {
		if !strings.Contains(damage.Error(), name) {
			t.Errorf("%q does not name %s", damage, name)
		}
		if err := mem.Remove("/a/" + name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
	}
	s = openedStore(t, storeConfig(mem, "/a"))
	wantValues(t, s.Log(partition("t", 0)), "x", "y")
	closedStore(t, s)
}

// TestTopicIDThatACrashTook: power was cut before anything of a log was synced, its partition.metadata neither. That is no damage, whatever starts follow, nor
// the log of whoever has its name by then.
func TestTopicIDThatACrashTook(t *testing.T) {
	for name, stop := range map[string]func(testing.TB, *Store){"killed": func(_ testing.TB, s *Store) { killed(s) }, "closed": closedStore} {
		t.Run(name, func(t *testing.T) {
			mem, tp := vfs.NewMem(), partition("t", 0)
			s := openedStore(t, storeConfig(mem, "/a"))
			appendValues(t, createdLog(t, s, tp), "x")
			killed(s)
			writeTestFile(t, mem, "/a/t-0/"+partitionMetadataFile, "")
			for start := range 3 {
				s = openedStore(t, storeConfig(mem, "/a"))
				if err := s.Damaged()[tp]; err != nil || s.Log(tp) == nil {
					t.Fatalf("start %d: %v", start, err)
				}
				if s.Holds(tp, testTopicID("t")) {
					t.Errorf("start %d: it counts as a log that was synced", start)
				}
				s.checkpointRecoveryPoints()
				stop(t, s)
			}
		})
	}
}

// TestDamagedTopicIDWithoutARecoveryPoint: who follows the advice on another log, and removes the checkpoint, keeps a log that does not tell whose it is.
func TestDamagedTopicIDWithoutARecoveryPoint(t *testing.T) {
	mem, tp := vfs.NewMem(), partition("t", 0)
	s := openedStore(t, storeConfig(mem, "/a"))
	l := createdLog(t, s, tp)
	appendValues(t, l, "x")
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	s.checkpointRecoveryPoints()
	killed(s)
	if err := mem.Remove("/a/" + recoveryPointCheckpoint); err != nil {
		t.Fatal(err)
	}
	writeTestFile(t, mem, "/a/t-0/"+partitionMetadataFile, "rot")
	s = openedStore(t, storeConfig(mem, "/a"))
	if err := s.Damaged()[tp]; !errors.Is(err, fileio.ErrDamaged) {
		t.Fatalf("damage is %v", err)
	}
	closedStore(t, s)
	if err := mem.Remove("/a/t-0/" + partitionMetadataFile); err != nil {
		t.Fatal(err)
	}
	s = openedStore(t, storeConfig(mem, "/a"))
	defer killed(s)
	if !s.Holds(tp, testTopicID("t")) {
		t.Error("without the file it counts as a log that was never synced")
	}
	wantValues(t, s.Log(tp), "x")
}

// TestDamagedLogOfATopicThatIsGone: it was deleted while its broker was down, and its name is another topic's now.
func TestDamagedLogOfATopicThatIsGone(t *testing.T) {
	s, tp := openedStore(t, storeConfig(damagedDir(t), "/a")), partition("t", 0)
	l, err := s.Create(tp, testTopicID("u"), DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	appendValues(t, l, "new")
	if at := whereIs(t, s, tp); len(at) != 2 || !slices.ContainsFunc(at, func(name string) bool { return strings.HasSuffix(name, straySuffix) }) {
		t.Errorf("what there is of it: %v", at)
	}
	closedStore(t, s)
}

// TestACleanCloseMendsNoDamage: a log without its first segments is refused by each start, whatever came in between.
func TestACleanCloseMendsNoDamage(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, storeConfig(mem, "/a"))
	cfg := DefaultConfig()
	cfg.SegmentBytes = 100
	l, err := s.Create(partition("t", 0), testTopicID("t"), cfg)
	if err != nil {
		t.Fatal(err)
	}
	for n := range 3 {
		appendValues(t, l, strings.Repeat("x", 100))
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		if n == 0 {
			s.checkpointRecoveryPoints()
		}
	}
	killed(s)
	for _, name := range []string{"00000000000000000000.log", "00000000000000000001.log"} {
		if err := mem.Remove("/a/t-0/" + name); err != nil {
			t.Fatal(err)
		}
	}
	for range 3 {
		s = openedStore(t, storeConfig(mem, "/a"))
		if err := s.Damaged()[partition("t", 0)]; !errors.Is(err, ErrCorruptBelowRecovery) {
			t.Fatalf("damage is %v", err)
		}
		closedStore(t, s)
	}
}
