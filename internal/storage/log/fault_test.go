package log

import (
	"errors"
	"fmt"
	"strings"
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

// faultLog is a log with small segments over a disk that fails when told to.
func faultLog(t *testing.T) (*testEnv, *vfs.Fault, *Log) {
	cfg := DefaultConfig()
	cfg.SegmentBytes, cfg.IndexIntervalBytes = 1500, 150
	f := vfs.NewFault(vfs.NewMem())
	e := newTestEnv(t, f)
	return e, f, e.create(cfg)
}

// A disk that runs full in the middle of a write refuses that batch, keeps what there was, and
// takes batches again when there is room. The producer may send the refused batch once more.
func TestDiskFullRefusesOneBatch(t *testing.T) {
	e, f, l := faultLog(t)
	mustAppend(t, l, idempotent(7, 0, 2))
	full := f.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpWrite}, Path: "*.log", Err: syscall.ENOSPC, Partial: true})
	for range 3 {
		_, err := l.AppendAsLeader(idempotent(7, 2, 2), 0)
		if !errors.Is(err, kerr.KafkaStorageError) || !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
	}
	if l.Err() != nil || e.dirErr != nil {
		t.Fatalf("a full disk took the log offline: %v, %v", l.Err(), e.dirErr)
	}
	if got := offsetsOf(readAll(t, l, 1<<20)); got != "0-1" {
		t.Fatalf("the log holds %s", got)
	}
	full.Remove()
	if a := mustAppend(t, l, idempotent(7, 2, 2)); a.Duplicate || a.BaseOffset != 2 {
		t.Fatalf("the refused batch went to %+v", a)
	}
	l.closeAbrupt()
	if got := offsetsOf(readAll(t, e.mustOpen(l.Config(), false), 1<<20)); got != "0-1 2-3" {
		t.Fatalf("the log holds %s", got)
	}
}

// Whichever operation of an append, a roll included, finds the disk full: the batch is refused,
// and the next one that is accepted continues the log.
func TestDiskFullAtEveryOperation(t *testing.T) {
	ops := []vfs.Op{vfs.OpCreate, vfs.OpOpenReadWrite, vfs.OpWrite, vfs.OpMkdirAll, vfs.OpRename}
	for skip := 0; ; skip++ {
		e, f, l := faultLog(t)
		fault := f.Inject(vfs.Rule{Ops: ops, Skip: skip, Times: 1, Err: syscall.ENOSPC})
		want := ""
		for i := range 30 {
			b := batch(1000, 2, 50)
			a, err := l.AppendAsLeader(b, 0)
			if err != nil {
				if !errors.Is(err, kerr.KafkaStorageError) || l.Err() != nil {
					t.Fatalf("operation %d, append %d: %v, log %v", skip, i, err, l.Err())
				}
				continue
			}
			want += fmt.Sprintf("%d-%d ", a.BaseOffset, a.LastOffset)
		}
		if fault.Hits() == 0 {
			if skip < 10 {
				t.Fatalf("only %d operations", skip)
			}
			return
		}
		check := func(l *Log) {
			t.Helper()
			if got := offsetsOf(readAll(t, l, 1<<20)) + " "; got != want {
				t.Fatalf("operation %d: the log holds %s, accepted were %s", skip, got, want)
			}
		}
		check(l)
		if _, err := l.syncFiles(); err != nil {
			t.Fatalf("operation %d: %v", skip, err)
		}
		l.closeAbrupt()
		check(e.mustOpen(l.Config(), false))
	}
}

// Any other failure of a write says that the disk cannot be relied on.
func TestWriteErrorTakesTheDirectoryOffline(t *testing.T) {
	e, f, l := faultLog(t)
	mustAppend(t, l, batch(1000, 2, 50))
	f.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpWrite}, Path: "*.log", Err: syscall.EIO, Times: 1})
	for range 2 {
		if _, err := l.AppendAsLeader(batch(1000, 2, 50), 0); !errors.Is(err, kerr.KafkaStorageError) || !errors.Is(err, syscall.EIO) {
			t.Fatal(err)
		}
	}
	if !errors.Is(e.dirErr, syscall.EIO) {
		t.Fatalf("the directory's owner was told %v", e.dirErr)
	}
	if _, err := l.Read(0, 2, 1000, true); !errors.Is(err, kerr.KafkaStorageError) {
		t.Fatalf("reading an offline log: %v", err)
	}
}

// A failed sync is never tried again, be it for want of room: the kernel may have dropped the page.
func TestSyncErrorIsFinal(t *testing.T) {
	for _, cause := range []error{syscall.EIO, syscall.ENOSPC} {
		e, f, l := faultLog(t)
		mustAppend(t, l, batch(1000, 2, 50))
		done := make(chan error)
		go func() { done <- l.Sync() }()
		f.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpSync}, Path: "*.log", Err: cause, Times: 1})
		if _, err := l.syncFiles(); !errors.Is(err, cause) {
			t.Fatal(err)
		}
		if err := <-done; !errors.Is(err, kerr.KafkaStorageError) {
			t.Fatalf("Sync returned %v", err)
		}
		if end, err := l.syncFiles(); err == nil || end != 0 || e.dirErr == nil {
			t.Fatalf("after a failed sync: durable end %d, %v, directory %v", end, err, e.dirErr)
		}
	}
}

// rolledUnsynced returns a log of three segments. The syncs that the rolls asked for are held up until release: what comes before that is for
// them.
func rolledUnsynced(t *testing.T, fault *vfs.Fault) (s *Store, l *Log, release func()) {
	s = openedStore(t, crashConfig(fault))
	l, err := s.Create(partition("t", 0), testTopicID("t"), crashLogConfig())
	if err != nil {
		t.Fatal(err)
	}
	gate := make(chan struct{})
	fault.SetHook(func(e vfs.Event) {
		if e.Op == vfs.OpSync || e.Op == vfs.OpSyncDir || e.Op == vfs.OpSyncFS {
			<-gate
		}
	})
	for n := int32(0); len(*l.segments.Load()) < 3; n++ {
		mustAppend(t, l, idempotent(7, n, 1))
	}
	return s, l, func() { close(gate) }
}

// Want of descriptors, or of room for a producer snapshot, keeps a sync from being made. It is made soon after, and nothing is lost.
func TestSyncThatCannotBeginIsMadeLater(t *testing.T) {
	for name, rule := range map[string]vfs.Rule{
		"index":     {Ops: []vfs.Op{vfs.OpOpenReadWrite}, Path: "*.index", Err: syscall.EMFILE},
		"directory": {Ops: []vfs.Op{vfs.OpSyncDir}, Err: syscall.ENFILE},
		"snapshot":  {Ops: []vfs.Op{vfs.OpCreate}, Path: "*.snapshot.tmp", Err: syscall.ENOSPC},
	} {
		t.Run(name, func(t *testing.T) {
			fault := vfs.NewFault(vfs.NewMem())
			s, l, release := rolledUnsynced(t, fault)
			(*l.segments.Load())[0].CloseFiles()
			rule.Times = 2
			injected := fault.Inject(rule)
			release()
			if err := l.Sync(); err != nil || injected.Hits() != 2 {
				t.Fatalf("%v; %d operations failed", err, injected.Hits())
			}
			killed(s)
			s = openedStore(t, crashConfig(fault))
			if end := s.Log(partition("t", 0)).EndOffset(); end != l.EndOffset() {
				t.Errorf("the log ends at %d after a crash, and was synced up to %d", end, l.EndOffset())
			}
			killed(s)
		})
	}
}

// Whoever waits for a sync is told that there is no room for long, and the log is not given up for that.
func TestSyncWaitsNotForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fault := vfs.NewFault(vfs.NewMem())
		s, l, release := rolledUnsynced(t, fault)
		none := fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpCreate}, Path: "*.snapshot.tmp", Err: syscall.ENOSPC})
		release()
		if err := l.Sync(); !errors.Is(err, ErrSyncWaits) || l.Err() != nil {
			t.Fatalf("%v, and the log says %v", err, l.Err())
		}
		none.Remove()
		time.Sleep(2 * syncRetry)
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		killed(s)
	})
}

// A log whose file got shorter behind its back says so instead of reading past a hole.
func TestShortFileIsDamage(t *testing.T) {
	e, _, l := faultLog(t)
	mustAppend(t, l, batch(1000, 2, 50))
	(*l.segments.Load())[0].CloseFiles()
	h, err := e.fs.OpenReadWrite((*l.segments.Load())[0].Path(segment.LogSuffix))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(h.Truncate(10), h.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Read(0, 2, 1000, true); !errors.Is(err, segment.ErrCorrupt) || !errors.Is(err, kerr.KafkaStorageError) {
		t.Fatal(err)
	}
	if e.dirErr != nil {
		t.Fatalf("one damaged file took the directory offline: %v", e.dirErr)
	}
}

// A truncation whose checkpoint found no room cuts nothing, and the next one writes it before it does.
func TestTruncationAfterOneWithoutRoom(t *testing.T) {
	e, _, l := faultLog(t)
	for range 20 {
		mustAppend(t, l, batch(1000, 2, 50))
	}
	if _, err := l.syncFiles(); err != nil {
		t.Fatal(err)
	}
	e.recovery = l.recoveryPoint()
	checkpoint := e.checkpointRecovery
	e.checkpointRecovery = func(*Log) error { return syscall.ENOSPC }
	if err := l.TruncateTo(11); !errors.Is(err, syscall.ENOSPC) || l.EndOffset() != 40 {
		t.Fatalf("%v, and the log ends at %d", err, l.EndOffset())
	}
	e.checkpointRecovery = checkpoint
	if err := l.TruncateTo(11); err != nil {
		t.Fatal(err)
	}
	l.closeAbrupt()
	if end := e.mustOpen(l.Config(), false).EndOffset(); end != 10 {
		t.Errorf("the log ends at %d", end)
	}
}

// droppedFilesLeft returns how many files of segments that have left the log wait for their removal.
func droppedFilesLeft(t *testing.T, l *Log) (n int) {
	t.Helper()
	names, err := l.env.fs.List(l.Dir())
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, segment.DeletedSuffix) {
			n++
		}
	}
	return n
}

// droppedLog is a log of which some segments have been dropped just now.
func droppedLog(t *testing.T) (*testEnv, *vfs.Fault, *Log) {
	e, f, l := faultLog(t)
	for range 40 {
		mustAppend(t, l, batch(time.Now().UnixMilli(), 2, 50))
	}
	l.SetHighWatermark(l.EndOffset())
	if err := l.AdvanceStart(40); err != nil {
		t.Fatal(err)
	}
	if n := droppedFilesLeft(t, l); n < 6 {
		t.Fatalf("only %d files wait", n)
	}
	return e, f, l
}

// What was dropped before the disk ran full is removed though the log start cannot be checkpointed.
func TestRetentionMakesRoomOnAFullDisk(t *testing.T) {
	e, _, l := droppedLog(t)
	e.checkpointStart = func(*Log) error { return syscall.ENOSPC }
	cfg := l.Config()
	cfg.RetentionBytes = 0
	l.SetConfig(cfg)
	if err := l.deleteOldSegments(noDelay()); !errors.Is(err, syscall.ENOSPC) || droppedFilesLeft(t, l) != 0 {
		t.Errorf("%v, and %d files are left", err, droppedFilesLeft(t, l))
	}
}

// Files that could not be removed for want of room are removed by the next retention.
func TestRemovalOfDroppedFilesGoesOn(t *testing.T) {
	_, f, l := droppedLog(t)
	f.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRemove}, Skip: 1, Times: 1, Err: syscall.EDQUOT})
	if err := l.deleteOldSegments(noDelay()); !errors.Is(err, syscall.EDQUOT) {
		t.Fatal(err)
	}
	if err := l.deleteOldSegments(noDelay()); err != nil || droppedFilesLeft(t, l) != 0 {
		t.Errorf("%v, and %d files are left", err, droppedFilesLeft(t, l))
	}
}

// A clock that is set back makes dropped files wait no longer than the delay from then on.
func TestClockSetBackKeepsNoDroppedFiles(t *testing.T) {
	_, _, l := droppedLog(t)
	back := time.Now().Add(-24 * time.Hour)
	delay := time.Duration(l.Config().FileDeleteDelayMs) * time.Millisecond
	for _, now := range []time.Time{back, back.Add(delay)} {
		if droppedFilesLeft(t, l) == 0 {
			t.Fatal("they were removed before the delay was over")
		}
		if err := l.deleteOldSegments(now); err != nil {
			t.Fatal(err)
		}
	}
	if n := droppedFilesLeft(t, l); n != 0 {
		t.Errorf("%d files are left", n)
	}
}

// idempotent returns a batch of n records of a producer from a sequence number on.
func idempotent(id ids.ProducerID, seq int32, n int) record.Batch {
	b := record.NewBuilder()
	b.ProducerID, b.ProducerEpoch, b.BaseSequence = id, 0, seq
	for range n {
		b.Append(1000, nil, make([]byte, 50))
	}
	return b.MustBuild()
}

// A truncation that finds no room, or no descriptor, half way takes the log offline, and leaves it alone before. The next start finds
// a log that is whole, and no longer than it was. A truncation that succeeds leaves nothing of what it cut off, however long the log grows.
func TestTruncationEndsHalfWay(t *testing.T) {
	for skip := 0; ; skip++ {
		e, f, l := faultLog(t)
		for i := range 20 {
			mustAppend(t, l, idempotent(7, int32(2*i), 2))
		}
		if _, err := l.syncFiles(); err != nil {
			t.Fatal(err)
		}
		e.recovery = l.recoveryPoint()
		fault := f.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpCreate, vfs.OpOpen, vfs.OpOpenReadWrite, vfs.OpWrite, vfs.OpTruncate, vfs.OpList, vfs.OpRename}, Path: "/data/t-0/*", Skip: skip, Times: 1, Err: syscall.ENOSPC})
		err := l.TruncateTo(11)
		if fault.Hits() == 0 {
			if err != nil || skip < 5 {
				t.Fatalf("after %d operations: %v", skip, err)
			}
			return
		}
		if end := l.EndOffset(); l.Err() == nil && (err != nil && end != 40 || err == nil && end != 10) {
			t.Errorf("operation %d: %v, and the log is online and ends at %d", skip, err, end)
		}
		if err := l.Err(); err != nil && e.dirErr == nil && (!errors.Is(err, segment.ErrCorrupt) || isExhausted(err)) {
			t.Errorf("operation %d: %v, which is nothing to fetch the log again for", skip, err)
		}
		cut := err == nil
		for i := 0; cut && l.EndOffset() < 60; i++ {
			mustAppend(t, l, idempotent(8, int32(3*i), 3))
		}
		want := l.EndOffset()
		l.closeAbrupt()
		if end := e.mustOpen(l.Config(), false).EndOffset(); cut && end != want || !cut && (end < 10 || end > 40) {
			t.Errorf("operation %d: the log ends at %d after the next start, and ended at %d", skip, end, want)
		}
	}
}

// A truncation that can neither rename nor remove what it cuts off has not succeeded.
func TestTruncationThatRemovesNothing(t *testing.T) {
	for _, o := range []ids.Offset{11, 0} {
		_, f, l := faultLog(t)
		for range 20 {
			mustAppend(t, l, batch(1000, 2, 50))
		}
		f.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRename, vfs.OpRemove}, Path: "*.log", Err: syscall.EDQUOT})
		if err := l.TruncateTo(o); !errors.Is(err, segment.ErrCorrupt) || l.Err() == nil {
			t.Errorf("truncation to offset %d: %v, and the log says %v", o, err, l.Err())
		}
	}
}
