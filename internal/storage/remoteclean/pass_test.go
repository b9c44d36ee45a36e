package remoteclean

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/compact"
	"github.com/moldau/moldau/internal/storage/objstore"
)

func TestDeletedKeyLeavesAnIdleLog(t *testing.T) {
	f := newFixture(t)
	f.write(noProducer, "alice=secret", "bob=1")
	f.write(noProducer, "alice=")
	f.uploadEach(1, 1)
	f.nowMs = 1_000_001
	f.pass()
	f.expect("bob=1 alice=")
	// The horizon is rounded up to a multiple of 100.
	want := bucket.Compaction{Cleaned: 3, Purged: 2, PurgeDueMs: 1_000_900}
	if f.manifest.Compaction != want || f.dueMs() != want.PurgeDueMs || f.isStored("secret") {
		t.Fatalf("got %+v, due at %d; want %+v, and the value gone", f.manifest.Compaction, f.dueMs(), want)
	}
	f.nowMs = want.PurgeDueMs - 1
	f.pass()
	f.expect("bob=1 alice=")
	f.settle()
	f.expect("bob=1")
	if f.manifest.Compaction != (bucket.Compaction{Cleaned: 3, Purged: 3}) || f.isStored("alice") {
		t.Fatalf("got %+v; want everything purged, and the key gone", f.manifest.Compaction)
	}
}

func TestLinkedLogIsCompactedOnlyBelowItsLimit(t *testing.T) {
	f := newFixture(t)
	f.cfg.Linked = true
	for _, pair := range []string{"a=1", "b=1", "a=2", "b=2"} {
		f.write(noProducer, pair)
	}
	f.upload()
	if due := f.dueMs(); due != math.MaxInt64 {
		t.Fatalf("a pass is due at %d", due)
	}
	f.cfg.LinkCompacted = 3
	f.settle()
	f.expect("b=1 a=2 b=2")
	f.cfg.Linked = false
	f.cfg.MinCleanableRatio = 0
	f.settle()
	f.expect("a=2 b=2")
}

func TestAbandonedPassLeavesThePurgeDue(t *testing.T) {
	f := newFixture(t)
	f.cfg.SegmentBytes = 30
	f.write(noProducer, "bob=1")
	f.write(noProducer, "alice=")
	f.uploadEach(1, 1)
	f.pass()
	f.nowMs = f.dueMs()
	if done, err := f.step(NewPass(f.cfg, f.nowMs)); done || err != nil {
		t.Fatalf("the first step ended the pass: %v", err)
	}
	f.settle()
	f.expect("bob=1")
}

func TestOnlyChangedAndSmallSegmentsAreWritten(t *testing.T) {
	f := newFixture(t)
	f.cfg.SegmentBytes = 1000
	large := strings.Repeat("x", 600)
	for _, pair := range []string{"a=" + large, "b=1", "c=1", "d=" + large, "e=1", "f=" + large, "f=" + large} {
		f.write(noProducer, pair)
		f.upload()
		f.nowMs++
	}
	before := f.segments()
	f.pass()
	after := f.segments()
	if len(after) != 6 || after[0] != before[0] || after[2] != before[3] || after[3] != before[4] || after[5] != before[6] {
		t.Fatalf("the segments\n%+v became\n%+v", before, after)
	}
	if merged := after[1]; merged.Records != 2 || merged.UploadedMs != before[2].UploadedMs {
		t.Errorf("the merged segment is %+v", merged)
	}
	if emptied := after[4]; emptied.Bytes != record.HeaderBytes {
		t.Errorf("the emptied segment is %+v", emptied)
	}
	f.pass()
	if merged := f.segments()[3]; merged.Base != before[4].Base || merged.End != before[5].End {
		t.Errorf("the emptied segment was not merged: %+v", merged)
	}
	puts := f.faulty.Count(objstore.OpPut)
	f.pass()
	if n := f.faulty.Count(objstore.OpPut) - puts; n != 0 {
		t.Errorf("a pass over a clean log wrote %d objects", n)
	}
}

func TestMergeSpanLetsOldSegmentsExpire(t *testing.T) {
	f := newFixture(t)
	f.cfg.MergeSpanMs = 250
	for i := range 9 {
		f.write(noProducer, fmt.Sprintf("%d=v", i))
		f.upload()
		f.pass()
		f.nowMs += 100
	}
	if got := f.segments(); len(got) != 3 || got[0].End != 3 || got[1].End != 6 {
		t.Fatalf("got %+v, want three segments of three records", got)
	}
}

// The segment in the middle lists the aborted transaction, and is never written again. That entry
// must not apply to the producer's next transaction once the marker is gone.
func TestIndexOutlivesItsAbortMarker(t *testing.T) {
	f := newFixture(t)
	f.cfg.SegmentBytes = 100
	f.write(1, "a=aborted")
	f.write(noProducer, "b=1")
	f.write(noProducer, "c=1")
	f.endTxn(1, false)
	f.write(1, "d=committed")
	f.endTxn(1, true)
	f.uploadEach(2, 1, 3)
	f.pass() // removes the aborted record
	f.pass() // gives the marker its horizon
	f.settle()
	if markers := f.read().markers; !slices.Equal(markers, []ids.Offset{5}) {
		t.Fatalf("the markers are at %v, want only the commit", markers)
	}
	f.pass()
	f.expect("b=1 c=1 d=committed")
}

func TestTransactionWaitsForItsMarker(t *testing.T) {
	f := newFixture(t)
	f.write(noProducer, "a=old")
	f.write(1, "a=new")
	f.endTxn(1, true)
	f.uploadEach(1, 1)
	f.cfg.MaxCompactionLagMs = 1
	f.settle()
	f.expect("a=old a=new")
	f.upload()
	f.settle()
	f.expect("a=new")
}

func TestWaitingMarkerHoldsReplicasUntilATombstoneIsPurged(t *testing.T) {
	f := newFixture(t)
	f.write(1, "a=1")
	f.endTxn(1, true)
	f.write(noProducer, "a=2", "b=")
	f.upload()
	f.pass() // removes a=1, and gives the tombstone its horizon
	f.nowMs += 400
	f.pass() // gives the marker its horizon
	if f.manifest.Purged != 2 {
		t.Fatalf("got %+v, want the tombstone's batch to hold the purges", f.manifest.Compaction)
	}
	f.nowMs += 400
	f.pass()
	if f.manifest.Purged != 4 || len(f.read().markers) != 1 {
		t.Fatalf("got %+v, want the tombstone purged while the marker waits", f.manifest.Compaction)
	}
	f.endTxn(2, false)
	f.upload()
	f.pass()
	if f.manifest.Purged != 4 || f.manifest.Cleaned != 5 {
		t.Fatalf("got %+v, want the new marker to hold the purges", f.manifest.Compaction)
	}
}

func TestFullMap(t *testing.T) {
	f := newFixture(t)
	f.cfg.MapBytes = 3 * compact.KeyEntryBytes // two keys
	f.write(noProducer, "a=1", "b=1", "c=1", "a=2", "c=2")
	f.write(noProducer, "d=1", "e=1", "b=")
	f.upload()
	for _, want := range []ids.Offset{2, 5, 7} {
		f.pass()
		if f.manifest.Cleaned != want {
			t.Fatalf("the pass ended at %d, want %d", f.manifest.Cleaned, want)
		}
	}
	f.settle()
	f.expect("a=2 c=2 d=1 e=1")
}

// A consumer that has read the old value needs delete.retention.ms from its removal on.
func TestUnmappedTombstoneGetsNoHorizon(t *testing.T) {
	f := newFixture(t)
	f.cfg.MapBytes = 3 * compact.KeyEntryBytes
	f.write(noProducer, "a=1", "b=1")
	f.write(noProducer, "a=2", "c=1", "b=")
	f.upload()
	f.pass()
	f.nowMs += 10 * f.cfg.DeleteRetentionMs
	f.cfg.MapBytes = 1 << 10
	f.pass()
	f.expect("a=2 c=1 b=")
}

func TestRecordsBelowTheStartAreErased(t *testing.T) {
	f := newFixture(t)
	f.write(noProducer, "a=secret")
	f.write(noProducer, "b=secret", "c=1")
	f.upload()
	f.trim(2)
	f.pass()
	f.expect("c=1")
	if f.isStored("secret") {
		t.Fatal("deleted records are still in the bucket")
	}
}

func TestStepsAreBounded(t *testing.T) {
	for name, c := range map[string]struct {
		codec              record.Codec
		valueBytes, counts int
		readsMax           int
	}{
		"full segments":        {codec: record.None, valueBytes: 10_000, counts: 20, readsMax: 2},
		"batches that inflate": {codec: record.Zstd, valueBytes: 100_000, counts: 20, readsMax: 1},
		"tiny segments":        {codec: record.None, valueBytes: 1, counts: 600, readsMax: 129},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.codec = c.codec
			f.cfg.SegmentBytes = 10_000
			for i := range c.counts {
				f.write(noProducer, fmt.Sprintf("%d=%s", i%7, strings.Repeat("x", c.valueBytes)))
			}
			f.uploadEach(slices.Repeat([]int{1}, c.counts)...)
			p := NewPass(f.cfg, f.nowMs)
			for done := false; !done; {
				read := map[string]bool{}
				f.faulty.SetHook(func(op objstore.Op, key string) objstore.Fault {
					if op == objstore.OpGetRange {
						read[key] = true
					}
					return objstore.Fault{}
				})
				var err error
				done, err = f.step(p)
				f.must(err)
				if len(read) > c.readsMax {
					t.Fatalf("a step read %d segments, want at most %d", len(read), c.readsMax)
				}
			}
			f.check()
			if removed := p.Stats().Removed; removed != int64(c.counts-7) {
				t.Errorf("%d records were removed, want all but 7 of %d", removed, c.counts)
			}
		})
	}
}

func TestLargeOutputIsSplit(t *testing.T) {
	f := newFixture(t)
	f.cfg.SegmentBytes = 200
	for i := range 20 {
		f.write(noProducer, fmt.Sprintf("%d=", i))
	}
	f.upload()
	f.pass()
	for _, s := range f.segments() {
		if s.Bytes > 250 {
			t.Fatalf("the segment %+v is too large", s)
		}
	}
}

func TestDeleteHorizonCountsFromItsStep(t *testing.T) {
	f := newFixture(t)
	f.write(noProducer, "a=1")
	f.write(noProducer, "a=")
	f.upload()
	p := NewPass(f.cfg, f.nowMs)
	f.nowMs += 10 * f.cfg.DeleteRetentionMs
	_, err := f.step(p)
	f.must(err)
	if want := f.nowMs + f.cfg.DeleteRetentionMs; f.manifest.PurgeDueMs != want {
		t.Errorf("the tombstone is kept until %d, want %d", f.manifest.PurgeDueMs, want)
	}
}

func TestPassStopsIfAStepWasNotCommitted(t *testing.T) {
	f := newFixture(t)
	f.cfg.SegmentBytes = 30
	f.write(noProducer, "a=1")
	f.write(noProducer, "a=")
	f.uploadEach(1, 1)
	p := NewPass(f.cfg, f.nowMs)
	for {
		done, err := p.Step(t.Context(), f.edit(), f.nowMs)
		if errors.Is(err, errStepLost) {
			return
		}
		if done || err != nil {
			t.Fatalf("the pass ended with %v", err)
		}
	}
}

func TestPassStopsAtDamage(t *testing.T) {
	f := newFixture(t)
	f.write(noProducer, "a=1", "a=2")
	f.upload()
	key := f.manifest.Partition.SegmentKey(f.segments()[0])
	content := f.memory.Content(key)
	content[7]++ // the base offset, which the batch's own checksum does not cover
	f.memory.Overwrite(key, content)
	if _, err := f.step(NewPass(f.cfg, f.nowMs)); !errors.Is(err, bucket.ErrDamaged) || !strings.Contains(err.Error(), key) {
		t.Fatalf("got %v, want an error that names the damaged object", err)
	}
}

func TestThrottleSeesEveryByte(t *testing.T) {
	f := newFixture(t)
	f.write(noProducer, "a=1", "a=2")
	f.upload()
	var throttled int64
	f.cfg.Throttle = func(_ context.Context, bytes int64) error {
		throttled += bytes
		return nil
	}
	before := f.segments()[0].Bytes
	f.pass()
	if want := 2*before + f.segments()[0].Bytes; throttled != want {
		t.Fatalf("the throttle saw %d bytes, want %d", throttled, want)
	}
}
