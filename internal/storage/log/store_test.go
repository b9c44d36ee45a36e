package log

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

func TestReopenAfterCleanClose(t *testing.T) {
	eachStoreFS(t, func(t *testing.T, fsys vfs.FS, root string) {
		dirs := []string{filepath.Join(root, "a"), filepath.Join(root, "b")}
		s := openedStore(t, storeConfig(fsys, dirs...))
		if !s.CleanShutdown() || len(s.Found()) != 0 {
			t.Fatal("new directories hold logs, or were not closed cleanly")
		}
		for n := range int32(4) {
			l := createdLog(t, s, partition("t", n))
			appendValues(t, l, "x", "y", fmt.Sprint(n))
		}
		if err := s.Log(partition("t", 1)).AdvanceStart(2); err != nil {
			t.Fatal(err)
		}
		ids := []any{s.Dirs()[0].ID, s.Dirs()[1].ID}
		closedStore(t, s)

		s = openedStore(t, storeConfig(fsys, dirs...))
		defer s.Close()
		if !s.CleanShutdown() || len(s.Found()) != 4 {
			t.Fatalf("clean %v, found %d logs", s.CleanShutdown(), len(s.Found()))
		}
		if !slices.Equal(spread(s), []int{2, 2}) || s.Dirs()[0].ID != ids[0] || s.Dirs()[1].ID != ids[1] {
			t.Fatalf("directories %+v", s.Dirs())
		}
		for n := range int32(4) {
			l := s.Log(partition("t", n))
			if l.TopicID() != testTopicID("t") || l.DurableEnd() != 3 || l.HighWatermark() != 3 {
				t.Fatalf("topic id %s, durable %d, high watermark %d", l.TopicID(), l.DurableEnd(), l.HighWatermark())
			}
			if n == 1 {
				wantValues(t, l, "1")
			} else {
				wantValues(t, l, "x", "y", fmt.Sprint(n))
			}
			appendValues(t, l, "more")
		}
	})
}

func TestReopenAfterKill(t *testing.T) {
	eachStoreFS(t, func(t *testing.T, fsys vfs.FS, root string) {
		var logged bytes.Buffer
		s := openedStore(t, storeConfig(fsys, root))
		appendValues(t, createdLog(t, s, partition("t", 0)), "x", "y")
		killed(s)
		s = openedStore(t, loggedTo(storeConfig(fsys, root), &logged))
		defer s.Close()
		if s.CleanShutdown() {
			t.Fatal("the killed broker's directory counts as closed cleanly")
		}
		wantValues(t, s.Log(partition("t", 0)), "x", "y")
		if !strings.Contains(logged.String(), "checking logs after an unclean stop") {
			t.Fatalf("log says %s", logged.String())
		}
	})
}

// killed gives up the locks of a store and leaves its files as a killed process does.
func killed(s *Store) {
	s.housekeeping.stop()
	for _, d := range s.dirs {
		d.commit.wait()
	}
	s.closeUnopened()
}

func TestCreateTouchesNoDisk(t *testing.T) {
	fsys := vfs.NewFault(vfs.NewMem())
	s := openedStore(t, storeConfig(fsys, "/a", "/b"))
	fsys.Inject(vfs.Rule{Err: syscall.EIO})
	before := fsys.Events()
	for n := range int32(5) {
		createdLog(t, s, partition("t", n))
	}
	if fsys.Events() != before {
		t.Fatalf("%d changes of the disk", fsys.Events()-before)
	}
	if got := spread(s); !slices.Equal(got, []int{3, 2}) {
		t.Fatalf("5 logs are spread %d", got)
	}
}

// spread counts the logs in each directory.
func spread(s *Store) (logs []int) {
	for _, d := range s.dirs {
		logs = append(logs, len(s.all(d)))
	}
	return logs
}

func TestCreateAgain(t *testing.T) {
	s := openedStore(t, storeConfig(vfs.NewMem(), "/a"))
	defer s.Close()
	l := createdLog(t, s, partition("t", 0))
	if again := createdLog(t, s, partition("t", 0)); again != l {
		t.Fatal("the same topic id made another log")
	}
	_, err := s.Create(partition("t", 0), ids.NewUUID(), DefaultConfig())
	if err == nil || !strings.Contains(err.Error(), "delete that first") {
		t.Fatalf("another topic id: %v", err)
	}
}

func TestLogWithoutTopicIDGetsOne(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, storeConfig(mem, "/a"))
	appendValues(t, createdLog(t, s, partition("t", 0)), "x")
	closedStore(t, s)
	if err := mem.Remove("/a/t-0/" + partitionMetadataFile); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		s = openedStore(t, storeConfig(mem, "/a"))
		l := createdLog(t, s, partition("t", 0))
		if wantValues(t, l, "x"); l.TopicID() != testTopicID("t") {
			t.Fatal(l.TopicID())
		}
		closedStore(t, s)
	}
	if id, found, err := readPartitionMetadata(mem, "/a/t-0"); !found || err != nil || id != testTopicID("t") {
		t.Fatal(id, found, err)
	}
}

// forget gives up a log and closes it.
func forget(s *Store, tp ids.TopicPartition) error {
	closeFiles, err := s.Forget(tp)
	if err != nil {
		return err
	}
	return closeFiles()
}

func TestForgottenLogStaysOnDisk(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, storeConfig(mem, "/a"))
	tp := partition("t", 0)
	appendValues(t, createdLog(t, s, tp), "old")
	if err := forget(s, tp); err != nil || s.Log(tp) != nil {
		t.Fatal(err, s.Log(tp))
	}
	if err := forget(s, tp); !errors.Is(err, ErrUnknownPartition) {
		t.Fatal(err)
	}
	closedStore(t, s)
	s = openedStore(t, storeConfig(mem, "/a"))
	wantValues(t, s.Found()[0], "old")
	if err := forget(s, tp); err != nil {
		t.Fatal(err)
	}
	l, err := s.Create(tp, ids.NewUUID(), DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	appendValues(t, l, "new")
	wantValues(t, l, "new")
	closedStore(t, s)
	names, _ := mem.List("/a")
	if !slices.ContainsFunc(names, func(n string) bool { return strings.HasPrefix(n, "t-0.") && strings.HasSuffix(n, straySuffix) }) {
		t.Fatalf("the forgotten directory is not among %q", names)
	}
}

// TestForgottenLogIsReplacedWhileItCloses: the log of a new topic has nothing of a forgotten one whose name it gets while that is still being synced.
func TestForgottenLogIsReplacedWhileItCloses(t *testing.T) {
	fault := vfs.NewFault(vfs.NewMem())
	s, tp := openedStore(t, storeConfig(fault, "/a")), partition("t", 0)
	old := createdLog(t, s, tp)
	old.SetConfig(crashLogConfig())
	appendValues(t, old, slices.Repeat([]string{"old"}, 100)...)
	if err := old.Sync(); err != nil { // its segments were being synced
		t.Fatal(err)
	}
	old.SetConfig(DefaultConfig())
	appendValues(t, old, "old")
	type created struct {
		log *Log
		err error
	}
	done := make(chan created, 1)
	var begin sync.Once
	fault.SetHook(func(e vfs.Event) {
		if e.Op != vfs.OpSync || s.Log(tp) == old {
			return
		}
		begin.Do(func() {
			go func() {
				l, err := s.Create(tp, ids.NewUUID(), DefaultConfig())
				done <- created{l, err}
			}()
			for old.Err() == nil && len(done) == 0 { // until it waits for the old log, or does not
				runtime.Gosched()
			}
		})
	})
	if err := forget(s, tp); err != nil {
		t.Fatal(err)
	}
	now := <-done
	if now.err != nil {
		t.Fatal(now.err)
	}
	appendValues(t, now.log, "new")
	closedStore(t, s)
	s = openedStore(t, storeConfig(fault, "/a"))
	wantValues(t, s.Log(tp), "new")
}

func TestDeletedLogGoesAfterItsDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		s := openedStore(t, storeConfig(mem, "/a"))
		s.Start()
		tp := partition("t", 0)
		appendValues(t, createdLog(t, s, tp), "x")
		createdLog(t, s, partition("never-appended", 0))
		reader, err := s.Log(tp).Read(0, 1, 1000, true)
		if err != nil {
			t.Fatal(err)
		}
		for _, gone := range []ids.TopicPartition{tp, partition("never-appended", 0), partition("unknown", 0)} {
			if err := s.Delete(gone); err != nil || s.Log(gone) != nil {
				t.Fatal(err, s.Log(gone))
			}
		}
		p := make([]byte, reader.Len())
		if _, err := reader.ReadInto(p); err != nil {
			t.Fatalf("a reader of a deleted log: %v", err)
		}
		reader.Release()
		deleted := func() int {
			names, err := mem.List("/a")
			if err != nil {
				t.Fatal(err)
			}
			return len(slices.DeleteFunc(names, func(n string) bool { return !strings.HasSuffix(n, deleteSuffix) }))
		}
		appendValues(t, createdLog(t, s, tp), "new") // the name is free at once
		time.Sleep(59 * time.Second)
		if deleted() != 1 {
			t.Fatalf("%d directories wait for their removal before file.delete.delay.ms", deleted())
		}
		time.Sleep(2 * time.Second)
		if deleted() != 0 {
			t.Fatal("the directory outlived file.delete.delay.ms")
		}
		if err := s.Delete(tp); err != nil {
			t.Fatal(err)
		}
		closedStore(t, s)
		s = openedStore(t, storeConfig(mem, "/a"))
		s.Start()
		time.Sleep(61 * time.Second)
		if len(s.Found()) != 0 || deleted() != 0 {
			t.Fatal("a directory that was to be removed when the broker stopped is still there")
		}
		closedStore(t, s)
	})
}

// TestRemovalWaitsForDescriptors: a deleted partition goes when there are some again, and the others stay online.
func TestRemovalWaitsForDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fault, tp := vfs.NewFault(vfs.NewMem()), partition("t", 0)
		s := openedStore(t, storeConfig(fault, "/a"))
		s.Start()
		appendValues(t, createdLog(t, s, tp), "x")
		none := fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRemoveAll}, Err: syscall.EMFILE})
		if err := s.Delete(tp); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		if hits, err := none.Hits(), s.Dirs()[0].Err; hits < 2 || hits > 12 || err != nil {
			t.Errorf("tried %d times, and the directory says %v", hits, err)
		}
		none.Remove()
		time.Sleep(removalRetryDelay + time.Second)
		if at := whereIs(t, s, tp); len(at) != 0 {
			t.Errorf("%v is left", at)
		}
		closedStore(t, s)
	})
}

// TestNoLogIsBornAmongOldRecords: where want of room keeps the directory of a deleted log from being renamed, one of the same name is
// not created before it has been.
func TestNoLogIsBornAmongOldRecords(t *testing.T) {
	for name, leave := range map[string]func(*Store, ids.TopicPartition) error{"deleted": (*Store).Delete, "forgotten": forget} {
		t.Run(name, func(t *testing.T) {
			fault, tp := vfs.NewFault(vfs.NewMem()), partition("t", 0)
			s := openedStore(t, storeConfig(fault, "/a"))
			appendValues(t, createdLog(t, s, tp), "old")
			full := fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRename}, Path: "/a/t-0", Err: syscall.ENOSPC})
			if err := leave(s, tp); (err != nil) != (name == "deleted") {
				t.Fatal(err)
			}
			for range 2 {
				if l, err := s.Create(tp, testTopicID("t"), DefaultConfig()); !errors.Is(err, syscall.ENOSPC) {
					t.Fatalf("created %v, %v", l, err)
				}
			}
			full.Remove()
			s.checkDiskSpace(time.Now()) // finds it full
			s.checkDiskSpace(time.Now())
			appendValues(t, createdLog(t, s, tp), "new")
			killed(s)
			s = openedStore(t, storeConfig(fault, "/a"))
			wantValues(t, s.Log(tp), "new")
			closedStore(t, s)
		})
	}
}

// TestCreationDoesNotWaitForSlowDisks: who creates logs follows the metadata, and is missed by the other controllers where that takes seconds.
func TestCreationDoesNotWaitForSlowDisks(t *testing.T) {
	for _, c := range []struct {
		name string
		dirs []string
		sync time.Duration
		anew bool // each is deleted right before it is created
	}{
		{"deleted before", []string{"/a"}, time.Second, false},
		{"in four directories", []string{"/a", "/b", "/c", "/d"}, time.Second, false},
		{"made anew", []string{"/a"}, 100 * time.Millisecond, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fault := vfs.NewFault(vfs.NewMem())
				s := openedStore(t, storeConfig(fault, c.dirs...))
				for n := range int32(50) {
					appendValues(t, createdLog(t, s, partition("t", n)), "old")
				}
				time.Sleep(time.Minute)
				slowSyncs(fault, c.sync)
				remove := func(n int32) {
					if err := s.Delete(partition("t", n)); err != nil {
						t.Fatal(err)
					}
				}
				for n := range int32(10) {
					if !c.anew {
						remove(n)
					}
				}
				began := time.Now()
				for n := range int32(10) {
					if c.anew {
						remove(n)
					}
					if _, err := s.Create(partition("t", n), testTopicID("t"), DefaultConfig()); err != nil && !errors.Is(err, kerr.KafkaStorageError) {
						t.Fatal(err)
					}
				}
				if took := time.Since(began); took > cleanupWaitBudget {
					t.Errorf("it took %v", took)
				}
				time.Sleep(time.Minute)
				appendValues(t, createdLog(t, s, partition("t", 0)), "new")
				killed(s)
				s = openedStore(t, storeConfig(fault, c.dirs...))
				wantValues(t, s.Log(partition("t", 0)), "new")
				closedStore(t, s)
			})
		})
	}
}

// slowSyncs has every sync take a while.
func slowSyncs(fault *vfs.Fault, each time.Duration) {
	fault.SetHook(func(e vfs.Event) {
		if e.Op == vfs.OpSync || e.Op == vfs.OpSyncDir {
			time.Sleep(each)
		}
	})
}

// TestCreationAfterAStandstill: a process that was stopped while a creation waited owes no time for that.
func TestCreationAfterAStandstill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fault, tp := vfs.NewFault(vfs.NewMem()), partition("t", 0)
		s := openedStore(t, storeConfig(fault, "/a"))
		slowSyncs(fault, 5*time.Millisecond)
		appendValues(t, createdLog(t, s, tp), "x")
		s.chargeWait(time.Now().Add(-time.Hour))
		time.Sleep(cleanupWaitBudget)
		if err := s.Delete(tp); err != nil {
			t.Fatal(err)
		}
		createdLog(t, s, tp)
		closedStore(t, s)
	})
}

// TestCreationOverAndOver: a disk that is not slow is waited for however often a topic is made anew.
func TestCreationOverAndOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fault, tp := vfs.NewFault(vfs.NewMem()), partition("t", 0)
		s := openedStore(t, storeConfig(fault, "/a"))
		slowSyncs(fault, 5*time.Millisecond)
		for range 500 {
			appendValues(t, createdLog(t, s, tp), "x")
			time.Sleep(200 * time.Millisecond)
			if err := s.Delete(tp); err != nil {
				t.Fatal(err)
			}
		}
		closedStore(t, s)
	})
}

func TestAsideNamesFit(t *testing.T) {
	long := partition(strings.Repeat("t", 249), 1<<31-1)
	if name := suffixedDirName(long, deleteSuffix); len(name) != nameBytesMax || !strings.HasSuffix(name, deleteSuffix) {
		t.Fatalf("%d bytes: %s", len(name), name)
	}
	if got, _ := parseSuffixedDir(suffixedDirName(partition("a.b-1", 3), deleteSuffix)); got != partition("a.b-1", 3) {
		t.Fatal(got)
	}
}

func TestParsePartitionDir(t *testing.T) {
	for name, want := range map[string]string{
		"t-0": "t/0", "a-b-12": "a-b/12", "-0": "", "t-": "", "t": "", "t-00": "", "t-+1": "", "t-2147483647": "t/2147483647",
		"t-2147483648": "", "t-99999999999": "", "t-0.0123456789abcdef0123456789abcdef-delete": "", "t-0-delete": "", "Copy of t-0": "",
	} {
		got := ""
		if tp, ok := parsePartitionDir(name); ok {
			got = fmt.Sprintf("%s/%d", tp.Topic, tp.Partition)
		}
		if got != want {
			t.Errorf("%q is %q, want %q", name, got, want)
		}
	}
}

func TestCheckpointsAreWrittenWhenTheyChange(t *testing.T) {
	fsys := vfs.NewFault(vfs.NewMem())
	s := openedStore(t, storeConfig(fsys, "/a"))
	defer s.Close()
	l := createdLog(t, s, partition("t", 0))
	appendValues(t, l, "x", "y")
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	write := func() int64 {
		before := fsys.Events()
		s.checkpointRecoveryPoints()
		s.checkpointAll(func(d *dataDir) *checkpointFile { return &d.logStarts })
		if err := s.CheckpointHighWatermarks(); err != nil {
			t.Fatal(err)
		}
		return fsys.Events() - before
	}
	if write() == 0 {
		t.Fatal("nothing was written")
	}
	for name, want := range map[string]string{recoveryPointCheckpoint: "0\n1\nt 0 2\n", highWatermarkCheckpoint: "0\n1\nt 0 2\n"} {
		if got := readTestFile(t, fsys, "/a/"+name); got != want {
			t.Errorf("%s holds %q", name, got)
		}
	}
	if n := write(); n != 0 {
		t.Fatalf("%d changes of the disk for nothing new", n)
	}
	appendValues(t, l, "z")
	if write() == 0 {
		t.Fatal("a moved high watermark was not written")
	}
}

// A checkpoint whose name could not be made durable has its new content all the same: one with the content before it is a change.
func TestCheckpointAfterOneThatFailedHalfWay(t *testing.T) {
	fault, tp := vfs.NewFault(vfs.NewMem()), partition("t", 0)
	s := openedStore(t, storeConfig(fault, "/a"))
	defer killed(s)
	l := createdLog(t, s, tp)
	appendValues(t, l, "x")
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	l.recoveryPoint()
	none := fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpSyncDir}, Path: "/a", Times: 1, Err: syscall.EMFILE})
	if err := s.dirs[0].recoveryPoints.write(); !errors.Is(err, syscall.EMFILE) || none.Hits() != 1 {
		t.Fatal(err)
	}
	if err := errors.Join(s.Delete(tp), s.dirs[0].recoveryPoints.write()); err != nil {
		t.Fatal(err)
	}
	if got := readTestFile(t, fault, "/a/"+recoveryPointCheckpoint); got != "0\n0\n" {
		t.Errorf("it holds %q", got)
	}
}

func TestFailedSyncTakesItsDirectoryOfflineOnce(t *testing.T) {
	for _, op := range []vfs.Op{vfs.OpSync, vfs.OpSyncDir} {
		t.Run(string(op), func(t *testing.T) {
			fsys := vfs.NewFault(vfs.NewMem())
			told := make(chan error, 10)
			cfg := storeConfig(fsys, "/a", "/b")
			cfg.OnDirFailure = func(dir string, id ids.DirectoryID, err error) {
				if dir != "/a" || id.IsZero() {
					t.Errorf("told of %s %s", dir, id)
				}
				told <- err
			}
			s := openedStore(t, cfg)
			bad, good := createdLog(t, s, partition("t", 0)), createdLog(t, s, partition("t", 1))
			idle := createdLog(t, s, partition("t", 2))
			appendValues(t, bad, "x")
			appendValues(t, good, "x")
			failing := fsys.Inject(vfs.Rule{Ops: []vfs.Op{op}, Path: "/a/t-0*", Err: syscall.EIO})
			fsys.Inject(vfs.Rule{Ops: []vfs.Op{op}, Path: "/a/t-0/*", Err: syscall.EIO})
			if err := bad.Sync(); !errors.Is(err, kerr.KafkaStorageError) {
				t.Fatalf("Sync says %v", err)
			}
			if err := <-told; !errors.Is(err, syscall.EIO) {
				t.Fatalf("told of %v", err)
			}
			failing.Remove()
			if err := bad.Sync(); !errors.Is(err, kerr.KafkaStorageError) {
				t.Fatalf("the second Sync says %v", err)
			}
			if _, err := idle.AppendAsLeader(storeBatch("x"), 1); !errors.Is(err, kerr.KafkaStorageError) {
				t.Fatalf("another log of the directory says %v", err)
			}
			if err := good.Sync(); err != nil {
				t.Fatalf("a log of the other directory says %v", err)
			}
			if l := createdLog(t, s, partition("t", 3)); !strings.HasPrefix(l.Dir(), "/b") {
				t.Fatal("a log was created in the directory that is offline")
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			if len(told) != 0 {
				t.Fatal("told again")
			}
			// It was not left clean: what had been acknowledged is checked, what was not may be gone.
			s = openedStore(t, storeConfig(fsys, "/a", "/b"))
			defer s.Close()
			if s.dirs[0].clean || !s.dirs[1].clean {
				t.Fatal("only the other directory was closed cleanly")
			}
		})
	}
}

func TestDirectoryThatFailsAtOpenLeavesTheOthers(t *testing.T) {
	for _, rule := range []vfs.Rule{
		{Ops: []vfs.Op{vfs.OpMkdirAll}, Path: "/a"},
		{Ops: []vfs.Op{vfs.OpLock}, Path: "/a/*"},
		{Ops: []vfs.Op{vfs.OpList}, Path: "/a"},
		{Ops: []vfs.Op{vfs.OpOpen}, Path: "/a/*"},
		{Ops: []vfs.Op{vfs.OpRead}, Path: "/a/*/*.log"},
		{Ops: []vfs.Op{vfs.OpRemove}, Path: "/a/*"},
		{Ops: []vfs.Op{vfs.OpSyncDir}, Path: "/a"},
	} {
		t.Run(string(rule.Ops[0])+rule.Path, func(t *testing.T) {
			fsys := vfs.NewFault(vfs.NewMem())
			s := openedStore(t, storeConfig(fsys, "/a", "/b"))
			for n := range int32(4) {
				appendValues(t, createdLog(t, s, partition("t", n)), "x")
			}
			closedStore(t, s)
			rule.Err = syscall.EIO
			hit := fsys.Inject(rule)
			s = openedStore(t, storeConfig(fsys, "/a", "/b"))
			if hit.Hits() == 0 {
				t.Fatal("the rule matched nothing")
			}
			d := s.Dirs()
			if d[0].Err == nil || d[1].Err != nil || !slices.Equal(spread(s), []int{0, 2}) || len(s.Found()) != 2 || len(s.Damaged()) != 0 {
				t.Fatalf("directories %+v", d)
			}
			closedStore(t, s)
			fsys.Inject(vfs.Rule{Ops: rule.Ops, Path: strings.Replace(rule.Path, "/a", "/b", 1), Err: syscall.EIO})
			if slices.Contains([]vfs.Op{vfs.OpRead, vfs.OpRemove, vfs.OpSyncDir}, rule.Ops[0]) {
				return // nothing of the kind happens a second time
			}
			if _, err := OpenStore(context.Background(), storeConfig(fsys, "/a", "/b")); err == nil || !strings.Contains(err.Error(), "no data directory can be used") {
				t.Fatalf("with both failing: %v", err)
			}
		})
	}
}

func TestRetentionAndFlushTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openedStore(t, storeConfig(vfs.NewMem(), "/a"))
		s.Start()
		defer s.Close()
		cfg := DefaultConfig()
		cfg.RetentionMs, cfg.FlushMs = 1000, 2000
		l, err := s.Create(partition("t", 0), testTopicID("t"), cfg)
		if err != nil {
			t.Fatal(err)
		}
		appendValues(t, l, "x")
		time.Sleep(1500 * time.Millisecond)
		if l.DurableEnd() != 0 {
			t.Fatal("synced before flush.ms")
		}
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if l.DurableEnd() != 1 {
			t.Fatal("flush.ms has passed and nothing was synced")
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if l.StartOffset() != 1 {
			t.Fatal("retention.ms has passed and the record is still there")
		}
	})
}

// TestIdlePartitionsAreLight pins what 10,000 partitions without traffic cost: design.md section 4.
func TestIdlePartitionsAreLight(t *testing.T) {
	const n = 10_000
	dir := t.TempDir()
	cfg := storeConfig(&kindsFS{FS: vfs.OS, noSyncs: true}, dir) // 60,000 syncs take minutes on a busy disk
	s := openedStore(t, cfg)
	s.Start()
	goroutines, heap := runtime.NumGoroutine(), heapBytes()
	for i := range int32(n) {
		createdLog(t, s, partition("t", i))
	}
	check := func(what string, per uint64, files int) {
		t.Helper()
		if got := (heapBytes() - heap) / n; got > per {
			t.Errorf("%s: %d bytes of heap for each log, more than %d", what, got, per)
		}
		if got := runtime.NumGoroutine(); got > goroutines {
			t.Errorf("%s: %d goroutines more", what, got-goroutines)
		}
		if got := s.files.Len(); got > files {
			t.Errorf("%s: %d open files", what, got)
		}
	}
	check("never appended", 2048, 0)
	if testing.Short() {
		closedStore(t, s)
		return
	}
	for l := range s.All() {
		appendValues(t, l, "x")
	}
	closedStore(t, s)
	goroutines, heap = runtime.NumGoroutine(), 0
	s = nil
	heap = heapBytes()
	began := time.Now()
	s = openedStore(t, cfg)
	t.Logf("%d logs opened in %v", n, time.Since(began))
	check("opened after a clean stop", 2048, 0)
	began = time.Now()
	closedStore(t, s)
	t.Logf("and closed in %v", time.Since(began))
}

func TestIdleFilesAreClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openedStore(t, storeConfig(vfs.NewMem(), "/a"))
		defer s.Close()
		s.Start()
		idle, busy, unsynced := createdLog(t, s, partition("t", 0)), createdLog(t, s, partition("t", 1)), createdLog(t, s, partition("t", 2))
		appendValues(t, unsynced, "c")
		appendValues(t, idle, "a")
		idle.RequestSync()
		for range 5 {
			appendValues(t, busy, "b")
			time.Sleep(idleFilesInterval / 2)
		}
		if open := []bool{isOpen(idle), isOpen(busy), isOpen(unsynced)}; !slices.Equal(open, []bool{false, true, true}) {
			t.Errorf("idle, busy and unsynced are open: %v", open)
		}
		if got := valuesOf(t, idle); !slices.Equal(got, []string{"a"}) {
			t.Errorf("read %q afterwards", got)
		}
	})
}

// isOpen reports whether the file cache holds the log file of the first segment. It looks at the
// field directly, because any call that could find out would count as a use of the file.
func isOpen(l *Log) bool {
	first := reflect.ValueOf((*l.segments.Load())[0].Segment).Elem()
	handle := first.FieldByName("file").FieldByName("handle").Addr().UnsafePointer()
	return (*atomic.Pointer[segment.Handle])(handle).Load() != nil
}

func heapBytes() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

func TestVolume(t *testing.T) {
	mem := vfs.NewMem()
	mem.SetCapacity(8 << 20)
	fsys := vfs.NewFault(mem)
	s := openedStore(t, storeConfig(fsys, "/a", "/b"))
	defer s.Close()
	if total, usable := s.Volume("/b"); total != 8<<20 || usable <= 0 || usable >= total {
		t.Errorf("%d of %d bytes are usable", usable, total)
	}
	fsys.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpUsage}, Err: errors.ErrUnsupported})
	if total, usable := s.Volume("/b"); total != -1 || usable != -1 {
		t.Errorf("%d of %d bytes, of a system that does not tell", usable, total)
	}
}

func TestDataDir(t *testing.T) {
	s := openedStore(t, storeConfig(vfs.NewMem(), "/a", "/b"))
	defer s.Close()
	for i, want := range []string{"/a", "/b", "/a"} {
		l := createdLog(t, s, partition("t", int32(i)))
		if l.DataDir() != want || filepath.Dir(l.Dir()) != want {
			t.Errorf("log %d is in %s, its directory in %s; want %s", i, l.DataDir(), l.Dir(), want)
		}
	}
}

// TestWhatACleanCloseVouchesFor: the registration of the broker that has written everything that is there. A crash after it is not
// undone by a later close in good order.
func TestWhatACleanCloseVouchesFor(t *testing.T) {
	eachStoreFS(t, func(t *testing.T, fsys vfs.FS, root string) {
		dirs := []string{filepath.Join(root, "a"), filepath.Join(root, "b")}
		open := func(dirs []string, want int64) *Store {
			t.Helper()
			s := openedStore(t, storeConfig(fsys, dirs...))
			if got := s.PreviousBrokerEpoch(); got != want {
				t.Fatalf("broker epoch %d, want %d", got, want)
			}
			return s
		}
		s := open(dirs, -1)
		for n := range int32(2) {
			appendValues(t, createdLog(t, s, partition("t", n)), "x")
		}
		s.SetBrokerEpoch(7)
		closedStore(t, s)
		closedStore(t, open(dirs, 7)) // before it could register
		s = open(dirs, 7)
		s.SetBrokerEpoch(9)
		killed(s)
		closedStore(t, open(dirs, -1)) // before it could register
		s = open(dirs, -1)
		s.SetBrokerEpoch(12)
		closedStore(t, s)
		closedStore(t, open(append(dirs, filepath.Join(root, "new")), 12))
		// Another disk with the same meta.properties, and nothing else.
		swapped := filepath.Join(root, "new")
		if err := fsys.Remove(filepath.Join(swapped, cleanShutdownFile)); err != nil {
			t.Fatal(err)
		}
		killed(open(append(dirs, swapped), -1))
		s = open(dirs, -1)
		s.SetBrokerEpoch(12)
		closedStore(t, s)
		s = open(dirs[:1], 12)
		s.SetBrokerEpoch(13)
		closedStore(t, s)
		closedStore(t, open(dirs, -1))
	})
}

// TestIndexMadeAgainIsCut: an index that a crash had taken the name of is made again by the next start, and one power cut more leaves none
// that is believed and not whole.
func TestIndexMadeAgainIsCut(t *testing.T) {
	for _, gone := range []string{segment.IndexSuffix, segment.TimeIndexSuffix} {
		mem := vfs.NewMem()
		s := openedStore(t, storeConfig(mem, "/a"))
		cfg := DefaultConfig()
		cfg.SegmentBytes = 400
		l, err := s.Create(partition("t", 0), testTopicID("t"), cfg)
		if err != nil {
			t.Fatal(err)
		}
		const records = 12
		for at := range int64(records) {
			mustAppend(t, l, batch(1000+at, 1, 20))
		}
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		s.checkpointRecoveryPoints()
		killed(s)
		if err := errors.Join(mem.Remove("/a/t-0/00000000000000000000"+gone), mem.SyncDir("/a/t-0")); err != nil {
			t.Fatal(err)
		}
		var cuts []*vfs.Mem
		fault := vfs.NewFault(mem)
		fault.SetHook(func(vfs.Event) {
			for range 30 {
				cuts = append(cuts, mem.CrashClone(vfs.SomeUnsynced, uint64(len(cuts))))
			}
		})
		s = openedStore(t, storeConfig(fault, "/a"))
		fault.SetHook(nil)
		killed(s)
		for n, disk := range cuts {
			after := openedStore(t, storeConfig(disk, "/a"))
			for want := range ids.Offset(records) {
				if o, _, _, _, err := after.Log(partition("t", 0)).OffsetForTimestamp(1000+int64(want), records); o != want || err != nil {
					t.Fatalf("without %s, cut %d of %d: the record at %d is found at %d, %v", gone, n, len(cuts), want, o, err)
				}
			}
			killed(after)
		}
	}
}
