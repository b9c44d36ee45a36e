package log

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/storage/vfs"
)

// A topic that is made again soon after its deletion waits for the disk once, not for each of its partitions.
func TestMadeAgain(t *testing.T) {
	const partitions = 50
	fsys := vfs.NewFault(vfs.NewMem())
	s := openedStore(t, storeConfig(fsys, "/data"))
	for i := range int32(partitions) {
		appendValues(t, createdLog(t, s, partition("t", i)), "x")
	}
	if err := s.CheckpointHighWatermarks(); err != nil {
		t.Fatal(err)
	}
	for i := range int32(partitions) {
		if err := s.Delete(partition("t", i)); err != nil {
			t.Fatal(err)
		}
	}
	syncs := 0
	fsys.SetHook(func(e vfs.Event) {
		if e.Op == vfs.OpSync || e.Op == vfs.OpSyncDir {
			syncs++
		}
	})
	for i := range int32(partitions) {
		if l := createdLog(t, s, partition("t", i)); l.EndOffset() != 0 {
			t.Errorf("%v has %d records", l.TopicPartition(), l.EndOffset())
		}
	}
	fsys.SetHook(nil)
	if syncs > 10 {
		t.Errorf("%d syncs", syncs)
	}
	closedStore(t, s)
}

// TestDeletionDuringASync waits neither for the disk nor has a new log of the name meet what the sync still does.
func TestDeletionDuringASync(t *testing.T) {
	fault, tp := vfs.NewFault(vfs.NewMem()), partition("t", 0)
	s := openedStore(t, storeConfig(fault, "/a"))
	l := createdLog(t, s, tp)
	appendValues(t, l, "old")
	var once sync.Once
	hookDone := make(chan struct{})
	fault.SetHook(func(e vfs.Event) {
		if e.Op != vfs.OpSync || !strings.HasPrefix(e.Name, l.Dir()+"/") {
			return
		}
		once.Do(func() {
			defer close(hookDone)
			deleted := make(chan error, 1)
			go func() { deleted <- s.Delete(tp) }()
			select {
			case err := <-deleted:
				if at := whereIs(t, s, tp); err != nil || len(at) != 1 || !strings.HasSuffix(at[0], deleteSuffix) {
					t.Errorf("deleted: %v, and there is %v", err, at)
				}
			case <-time.After(time.Minute):
				t.Error("the deletion waits for the sync")
				return
			}
			if err := s.dirs[0].cleanUpStale(); err != nil {
				t.Error(err)
			}
			s.chargeWait(time.Now().Add(-time.Hour)) // a creation has no time left
			if _, err := s.Create(tp, testTopicID("t"), DefaultConfig()); !errors.Is(err, errCleanupPending) {
				t.Errorf("created while the former log is synced: %v", err)
			}
		})
	})
	if err := l.Sync(); !errors.Is(err, errLogClosed) {
		t.Fatalf("Sync: %v", err)
	}
	<-hookDone // Sync returns as soon as Delete closes the log, and Create must not overlap Delete
	l, err := createPatiently(s, tp)
	if err != nil {
		t.Fatal(err)
	}
	appendValues(t, l, "new")
	closedStore(t, s)
	s = openedStore(t, storeConfig(fault, "/a"))
	wantValues(t, s.Log(tp), "new")
	closedStore(t, s)
}
