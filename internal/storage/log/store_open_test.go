package log

import (
	"context"
	"errors"
	"path"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// A start that is told to stop does not read on, and the next one finds what it would have found.
func TestStoreGivesUpOpening(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, storeConfig(mem, "/a"))
	const logs = 20
	for i := range int32(logs) {
		l, err := s.Create(partition("t", i), testTopicID("t"), DefaultConfig())
		if err != nil {
			t.Fatal(err)
		}
		appendValues(t, l, "a", "b")
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
	}
	s.checkpointRecoveryPoints()
	killed(s)
	checkpoint := readTestFile(t, mem, "/a/"+recoveryPointCheckpoint)

	ctx, stop := context.WithCancelCause(t.Context())
	why := errors.New("a signal")
	fault := vfs.NewFault(mem)
	touched := make(map[string]bool)
	fault.SetHook(func(e vfs.Event) {
		if dir := path.Dir(e.Name); dir != "/a" && dir != "/" {
			touched[dir] = true
			stop(why)
		}
	})
	cfg := storeConfig(fault, "/a")
	cfg.RecoveryThreads = 1
	if _, err := OpenStore(ctx, cfg); !errors.Is(err, why) || len(touched) != 1 {
		t.Errorf("told to stop, it opened %d logs and returned %v", len(touched), err)
	}
	if got := readTestFile(t, mem, "/a/"+recoveryPointCheckpoint); got != checkpoint {
		t.Errorf("the recovery points were %q and are %q", checkpoint, got)
	}
	s = openedStore(t, storeConfig(mem, "/a"))
	defer killed(s)
	for i := range int32(logs) {
		if end := s.Log(partition("t", i)).EndOffset(); end != ids.Offset(2) {
			t.Errorf("log %d ends at %d", i, end)
		}
	}
}

// Who wants to know what was found asks before the store begins its work: logs that are deleted later are not kept in memory for that.
func TestFoundLogsAreLetGo(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, storeConfig(mem, "/a"))
	appendValues(t, createdLog(t, s, partition("t", 0)), "x")
	closedStore(t, s)
	s = openedStore(t, storeConfig(mem, "/a"))
	defer closedStore(t, s)
	found := len(s.Found())
	if s.Start(); found != 1 || len(s.Found()) != 0 {
		t.Errorf("found %d logs, and %d are kept", found, len(s.Found()))
	}
}
