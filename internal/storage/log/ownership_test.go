package log

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const testUnique = "0123456789abcdef0123456789abcdef"

func writeForeign(t *testing.T, fsys vfs.FS, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		writeTestFile(t, fsys, filepath.Join(dir, name), "keep")
	}
}

func wantForeignKept(t *testing.T, fsys vfs.FS, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		if got := readTestFile(t, fsys, filepath.Join(dir, name)); got != "keep" {
			t.Errorf("%s holds %q, want it unchanged", name, got)
		}
	}
}

func TestForeignEntriesAreUntouched(t *testing.T) {
	files := []string{
		".gitkeep", ".DS_Store", ".snapshot/hourly", "@eaDir/x", "README.txt", "notes-delete", "notes-1",
		"backup-do-not-delete/ledger.txt", "plans-future/ledger.txt", "t-0.old-future/00000000000000000000.log",
		"t-0.old-delete/00000000000000000000.log", "t-0." + testUnique + "-delete/ledger.txt", "u-0." + testUnique + "-delete",
		"export-20260131/report.tmp", "export-20260131/users.deleted", "export-20260131/left",
		"export-2/00000000000000000001.csv", "Copy of t-0/00000000000000000000.log.deleted",
	}
	eachStoreFS(t, func(t *testing.T, fsys vfs.FS, root string) {
		dirs := []string{filepath.Join(root, "a"), filepath.Join(root, "b")}
		for _, dir := range dirs {
			writeForeign(t, fsys, dir, files...)
		}
		for range 2 { // the first start formats the directories
			var logged bytes.Buffer
			s := openedStore(t, loggedTo(storeConfig(fsys, dirs...), &logged))
			appendValues(t, createdLog(t, s, partition("t", 0)), "x")
			s.removeDue(testLongAfter)
			if s.AnyOffline() || len(s.Damaged()) > 0 || len(s.all(nil)) != 1 {
				t.Errorf("directories %+v, damaged %v, %d logs", s.Dirs(), s.Damaged(), len(s.all(nil)))
			}
			closedStore(t, s)
			for _, file := range files {
				entry, _, _ := strings.Cut(file, "/")
				if n := strings.Count(strings.ReplaceAll(logged.String(), `"`, ""), "name="+entry+"\n"); n != len(dirs) {
					t.Errorf("%s is logged %d times, want once for each directory", entry, n)
				}
			}
			for _, dir := range dirs {
				wantForeignKept(t, fsys, dir, files...)
			}
		}
	})
}

func TestCopiesOfAPartitionAreNotLogs(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, storeConfig(mem, "/a"))
	logs := []ids.TopicPartition{partition("t", 0), partition("t-0", 1)}
	for _, tp := range logs {
		appendValues(t, createdLog(t, s, tp), "x")
	}
	closedStore(t, s)
	// Without a recovery point, only its topic id shows that t-0-1 is no copy of t-0.
	if err := mem.Remove("/a/" + recoveryPointCheckpoint); err != nil {
		t.Fatal(err)
	}
	copies := []string{"saved-20260131", "t-0-2026-01-31", "t-0-20260131", "t-0.old-2"}
	for _, name := range copies {
		copyTestDir(t, mem, "/a/t-0", "/a/"+name)
	}
	s = openedStore(t, storeConfig(mem, "/a"))
	defer closedStore(t, s)
	if foreign := s.dirs[0].foreign; len(s.all(nil)) != len(logs) || !slices.Equal(foreign, copies) {
		t.Errorf("there are %d logs, and the foreign entries %v", len(s.all(nil)), foreign)
	}
}

func TestForeignFilesInAPartitionOutliveIt(t *testing.T) {
	files := []string{
		"notes.tmp", "users.deleted", "old.tmp/x", "00000000000000000000.log.bak", "00000000000000000007.log.gz",
		"00000000000000000000.dump.swap", "00000000000000000000.txt.cleaned",
	}
	eachStoreFS(t, func(t *testing.T, fsys vfs.FS, root string) {
		tp := partition("t", 0)
		s := openedStore(t, storeConfig(fsys, root))
		appendValues(t, createdLog(t, s, tp), "x")
		closedStore(t, s)
		dir := filepath.Join(root, "t-0")
		leftovers := []string{"00000000000000000009.log.deleted", "00000000000000000009.snapshot.tmp", "leader-epoch-checkpoint.tmp"}
		writeForeign(t, fsys, dir, append(leftovers, files...)...)

		var logged bytes.Buffer
		s = openedStore(t, loggedTo(storeConfig(fsys, root), &logged))
		defer closedStore(t, s)
		wantValues(t, s.Log(tp), "x")
		wantForeignKept(t, fsys, dir, files...)
		for _, name := range leftovers {
			if _, err := fsys.Stat(filepath.Join(dir, name)); err == nil {
				t.Errorf("the broker's own %s was not removed", name)
			}
		}
		if n := strings.Count(logged.String(), "notes.tmp"); n != 1 {
			t.Errorf("notes.tmp is logged %d times:\n%s", n, &logged)
		}

		if err := s.Delete(tp); err != nil {
			t.Fatal(err)
		}
		dir = filepath.Join(root, s.housekeeping.mu.removals[0].name)
		s.removeDue(testLongAfter)
		wantForeignKept(t, fsys, dir, files...)
		if left, err := fsys.List(dir); err != nil || len(left) != len(files) || s.AnyOffline() {
			t.Errorf("the deleted partition holds %v (%v); directories %+v", left, err, s.Dirs())
		}
	})
}

func TestPartitionDoesNotTakeAForeignName(t *testing.T) {
	for _, file := range []string{"t-0", "t-0/report.tmp"} {
		eachStoreFS(t, func(t *testing.T, fsys vfs.FS, root string) {
			tp := partition("t", 0)
			wantRejected := func(err error) {
				t.Helper()
				if !errors.Is(err, errNameTaken) || !errors.Is(err, kerr.KafkaStorageError) {
					t.Fatalf("with %s in the way: %v", file, err)
				}
			}
			moveAway := func() {
				if err := fsys.RemoveAll(filepath.Join(root, "t-0")); err != nil {
					t.Fatal(err)
				}
			}
			writeForeign(t, fsys, root, file)
			s := openedStore(t, storeConfig(fsys, root))
			defer closedStore(t, s)
			_, err := s.Create(tp, testTopicID("t"), DefaultConfig())
			wantRejected(err)
			moveAway()

			// The same if it appears while the broker runs.
			l := createdLog(t, s, tp)
			writeForeign(t, fsys, root, file)
			_, err = l.AppendAsLeader(storeBatch("x"), 0)
			wantRejected(err)
			if err := s.Delete(tp); err != nil {
				t.Fatal(err)
			}
			s.removeDue(testLongAfter)
			wantForeignKept(t, fsys, root, file)
			moveAway()
			appendValues(t, createdLog(t, s, tp), "x")
		})
	}
}

func TestUnreadableForeignDirectoryIsIgnored(t *testing.T) {
	fault := vfs.NewFault(vfs.NewMem())
	writeForeign(t, fault, "/a", "private-1/x")
	fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpList}, Path: "private-1", Err: syscall.EACCES})
	s := openedStore(t, storeConfig(fault, "/a"))
	defer closedStore(t, s)
	if len(s.Found()) > 0 {
		t.Errorf("found %s", s.Found()[0].Dir())
	}
}

// The checkpoint proves that the directory is a log's, so the loss of its files is reported.
func TestEmptiedPartitionIsNotForeign(t *testing.T) {
	mem, tp := vfs.NewMem(), partition("t", 0)
	s := openedStore(t, storeConfig(mem, "/a"))
	appendValues(t, createdLog(t, s, tp), "x")
	closedStore(t, s)
	if err := mem.RemoveAll("/a/t-0"); err != nil {
		t.Fatal(err)
	}
	writeForeign(t, mem, "/a/t-0", ".DS_Store")
	s = openedStore(t, storeConfig(mem, "/a"))
	defer closedStore(t, s)
	if err := s.Damaged()[tp]; !errors.Is(err, ErrCorruptBelowRecovery) {
		t.Errorf("got %v, want a damaged log", err)
	}
}

func TestEmptyCheckpointsHaveNoEntries(t *testing.T) {
	mem, tp := vfs.NewMem(), partition("t", 0)
	s := openedStore(t, storeConfig(mem, "/a"))
	appendValues(t, createdLog(t, s, tp), "x", "y")
	closedStore(t, s)
	for _, name := range []string{
		recoveryPointCheckpoint, logStartCheckpoint, highWatermarkCheckpoint, cleanedCheckpoint,
		"t-0/" + epoch.CheckpointFile, "idle-0/" + epoch.CheckpointFile, "idle-0/00000000000000000000.log",
	} {
		writeTestFile(t, mem, "/a/"+name, "")
	}
	s = openedStore(t, storeConfig(mem, "/a"))
	defer closedStore(t, s)
	if damaged := s.Damaged(); len(damaged) > 0 {
		t.Fatal(damaged)
	}
	wantValues(t, s.Log(partition("idle", 0)))
	wantValues(t, s.Log(tp), "x", "y")
	if got := s.Log(tp).LatestEpoch(); got != 3 {
		t.Errorf("latest epoch %d, want 3 from the batches", got)
	}
}
