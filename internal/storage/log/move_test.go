package log

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// movedTo moves a partition and returns its new log.
func movedTo(t *testing.T, s *Store, tp ids.TopicPartition, dir string) *Log {
	t.Helper()
	m := begunMove(t, s, tp, dir)
	for caughtUp := false; !caughtUp; {
		var err error
		if caughtUp, err = m.Copy(); err != nil {
			t.Fatal(err)
		}
	}
	l, err := m.Switch()
	if err == nil {
		err = m.Finish()
	}
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func begunMove(t *testing.T, s *Store, tp ids.TopicPartition, dir string) *Move {
	t.Helper()
	m, err := s.BeginMove(tp, dir)
	if err != nil || m == nil {
		t.Fatalf("move to %s: %v, %v", dir, m, err)
	}
	return m
}

// whereIs returns the directories that have something of a partition: dir/name.
func whereIs(t *testing.T, s *Store, tp ids.TopicPartition) []string {
	t.Helper()
	var found []string
	for _, d := range s.dirs {
		names, err := s.cfg.FS.List(d.path)
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range names {
			if strings.HasPrefix(n, tp.String()) {
				found = append(found, filepath.Join(d.path, n))
			}
		}
	}
	return found
}

func idempotentBatch(seq int32, value string) record.Batch {
	b := record.NewBuilder()
	b.Append(1, nil, []byte(value))
	b.ProducerID, b.ProducerEpoch, b.BaseSequence = 42, 3, seq
	return b.MustBuild()
}

// TestMoveKeepsWhatTheLogKnows: records, where it starts, leader epochs, producers, across both kinds of stop.
func TestMoveKeepsWhatTheLogKnows(t *testing.T) {
	eachStoreFS(t, func(t *testing.T, fsys vfs.FS, root string) {
		a, b := filepath.Join(root, "a"), filepath.Join(root, "b")
		cfg := storeConfig(fsys, a, b)
		cfg.Config = func(string) Config { return crashLogConfig() }
		s, tp := openedStore(t, cfg), partition("t", 0)
		l, err := s.Create(tp, testTopicID("t"), crashLogConfig())
		if err != nil {
			t.Fatal(err)
		}
		for n := range 40 {
			appendValues(t, l, fmt.Sprint(n, strings.Repeat(".", 100)))
		}
		if _, err := l.AppendAsLeader(idempotentBatch(0, "from a producer"), 5); err != nil {
			t.Fatal(err)
		}
		l.StartEpoch(9)
		l.SetHighWatermark(l.EndOffset())
		if err := l.AdvanceStart(17); err != nil {
			t.Fatal(err)
		}
		want := contentOf(l)
		l = movedTo(t, s, tp, b)
		check := func(when string, l *Log) {
			t.Helper()
			if got := contentOf(l); got != want || l.DataDir() != b || l.HighWatermark() != l.EndOffset() {
				t.Errorf("%s: in %s up to %d\n%s\nwant\n%s", when, l.DataDir(), l.HighWatermark(), got, want)
			}
			if e, o := l.EndOffsetForEpoch(5); e != 5 || o != 41 {
				t.Errorf("%s: epoch 5 is %d and ends at %d", when, e, o)
			}
			if got := l.ActiveProducers(); len(got) != 1 || got[0].ID != 42 {
				t.Errorf("%s: producers %+v", when, got)
			}
		}
		check("moved", l)
		if l.LatestEpoch() != 9 {
			t.Errorf("the latest epoch is %d", l.LatestEpoch())
		}
		dup, err := l.AppendAsLeader(idempotentBatch(0, "from a producer"), 9)
		if err != nil || !dup.Duplicate || dup.BaseOffset != 40 {
			t.Errorf("a retry is %+v, %v", dup, err)
		}
		l.CompleteDirAssignment()
		s.removeDue(testLongAfter)
		if got := whereIs(t, s, tp); !slices.Equal(got, []string{filepath.Join(b, "t-0")}) {
			t.Errorf("it is in %v", got)
		}
		closedStore(t, s)
		s = openedStore(t, cfg)
		check("after a clean stop", s.Log(tp))
		killed(s)
		s = openedStore(t, cfg)
		check("after a kill", s.Log(tp))
		back := movedTo(t, s, tp, a)
		if got := contentOf(back); got != want || back.DataDir() != a {
			t.Errorf("moved back to %s:\n%s", back.DataDir(), got)
		}
		closedStore(t, s)
	})
}

// TestMoveFollowsAppends: what is appended while the copy is made is in it.
func TestMoveFollowsAppends(t *testing.T) {
	s, tp := openedStore(t, crashConfig(vfs.NewMem())), partition("t", 0)
	l := createdLog(t, s, tp)
	appendValues(t, l, "before")
	m := begunMove(t, s, tp, "/b")
	for n := range 5 {
		if caughtUp, err := m.Copy(); err != nil || !caughtUp {
			t.Fatalf("copy %d: %t, %v", n, caughtUp, err)
		}
		appendValues(t, l, fmt.Sprint("during ", n))
	}
	if got := s.Moves(); len(got) != 1 || got[0].Dir != "/b" || got[0].OffsetLag != 1 || got[0].SizeBytes == 0 {
		t.Errorf("moves: %+v", got)
	}
	moved, err := m.Switch()
	if err != nil {
		t.Fatal(err)
	}
	if l.Err() != nil {
		t.Errorf("the former log ended before Finish: %v", l.Err())
	}
	appendValues(t, moved, "after")
	if err := m.Finish(); err != nil {
		t.Fatal(err)
	}
	wantValues(t, moved, "before", "during 0", "during 1", "during 2", "during 3", "during 4", "after")
	if s.Log(tp) != moved || len(s.Moves()) != 0 || l.Err() == nil {
		t.Errorf("log %p, want %p; moves %v; former %v", s.Log(tp), moved, s.Moves(), l.Err())
	}
	closedStore(t, s)
}

// TestMoveKeepsTheProducersOfDeletedRecords: a retry of a batch that was deleted before it was copied is not written again.
func TestMoveKeepsTheProducersOfDeletedRecords(t *testing.T) {
	mem := vfs.NewMem()
	s, tp := openedStore(t, crashConfig(mem)), partition("t", 0)
	l := createdLog(t, s, tp)
	appendValues(t, l, "before")
	m := begunMove(t, s, tp, "/b")
	if _, err := m.Copy(); err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, idempotentBatch(0, "deleted"))
	appendValues(t, l, "after")
	if err := l.AdvanceStart(2); err != nil {
		t.Fatal(err)
	}
	retry := func(when string, l *Log) {
		t.Helper()
		if a, err := l.AppendAsLeader(idempotentBatch(0, "deleted"), 3); err != nil || !a.Duplicate || a.BaseOffset != 1 {
			t.Errorf("%s: a retry is %+v, %v", when, a, err)
		}
		wantValues(t, l, "after")
	}
	moved, err := m.Switch()
	if err != nil {
		t.Fatal(err)
	}
	crashed := mem.CrashClone(vfs.NoUnsynced, 0)
	if err := m.Finish(); err != nil {
		t.Fatal(err)
	}
	retry("moved", moved)
	closedStore(t, s)
	s = openedStore(t, crashConfig(crashed))
	retry("after a power cut", s.Log(tp))
	closedStore(t, s)
}

// TestMoveBringsNoProducerBack: one that the log has forgotten since it was copied may go on with any sequence.
func TestMoveBringsNoProducerBack(t *testing.T) {
	s, tp := openedStore(t, crashConfig(vfs.NewMem())), partition("t", 0)
	l := createdLog(t, s, tp)
	mustAppend(t, l, idempotentBatch(0, "long ago"))
	m := begunMove(t, s, tp, "/b")
	if _, err := m.Copy(); err != nil {
		t.Fatal(err)
	}
	l.expireProducers(noDelay())
	if err := l.deleteOldSegments(noDelay()); err != nil || len(l.ActiveProducers()) > 0 {
		t.Fatalf("%v; %d producers", err, len(l.ActiveProducers()))
	}
	moved, err := m.Switch()
	if err == nil {
		err = m.Finish()
	}
	if err != nil {
		t.Fatal(err)
	}
	mustAppend(t, moved, idempotentBatch(4, "now"))
	closedStore(t, s)
}

// TestMoveFollowsTruncations: records that a new leader had cut off the log do not come back with the copy, even where the log has
// grown to the length of the copy since.
func TestMoveFollowsTruncations(t *testing.T) {
	for _, copies := range []int{0, 1, 3} {
		s, tp := openedStore(t, crashConfig(vfs.NewMem())), partition("t", 0)
		l := createdLog(t, s, tp)
		appendValues(t, l, "both", "cut", "cut", "cut")
		m := begunMove(t, s, tp, "/b")
		if caughtUp, err := m.Copy(); err != nil || !caughtUp {
			t.Fatalf("%t, %v", caughtUp, err)
		}
		if err := l.TruncateTo(1); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if _, err := l.AppendAsLeader(storeBatch("new"), 4); err != nil {
				t.Fatal(err)
			}
		}
		for n := range copies {
			if caughtUp, err := m.Copy(); err != nil || caughtUp && n == 0 {
				t.Fatalf("copy %d: %t, %v", n, caughtUp, err)
			}
		}
		moved, err := m.Switch()
		if outdated := errors.Is(err, ErrCopyOutdated); outdated != (copies == 0) {
			t.Fatalf("after %d copies: %v", copies, err)
		} else if outdated { // nothing is copied while everybody waits
			for caughtUp := false; !caughtUp; {
				if caughtUp, err = m.Copy(); err != nil {
					t.Fatal(err)
				}
			}
			moved, err = m.Switch()
		}
		if err == nil {
			err = m.Finish()
		}
		if err != nil {
			t.Fatal(err)
		}
		wantValues(t, moved, "both", "new", "new")
		if e, o := moved.EndOffsetForEpoch(3); e != 3 || o != 1 {
			t.Errorf("after %d copies: epoch %d ends at %d, want epoch 3 at 1", copies, e, o)
		}
		closedStore(t, s)
	}
}

// TestFinishHoldsNoLogUp: a checkpoint of all recovery points that began before the switch may still ask the
// former log for its own. Finish, which waits for its disk, must not keep it from that.
func TestFinishHoldsNoLogUp(t *testing.T) {
	fault := vfs.NewFault(vfs.NewMem())
	s, tp := openedStore(t, crashConfig(fault)), partition("t", 0)
	l := createdLog(t, s, tp)
	appendValues(t, l, "here")
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	s.checkpointRecoveryPoints()
	written := 0
	fault.SetHook(func(e vfs.Event) {
		if e.Op != vfs.OpRename || e.Name != "/a/"+recoveryPointCheckpoint+vfs.TmpSuffix {
			return
		}
		written++
		for name, lock := range map[string]*sync.Mutex{"cleaning": &l.cleaning, "syncing": &l.syncing.Mutex, "checkpointing": &l.checkpointing, "mu": &l.mu.Mutex} {
			if !lock.TryLock() {
				t.Errorf("a checkpoint is written with %s of the former log held", name)
				continue
			}
			lock.Unlock()
		}
	})
	movedTo(t, s, tp, "/b")
	if written == 0 {
		t.Error("no checkpoint was written")
	}
	fault.SetHook(nil)
	closedStore(t, s)
}

// TestFinishDuringASync of the former log does not wait for that: who deletes the partition would wait too.
func TestFinishDuringASync(t *testing.T) {
	fault, tp := vfs.NewFault(vfs.NewMem()), partition("t", 0)
	s := openedStore(t, crashConfig(fault))
	l := createdLog(t, s, tp)
	appendValues(t, l, "here")
	m := begunMove(t, s, tp, "/b")
	if _, err := m.Copy(); err != nil {
		t.Fatal(err)
	}
	moved, err := m.Switch()
	if err != nil {
		t.Fatal(err)
	}
	var once sync.Once
	fault.SetHook(func(e vfs.Event) {
		if e.Op != vfs.OpSync || !strings.HasPrefix(e.Name, l.Dir()+"/") {
			return
		}
		once.Do(func() {
			finished := make(chan error, 1)
			go func() { finished <- m.Finish() }()
			select {
			case err := <-finished:
				if at := whereIs(t, s, tp); err != nil || slices.Contains(at, l.Dir()) {
					t.Errorf("finished: %v, and there is %v", err, at)
				}
			case <-time.After(time.Minute):
				t.Error("the end of the move waits for the sync")
			}
		})
	})
	if err := l.Sync(); !errors.Is(err, errLogClosed) {
		t.Errorf("Sync: %v", err)
	}
	wantValues(t, moved, "here")
	closedStore(t, s)
}

// TestMoveOfAnEmptyLog moves logs that have no record, with and without a directory.
func TestMoveOfAnEmptyLog(t *testing.T) {
	for _, start := range []ids.Offset{0, 7} {
		cfg := crashConfig(vfs.NewMem())
		s, tp := openedStore(t, cfg), partition("t", 0)
		l := createdLog(t, s, tp)
		for range start {
			appendValues(t, l, "deleted")
		}
		if err := l.AdvanceStart(start); err != nil {
			t.Fatal(err)
		}
		l = movedTo(t, s, tp, "/b")
		if l.StartOffset() != start || l.EndOffset() != start {
			t.Errorf("from %d to %d, want both %d", l.StartOffset(), l.EndOffset(), start)
		}
		appendValues(t, l, "first")
		closedStore(t, s)
		s = openedStore(t, cfg)
		wantValues(t, s.Log(tp), "first")
		if got := s.Log(tp); got.DataDir() != "/b" || got.StartOffset() != start || got.TopicID() != testTopicID("t") {
			t.Errorf("opened again in %s at %d, topic id %s", got.DataDir(), got.StartOffset(), got.TopicID())
		}
		closedStore(t, s)
	}
}

// TestMoveOfALogThatEndsInAGap: Kafka's cleaner may leave no batch, or only the first ones, before an active segment that is empty.
func TestMoveOfALogThatEndsInAGap(t *testing.T) {
	for _, left := range [][]string{{"first", "second"}, nil} {
		mem := vfs.NewMem()
		cfg := crashConfig(mem)
		s, tp := openedStore(t, cfg), partition("t", 0)
		appendValues(t, createdLog(t, s, tp), left...)
		closedStore(t, s)
		if left == nil {
			writeTestFile(t, mem, "/a/t-0/"+segment.FileName(0, segment.LogSuffix), "")
		}
		writeTestFile(t, mem, "/a/t-0/"+segment.FileName(9, segment.LogSuffix), "")
		s = openedStore(t, cfg)
		if end := s.Log(tp).EndOffset(); end != 9 {
			t.Fatalf("the log ends at %d", end)
		}
		m := begunMove(t, s, tp, "/b")
		for range 3 {
			if _, err := m.Copy(); err != nil {
				t.Fatal(err)
			}
		}
		if moves := s.Moves(); len(moves) != 1 || moves[0].OffsetLag != 0 {
			t.Fatalf("%d batches are left of the log, after three steps: %+v", len(left), moves)
		}
		l, err := m.Switch()
		if err == nil {
			err = m.Finish()
		}
		if err != nil || l.EndOffset() != 9 {
			t.Fatalf("it ends at %d: %v", l.EndOffset(), err)
		}
		appendValues(t, l, "next")
		closedStore(t, s)
		s = openedStore(t, cfg)
		wantValues(t, s.Log(tp), append(left, "next")...)
		closedStore(t, s)
	}
}

// TestMoveIsRefused leaves the log alone.
func TestMoveIsRefused(t *testing.T) {
	fault := vfs.NewFault(vfs.NewMem())
	s, tp := openedStore(t, crashConfig(fault)), partition("t", 0)
	l := createdLog(t, s, tp)
	appendValues(t, l, "here")
	for _, c := range []struct {
		tp   ids.TopicPartition
		dir  string
		want error
	}{
		{tp, "/c", kerr.LogDirNotFound},
		{tp, "b", kerr.LogDirNotFound},
		{partition("t", 1), "/b", ErrUnknownPartition},
	} {
		if m, err := s.BeginMove(c.tp, c.dir); m != nil || !errors.Is(err, c.want) {
			t.Errorf("%s to %s: %v, want %v", c.tp, c.dir, err, c.want)
		}
	}
	if m, err := s.BeginMove(tp, "/a"); m != nil || err != nil {
		t.Errorf("to where it is: %v, %v", m, err)
	}
	s.dirs[1].fail(errors.New("burnt"))
	if m, err := s.BeginMove(tp, "/b"); m != nil || !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("to a directory that is offline: %v", err)
	}
	wantValues(t, l, "here")
	closedStore(t, s)
}

// TestMoveOnFromADeadDisk: while the former copy may come back, the one that is kept is not moved on, and a start with all disks finds one log.
func TestMoveOnFromADeadDisk(t *testing.T) {
	cfg := crashConfig(vfs.NewMem())
	cfg.Dirs = append(cfg.Dirs, "/c")
	s, tp := openedStore(t, cfg), partition("t", 0)
	appendValues(t, createdLog(t, s, tp), "here")
	m := begunMove(t, s, tp, "/b")
	l, err := m.Switch()
	if err != nil {
		t.Fatal(err)
	}
	s.dirs[0].fail(errors.New("burnt"))
	if err := m.Finish(); err != nil {
		t.Fatal(err)
	}
	if again, err := s.BeginMove(tp, "/c"); again != nil || !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("moved on: %v, %v", again, err)
	}
	appendValues(t, l, "and there")
	killed(s)
	s = openedStore(t, cfg)
	wantValues(t, movedTo(t, s, tp, "/c"), "here", "and there")
	closedStore(t, s)
}

// TestMoveIsUntold until somebody says otherwise, wherever the log moves on to, and whenever the power goes.
func TestMoveIsUntold(t *testing.T) {
	mem := vfs.NewMem()
	cfg := crashConfig(mem)
	s, tp := openedStore(t, cfg), partition("t", 0)
	l := createdLog(t, s, tp)
	appendValues(t, l, "here")
	want := func(when string, l *Log, dirAssignmentPending bool) {
		t.Helper()
		if l.DirAssignmentPending() != dirAssignmentPending {
			t.Errorf("%s: untold is %t", when, !dirAssignmentPending)
		}
	}
	want("not moved", l, false)
	m := begunMove(t, s, tp, "/b")
	l, err := m.Switch()
	if err != nil {
		t.Fatal(err)
	}
	cut := mem.CrashClone(vfs.NoUnsynced, 0)
	if err := m.Finish(); err != nil {
		t.Fatal(err)
	}
	want("moved", l, true)
	closedStore(t, s)
	s = openedStore(t, crashConfig(cut))
	want("after a power cut", s.Log(tp), true)
	closedStore(t, s)
	s = openedStore(t, cfg)
	want("after a stop", s.Log(tp), true)
	l = movedTo(t, s, tp, "/a")
	want("moved on", l, true)
	l.CompleteDirAssignment()
	want("told", l, false)
	closedStore(t, s)
	s = openedStore(t, cfg)
	want("told before a stop", s.Log(tp), false)
	closedStore(t, s)
}

// TestMoveElsewhereOnASlowDisk: what was begun is forgotten first, however long that takes. Where that fails the client is told that it is the disk.
func TestMoveElsewhereOnASlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fault, tp := vfs.NewFault(vfs.NewMem()), partition("t", 0)
		s := openedStore(t, storeConfig(fault, "/a", "/b", "/c"))
		appendValues(t, createdLog(t, s, tp), "here")
		begunMove(t, s, tp, "/b")
		fault.SetHook(func(e vfs.Event) {
			if e.Op == vfs.OpSyncDir && e.Name == "/b" {
				time.Sleep(2 * time.Second)
			}
		})
		begunMove(t, s, tp, "/c")
		fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpSyncDir}, Path: "/c", Err: syscall.EMFILE})
		if m, err := s.BeginMove(tp, "/b"); m != nil || !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("moved on: %v, %v", m, err)
		}
		killed(s)
	})
}

// TestMoveEnds: called off by another, by a deletion, and by a disk that fails; nothing of the copy stays.
func TestMoveEnds(t *testing.T) {
	for name, end := range map[string]func(s *Store, tp ids.TopicPartition) error{
		"called off": func(s *Store, tp ids.TopicPartition) error { _, err := s.BeginMove(tp, "/a"); return err },
		"deleted":    func(s *Store, tp ids.TopicPartition) error { return s.Delete(tp) },
	} {
		t.Run(name, func(t *testing.T) {
			s, tp := openedStore(t, crashConfig(vfs.NewMem())), partition("t", 0)
			appendValues(t, createdLog(t, s, tp), "here")
			m := begunMove(t, s, tp, "/b")
			if _, err := m.Copy(); err != nil {
				t.Fatal(err)
			}
			if again, err := s.BeginMove(tp, "/b"); again != nil || err != nil {
				t.Errorf("asked for twice: %v, %v", again, err)
			}
			if err := end(s, tp); err != nil {
				t.Fatal(err)
			}
			if _, err := m.Copy(); !errors.Is(err, ErrMoveEnded) {
				t.Errorf("Copy: %v", err)
			}
			if _, err := m.Switch(); !errors.Is(err, ErrMoveEnded) {
				t.Errorf("Switch: %v", err)
			}
			s.removeDue(testLongAfter)
			if got := whereIs(t, s, tp); slices.ContainsFunc(got, func(n string) bool { return n != "/a/t-0" }) || len(s.Moves()) != 0 {
				t.Errorf("left: %v, %v", got, s.Moves())
			}
			closedStore(t, s)
		})
	}
}

// TestMoveToADiskThatFails: before the copy has its name the log stays where it is and goes on. After that it is
// offline, for at the next start the copy would be the one to keep.
func TestMoveToADiskThatFails(t *testing.T) {
	for fails := 1; ; fails++ {
		mem := vfs.NewMem()
		fault := vfs.NewFault(mem)
		s, tp := openedStore(t, crashConfig(fault)), partition("t", 0)
		l := createdLog(t, s, tp)
		appendValues(t, l, "one", "two")
		m := begunMove(t, s, tp, "/b")
		n := 0
		fault.SetHook(func(e vfs.Event) {
			if strings.HasPrefix(e.Name, "/b") {
				if n++; n == fails {
					for _, path := range []string{"/b", "/b/*", "/b/*/*"} {
						fault.Inject(vfs.Rule{Path: path, Err: errors.New("burnt")})
					}
				}
			}
		})
		_, copyErr := m.Copy()
		moved, err := m.Switch()
		fault.SetHook(nil)
		if n < fails {
			killed(s)
			return
		}
		t.Logf("failing at change %d: %v, %v", fails, copyErr, err)
		at := s.Log(tp)
		if err != nil {
			if at != l || l.Err() != nil {
				t.Fatalf("fails at change %d: log %p, want %p; %v", fails, at, l, l.Err())
			}
			appendValues(t, l, "three")
		} else if at != moved {
			t.Fatalf("fails at change %d: log %p, want %p", fails, at, moved)
		}
		killed(s)
		after := openedStore(t, crashConfig(mem))
		want := []string{"one", "two"}
		if err != nil {
			want = append(want, "three")
		}
		wantValues(t, after.Log(tp), want...)
		killed(after)
	}
}

// TestMoveWaitsForNoDeadDisk: a copy whose directory has failed is offline with it. Nothing that waits for a step of the move hangs.
func TestMoveWaitsForNoDeadDisk(t *testing.T) {
	s, tp := openedStore(t, crashConfig(vfs.NewMem())), partition("t", 0)
	appendValues(t, createdLog(t, s, tp), "here")
	m := begunMove(t, s, tp, "/b")
	if _, err := m.Copy(); err != nil {
		t.Fatal(err)
	}
	s.dirs[1].fail(errors.New("burnt"))
	synced := make(chan error, 1)
	go func() { synced <- m.Sync() }()
	select {
	case err := <-synced:
		if !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("the copy was synced: %v", err)
		}
	case <-time.After(time.Minute):
		t.Fatal("the sync of the copy has not ended")
	}
	if err := s.Delete(tp); err != nil || len(s.Moves()) != 0 {
		t.Errorf("%v, moves %v", err, s.Moves())
	}
	closedStore(t, s)
}

// TestSlowSyncOfACopyHoldsNobodyUp: who deletes the partition, or asks how far the move is, does not wait until gigabytes are on the disk.
func TestSlowSyncOfACopyHoldsNobodyUp(t *testing.T) {
	fault, tp := vfs.NewFault(vfs.NewMem()), partition("t", 0)
	s := openedStore(t, crashConfig(fault))
	appendValues(t, createdLog(t, s, tp), "here")
	m := begunMove(t, s, tp, "/b")
	if _, err := m.Copy(); err != nil {
		t.Fatal(err)
	}
	var once sync.Once
	fault.SetHook(func(e vfs.Event) {
		if e.Op != vfs.OpSync || !strings.HasPrefix(e.Name, "/b/t-0.") {
			return
		}
		once.Do(func() {
			if !m.mu.TryLock() {
				t.Error("the copy is synced with the lock of the move held")
				return
			}
			m.mu.Unlock()
			if moves := s.Moves(); len(moves) != 1 {
				t.Errorf("moves: %v", moves)
			}
			if err := s.Delete(tp); err != nil || len(s.Moves()) != 0 {
				t.Errorf("deleted: %v, moves %v", err, s.Moves())
			}
			s.removeDue(testLongAfter) // not yet what is synced
			// By its former name the next start would make the copy again.
			if at := whereIs(t, s, tp); len(at) != 1 || !strings.HasSuffix(at[0], deleteSuffix) {
				t.Errorf("while the copy is synced there is %v", at)
			}
		})
	})
	if err := m.Sync(); !errors.Is(err, ErrMoveEnded) {
		t.Errorf("Sync: %v", err)
	}
	s.background.Wait()
	s.removeDue(testLongAfter)
	if at := whereIs(t, s, tp); len(at) != 0 {
		t.Errorf("left: %v", at)
	}
	closedStore(t, s)
}

// TestMoveGoesOn: a stop throws the copy away and tells that the partition was being moved.
func TestMoveGoesOn(t *testing.T) {
	for name, stop := range map[string]func(*testing.T, *Store){
		"closed": func(t *testing.T, s *Store) { closedStore(t, s) },
		"killed": func(_ *testing.T, s *Store) { killed(s) },
	} {
		t.Run(name, func(t *testing.T) {
			cfg := crashConfig(vfs.NewMem())
			s, tp := openedStore(t, cfg), partition("t", 0)
			appendValues(t, createdLog(t, s, tp), "here")
			if _, err := begunMove(t, s, tp, "/b").Copy(); err != nil {
				t.Fatal(err)
			}
			stop(t, s)
			s = openedStore(t, cfg)
			if got := s.Interrupted(); len(got) != 1 || got[tp] != "/b" {
				t.Errorf("interrupted: %v", got)
			}
			if got := whereIs(t, s, tp); !slices.Equal(got, []string{"/a/t-0"}) {
				t.Errorf("it is in %v", got)
			}
			wantValues(t, s.Log(tp), "here")
			closedStore(t, s)
		})
	}
}

// A move that finds no descriptor ends where it was, or goes on when there is one. Both directories stay online.
func TestMoveWithoutDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for skip := 0; ; skip++ {
			fault, tp := vfs.NewFault(vfs.NewMem()), partition("t", 0)
			s := openedStore(t, storeConfig(fault, "/a", "/b"))
			appendValues(t, createdLog(t, s, tp), "x", "y")
			m := begunMove(t, s, tp, "/b")
			if _, err := m.Copy(); err != nil {
				t.Fatal(err)
			}
			none := fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpSyncDir, vfs.OpList, vfs.OpOpen, vfs.OpOpenReadWrite}, Skip: skip, Times: 1, Err: syscall.EMFILE})
			_, err := m.Switch()
			hits := none.Hits()
			none.Remove()
			if err != nil && !isExhausted(err) || s.dirs[0].err() != nil || s.dirs[1].err() != nil {
				t.Errorf("operation %d: %v; the directories: %v, %v", skip, err, s.dirs[0].err(), s.dirs[1].err())
			} else {
				wantValues(t, s.Log(tp), "x", "y")
			}
			m.Cancel()
			killed(s)
			if hits == 0 {
				if skip < 3 {
					t.Errorf("only %d operations could fail", skip)
				}
				return
			}
		}
	})
}

// While a copy becomes the log nobody can use the partition, nor follow the metadata: want of descriptors without an end fails the directory soon.
func TestMoveWaitsBrieflyForDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fault, tp := vfs.NewFault(vfs.NewMem()), partition("t", 0)
		s := openedStore(t, storeConfig(fault, "/a", "/b"))
		appendValues(t, createdLog(t, s, tp), "x")
		m := begunMove(t, s, tp, "/b")
		if _, err := m.Copy(); err != nil {
			t.Fatal(err)
		}
		var renamed time.Time
		fault.SetHook(func(e vfs.Event) {
			if e.Op == vfs.OpRename && filepath.Dir(e.Name) == "/b" && strings.HasSuffix(e.Name, futureSuffix) {
				renamed = time.Now()
				fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpSyncDir}, Err: syscall.EMFILE})
			}
		})
		l, err := m.Switch()
		if err != nil || l.Err() == nil || s.dirs[1].err() == nil {
			t.Fatalf("it went on: %v", err)
		}
		if took := time.Since(renamed); took < time.Second || took > switchWaitMax+syncRetry {
			t.Errorf("it took %v", took)
		}
		killed(s)
	})
}
