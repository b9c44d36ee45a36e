package log

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// txnBatch returns two records of a producer's transaction.
func txnBatch(id ids.ProducerID, seq int32) record.Batch {
	b := record.NewBuilder()
	b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Transactional = id, 0, seq, true
	return b.Append(1000, nil, []byte("a")).Append(1000, nil, []byte("b")).MustBuild()
}

func endTxn(id ids.ProducerID, commit bool) record.Batch {
	return record.EndTxnMarker{ProducerID: id, Commit: commit}.Build(1000)
}

// lives runs check on a log, then on the same log after each way to stop it.
func lives(t *testing.T, e *testEnv, l *Log, check func(t *testing.T, l *Log)) *Log {
	t.Helper()
	t.Run("running", func(t *testing.T) { check(t, l) })
	for _, how := range []string{"closed", "killed", "power cut", "closed"} {
		switch how {
		case "closed":
			e.closeClean(l)
		case "killed":
			l.closeAbrupt()
		case "power cut":
			if _, err := l.syncFiles(); err != nil {
				t.Fatal(err)
			}
			l.closeAbrupt()
			mem := e.fs.(*vfs.Mem).CrashClone(vfs.NoUnsynced, 0)
			e.fs, e.files = mem, segment.NewFileCache(mem, 16)
		}
		l = e.mustOpen(l.Config(), how == "closed")
		t.Run(how, func(t *testing.T) { check(t, l) })
	}
	return l
}

// A transaction holds the last stable offset at its beginning until its marker lies below the
// high watermark. Aborted ones are in the transaction index, also of a marker in a later segment.
func TestTransactions(t *testing.T) {
	cfg := DefaultConfig()
	cfg.SegmentBytes = 300
	e := newTestEnv(t, vfs.NewMem())
	l := e.create(cfg)
	for _, b := range []record.Batch{
		txnBatch(1, 0),      // 0-1
		txnBatch(2, 0),      // 2-3
		batch(1000, 2, 10),  // 4-5
		endTxn(1, false),    // 6: aborts 0-1
		txnBatch(1, 2),      // 7-8
		endTxn(2, true),     // 9: commits 2-3
		batch(1000, 10, 10), // 10-19
		endTxn(1, false),    // 20: aborts 7-8
		txnBatch(3, 0),      // 21-22, stays open
		batch(1000, 1, 10),  // 23
	} {
		mustAppend(t, l, b)
	}
	if n := len(*l.segments.Load()); n < 3 {
		t.Fatalf("%d segments", n)
	}
	lives(t, e, l, func(t *testing.T, l *Log) {
		for _, c := range []struct{ hw, lso ids.Offset }{{24, 21}, {21, 21}} {
			l.SetHighWatermark(c.hw)
			if got := l.LastStableOffset(); got != c.lso {
				t.Errorf("high watermark %d: last stable offset %d, want %d", c.hw, got, c.lso)
			}
		}
		for _, c := range []struct {
			from, to ids.Offset
			want     string
		}{
			{0, 24, "[{1 0} {1 7}]"}, {0, 1, "[{1 0}]"}, {2, 4, "[{1 0}]"}, {7, 9, "[{1 7}]"}, {10, 12, "[{1 7}]"}, {21, 24, "[]"},
		} {
			got, err := l.AbortedTxns(c.from, c.to)
			if err != nil || fmt.Sprint(got) != c.want {
				t.Errorf("aborted in %d to %d: %v, %v, want %s", c.from, c.to, got, err, c.want)
			}
		}
		if n := len(l.ActiveProducers()); n != 3 {
			t.Errorf("%d producers", n)
		}
	})
}

// Until the marker itself is replicated its transaction is not stable.
func TestMarkerAboveHighWatermarkIsNotStable(t *testing.T) {
	e := newTestEnv(t, vfs.NewMem())
	l := e.create(DefaultConfig())
	mustAppend(t, l, txnBatch(1, 0))
	mustAppend(t, l, endTxn(1, true))
	for _, c := range []struct{ hw, lso ids.Offset }{{0, 0}, {2, 0}, {3, 3}} {
		l.SetHighWatermark(c.hw)
		if got := l.LastStableOffset(); got != c.lso {
			t.Errorf("high watermark %d: last stable offset %d, want %d", c.hw, got, c.lso)
		}
	}
}

// Where DeleteRecords passes the beginning of an open transaction, nothing below the log start is stable.
func TestOpenTransactionBelowTheLogStart(t *testing.T) {
	l := newTestEnv(t, vfs.NewMem()).create(DefaultConfig())
	for n := range int32(3) {
		mustAppend(t, l, txnBatch(1, 2*n))
	}
	l.SetHighWatermark(l.EndOffset())
	if err := l.AdvanceStart(2); err != nil {
		t.Fatal(err)
	}
	if lso := l.LastStableOffset(); lso != 2 {
		t.Errorf("the log begins at 2, its last stable offset is %d", lso)
	}
}

// A retry of one of the last five batches is answered with its first offsets, whatever
// happened to the broker between; a gap in the sequence is refused.
func TestDuplicatesAreKnownAfterRestart(t *testing.T) {
	cfg := DefaultConfig()
	cfg.SegmentBytes = 400
	e := newTestEnv(t, vfs.NewMem())
	l := e.create(cfg)
	for i := range 6 {
		mustAppend(t, l, idempotent(9, int32(2*i), 2))
	}
	end := l.EndOffset()
	lives(t, e, l, func(t *testing.T, l *Log) {
		a, err := l.AppendAsLeader(idempotent(9, 10, 2), 0)
		if err != nil || !a.Duplicate || a.BaseOffset != 10 || a.LastOffset != 11 {
			t.Errorf("the last batch once more: %+v, %v", a, err)
		}
		if _, err := l.AppendAsLeader(idempotent(9, 14, 2), 0); !errors.Is(err, kerr.OutOfOrderSequenceNumber) {
			t.Errorf("a gap in the sequence: %v", err)
		}
		if l.EndOffset() != end {
			t.Errorf("the log ends at %d", l.EndOffset())
		}
	})
}

// A producer that is silent is forgotten also where the broker never runs for as long as that takes.
func TestSilentProducersAreForgottenAcrossRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newTestEnv(t, vfs.NewMem())
		l := e.create(DefaultConfig())
		mustAppend(t, l, idempotent(9, 0, 2))
		time.Sleep(20 * time.Hour)
		e.closeClean(l)
		l = e.mustOpen(DefaultConfig(), true)
		time.Sleep(20 * time.Hour)
		l.expireProducers(time.Now())
		if n := len(l.ActiveProducers()); n != 0 {
			t.Errorf("%d producers are remembered after 40 hours", n)
		}
	})
}

// So it is where every record has been deleted since.
func TestDuplicatesOfDeletedRecordsAreKnownAfterRestart(t *testing.T) {
	e := newTestEnv(t, vfs.NewMem())
	l := e.create(DefaultConfig())
	mustAppend(t, l, idempotent(9, 0, 2))
	l.SetHighWatermark(2)
	if err := errors.Join(l.AdvanceStart(2), l.deleteOldSegments(time.Now())); err != nil {
		t.Fatal(err)
	}
	lives(t, e, l, func(t *testing.T, l *Log) {
		if a, err := l.AppendAsLeader(idempotent(9, 0, 2), 0); err != nil || !a.Duplicate || a.BaseOffset != 0 || l.EndOffset() != 2 {
			t.Errorf("the batch once more: %+v, %v; the log ends at %d", a, err, l.EndOffset())
		}
	})
}

// A producer that has been forgotten may go on with any sequence, also after a restart: what a snapshot before its last batches says is old.
func TestForgottenProducersStayForgotten(t *testing.T) {
	e := newTestEnv(t, vfs.NewMem())
	l := e.create(DefaultConfig())
	mustAppend(t, l, idempotent(9, 0, 2))
	l.SetHighWatermark(2)
	if err := l.AdvanceStart(2); err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, idempotent(9, 2, 2))
	l.expireProducers(noDelay())
	if err := l.deleteOldSegments(noDelay()); err != nil || len(l.ActiveProducers()) > 0 {
		t.Fatalf("%v; %d producers", err, len(l.ActiveProducers()))
	}
	e.closeClean(l)
	mustAppend(t, e.mustOpen(l.Config(), true), idempotent(9, 4, 2))
}

// A producer whose records came from a leader is as alive as one that wrote here: when this replica leads, its retries are known.
func TestFollowersDoNotForgetProducersThatWrite(t *testing.T) {
	e := newTestEnv(t, vfs.NewMem())
	l := e.create(DefaultConfig())
	b := idempotent(9, 0, 2)
	if _, err := l.AppendAsFollower(b, nil); err != nil {
		t.Fatal(err)
	}
	l.expireProducers(time.Now())
	if a, err := l.AppendAsLeader(idempotent(9, 0, 2), 1); err != nil || !a.Duplicate || a.BaseOffset != 0 {
		t.Errorf("the same batch once more: %+v, %v", a, err)
	}
}

// A truncation takes back what producers wrote: the same batch is no duplicate then.
func TestTruncationForgetsProducers(t *testing.T) {
	cfg := DefaultConfig()
	cfg.SegmentBytes = 400
	e := newTestEnv(t, vfs.NewMem())
	l := e.create(cfg)
	for i := range 6 {
		mustAppend(t, l, idempotent(9, int32(2*i), 2))
	}
	if err := l.TruncateTo(7); err != nil {
		t.Fatal(err)
	}
	if a := mustAppend(t, l, idempotent(9, 6, 2)); a.Duplicate || a.BaseOffset != 6 {
		t.Fatalf("after a truncation to offset 6: %+v", a)
	}
	mustAppend(t, l, txnBatch(5, 0))
	if err := l.TruncateTo(8); err != nil {
		t.Fatal(err)
	}
	l.SetHighWatermark(8)
	if lso := l.LastStableOffset(); lso != 8 {
		t.Fatalf("last stable offset %d after its transaction was cut off", lso)
	}
}

// A snapshot of the producers knows batches that a power cut then takes, as those of checkpoints did before syncs wrote them. The start after that
// removes it, and the next power cut does not bring it back into a log that has grown over its offset with other records.
func TestSnapshotOfLostBatchesStaysGone(t *testing.T) {
	mem := vfs.NewMem()
	e := newTestEnv(t, mem)
	l := e.create(DefaultConfig())
	mustAppend(t, l, idempotent(7, 0, 4))
	if _, err := l.syncFiles(); err != nil {
		t.Fatal(err)
	}
	recovery := l.recoveryPoint()
	mustAppend(t, l, idempotent(7, 4, 2))
	if err := l.mu.producers.Snapshot(l.EndOffset()).Write(mem, l.dir); err != nil || recovery != 4 {
		t.Fatalf("recovery point %d, %v", recovery, err)
	}
	mem = mem.CrashClone(vfs.NoUnsynced, 0)
	fault := vfs.NewFault(mem)
	e = newTestEnv(t, fault)
	e.recovery = recovery
	l = e.mustOpen(DefaultConfig(), false)
	mustAppend(t, l, batch(1000, 3, 10))
	disks := cutDuring(mem, fault, func() {
		if _, err := l.syncFiles(); err != nil {
			t.Fatal(err)
		}
	})
	for _, disk := range disks {
		e = newTestEnv(t, disk)
		e.recovery = recovery
		l = e.mustOpen(DefaultConfig(), false)
		if a := mustAppend(t, l, idempotent(7, 4, 2)); a.Duplicate {
			t.Fatalf("the retry of a lost batch is taken for a duplicate of offset %d", a.BaseOffset)
		}
	}
}

// Snapshots within a segment are there for what may be read again after a crash, and go once that cannot be.
func TestSnapshotsWithinSegmentsGo(t *testing.T) {
	e := newTestEnv(t, vfs.NewMem())
	l := e.create(DefaultConfig())
	for range 4 {
		for range 3 {
			mustAppend(t, l, batch(1000, 1, 10))
			if _, err := l.syncFiles(); err != nil {
				t.Fatal(err)
			}
			l.active().snapshotAt = -snapshotEveryBytes
			l.recoveryPoint()
		}
		mustAppend(t, l, batch(1000, 1, 10))
		seal(t, l)
	}
	left, err := producer.ListSnapshots(e.fs, l.dir)
	if want := []ids.Offset{4, 8, 12, 13, 14, 15, 16}; err != nil || !slices.Equal(left, want) {
		t.Errorf("snapshots at %v, want %v; %v", left, want, err)
	}
}

// A snapshot of the producers spares recovery to read what lies below it, but the transaction indexes
// that recovery makes again need those batches.
func TestAbortedTransactionsBelowASnapshotAreKnownAfterRecovery(t *testing.T) {
	e := newTestEnv(t, vfs.NewMem())
	cfg := DefaultConfig()
	cfg.SegmentBytes = 300
	l := e.create(cfg)
	mustAppend(t, l, txnBatch(1, 0))
	mustAppend(t, l, endTxn(1, false))
	for range 4 {
		mustAppend(t, l, batch(1000, 1, 100))
	}
	if _, err := l.syncFiles(); err != nil {
		t.Fatal(err)
	}
	if all, err := producer.ListSnapshots(e.fs, l.Dir()); err != nil || len(all) == 0 {
		t.Fatalf("snapshots %v, %v", all, err)
	}
	l.closeAbrupt()
	l = e.mustOpen(cfg, false)
	if got, err := l.AbortedTxns(0, l.EndOffset()); err != nil || len(got) != 1 || got[0] != (AbortedTxn{1, 0}) {
		t.Errorf("aborted: %v, %v", got, err)
	}
}

// Where the log ends at its recovery point after a crash, the transaction index may still have the marker of a batch that is lost. What is
// written at its offset is of another transaction.
func TestLostMarkerAbortsNothing(t *testing.T) {
	e := newTestEnv(t, vfs.NewMem())
	l := e.create(DefaultConfig())
	mustAppend(t, l, batch(1000, 1, 10))
	if _, err := l.syncFiles(); err != nil {
		t.Fatal(err)
	}
	e.recovery = l.recoveryPoint()
	kept := l.SizeBytes()
	mustAppend(t, l, txnBatch(1, 0))
	mustAppend(t, l, endTxn(1, false))
	l.closeAbrupt()
	f, err := e.fs.OpenReadWrite(l.active().Path(segment.LogSuffix))
	if err == nil {
		err = errors.Join(f.Truncate(kept), f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	l = e.mustOpen(l.Config(), false)
	mustAppend(t, l, txnBatch(1, 0))
	mustAppend(t, l, endTxn(1, true))
	if got, err := l.AbortedTxns(0, l.EndOffset()); err != nil || len(got) != 0 || l.EndOffset() != 4 {
		t.Errorf("aborted up to %d: %v, %v", l.EndOffset(), got, err)
	}
}

// A power cut leaves anything where the entry of an abort was not synced, and disks rot. What the log has is known again after the next start.
func TestDamagedTransactionIndexIsRebuilt(t *testing.T) {
	whole := "[{1 0} {2 3} {3 6}]"
	for _, c := range []struct {
		damage   string
		from, to int64
		by       byte
		synced   ids.Offset // below the recovery point
	}{
		{"zeros for the last entry", 2 * segment.AbortedTxnBytes, 3 * segment.AbortedTxnBytes, 0, 6},
		{"zeros for the only entries past the recovery point", segment.AbortedTxnBytes, 3 * segment.AbortedTxnBytes, 0, 3},
		{"zeros alone", 0, 3 * segment.AbortedTxnBytes, 0, 1},
		{"another version", segment.AbortedTxnBytes, segment.AbortedTxnBytes + 2, 1, 6},
		{"the same in an index that was synced whole", segment.AbortedTxnBytes, segment.AbortedTxnBytes + 2, 1, 9},
	} {
		t.Run(c.damage, func(t *testing.T) {
			e := newTestEnv(t, vfs.NewMem())
			l := e.create(DefaultConfig())
			for id := range ids.ProducerID(3) {
				mustAppend(t, l, txnBatch(id+1, 0))
				mustAppend(t, l, endTxn(id+1, false))
			}
			if _, err := l.syncFiles(); err != nil {
				t.Fatal(err)
			}
			e.recovery = c.synced
			l.closeAbrupt()
			f, err := e.fs.OpenReadWrite(l.active().Path(segment.TxnIndexSuffix))
			if err == nil {
				_, err = f.WriteAt(bytes.Repeat([]byte{c.by}, int(c.to-c.from)), c.from)
				err = errors.Join(err, f.Close())
			}
			if err != nil {
				t.Fatal(err)
			}
			l = e.mustOpen(l.Config(), false)
			if got, err := l.AbortedTxns(0, l.EndOffset()); err != nil || fmt.Sprint(got) != whole {
				t.Errorf("aborted: %v, %v, want %s", got, err, whole)
			}
		})
	}
}

// What a truncation took out of the transaction index does not come back with a power cut.
func TestTruncatedMarkerAbortsNothing(t *testing.T) {
	e := newTestEnv(t, vfs.NewMem())
	l := e.create(DefaultConfig())
	mustAppend(t, l, txnBatch(1, 0))
	mustAppend(t, l, endTxn(1, false))
	if _, err := l.syncFiles(); err != nil {
		t.Fatal(err)
	}
	if err := l.TruncateTo(0); err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, txnBatch(1, 0))
	mustAppend(t, l, endTxn(1, true))
	if _, err := l.syncFiles(); err != nil {
		t.Fatal(err)
	}
	e.recovery = l.recoveryPoint()
	l.closeAbrupt()
	mem := e.fs.(*vfs.Mem).CrashClone(vfs.NoUnsynced, 0)
	e.fs, e.files = mem, segment.NewFileCache(mem, 16)
	l = e.mustOpen(l.Config(), false)
	if got, err := l.AbortedTxns(0, l.EndOffset()); err != nil || len(got) != 0 || l.EndOffset() != 3 {
		t.Errorf("aborted up to %d: %v, %v", l.EndOffset(), got, err)
	}
}

// A read_committed fetch is told of the transactions in what it gets, and looks for the transaction index of a segment once.
func TestReadCommittedLooksNoFurther(t *testing.T) {
	fault := vfs.NewFault(vfs.NewMem())
	l := newTestEnv(t, fault).create(crashLogConfig())
	for seq := range int32(2) {
		mustAppend(t, l, txnBatch(1, 2*seq))
		mustAppend(t, l, endTxn(1, false))
		for n := len(*l.segments.Load()); len(*l.segments.Load()) < n+4; {
			mustAppend(t, l, batch(1000, 1, 100))
		}
	}
	l.SetHighWatermark(l.EndOffset())
	read := func(from ids.Offset, want string) {
		t.Helper()
		s, aborted, err := l.ReadCommitted(from, l.EndOffset(), 1<<20, true)
		if err != nil || fmt.Sprint(aborted) != want {
			t.Fatalf("from %d: aborted %v, %v, want %s", from, aborted, err, want)
		}
		s.Release()
	}
	read(0, "[{1 0}]")
	second := (*l.segments.Load())[1]
	read(second.Base(), "[]")
	looks := fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpOpen}, Path: second.Path(segment.TxnIndexSuffix), Err: fs.ErrNotExist})
	read(second.Base(), "[]")
	if looks.Hits() > 0 {
		t.Error("a transaction index that there is not was looked for again")
	}
}
