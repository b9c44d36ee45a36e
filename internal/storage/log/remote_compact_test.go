package log

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/vfs"
)

func tieredCompactLog(t *testing.T, batches ...record.Batch) *Log {
	cfg := compactConfig()
	cfg.Tiered = true
	l := newTestEnv(t, vfs.NewMem()).create(cfg)
	l.env.sync.(*testEnv).serves = true
	for _, b := range batches {
		mustAppend(t, l, b)
	}
	seal(t, l)
	return l
}

func wantNoCleaning(t *testing.T, l *Log, why string) {
	t.Helper()
	if _, cleaned, err := cleanOnce(l, plenty()); cleaned || err != nil {
		t.Fatalf("%s: cleaned %v, %v", why, cleaned, err)
	}
}

func TestOnlyUploadedRecordsAreCompacted(t *testing.T) {
	txn := record.NewBuilder()
	txn.ProducerID, txn.ProducerEpoch, txn.BaseSequence, txn.Transactional = 1, 0, 0, true
	l := tieredCompactLog(t, kv("a=1"), kv("a=2"), kv("b=1"), kv("a=3"), kvOf(txn, "b=aborted"), endTxn(1, false), kv("b=2"))
	wantNoCleaning(t, l, "not attached")
	l.SetRemote(Remote{Attached: true})
	wantNoCleaning(t, l, "nothing is uploaded")
	l.SetRemote(Remote{Attached: true, End: 3, LastEpoch: 8})
	wantNoCleaning(t, l, "diverged")

	l.SetRemote(Remote{Attached: true, End: 3}) // inside the segment
	before, err := l.BytesFrom(3)
	noError(t, err)
	mustClean(t, l)
	wantVisible(t, l, "1 a=2", "2 b=1", "3 a=3", "6 b=2")
	if after, err := l.BytesFrom(3); after != before || err != nil {
		t.Fatalf("%d of the %d bytes that await their upload are left: %v", after, before, err)
	}
	wantNoCleaning(t, l, "nothing more is uploaded")

	l.SetRemote(Remote{Attached: true, End: 7})
	mustClean(t, l)
	wantVisible(t, l, "3 a=3", "6 b=2")
}

func TestTombstoneStaysUntilTheRemoteLogHasPurgedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := tieredCompactLog(t, kv("a=1"), kv("a=-"))
		r := Remote{Attached: true, Purged: 1}
		cleanAfter := func(pair string) {
			mustAppend(t, l, kv(pair))
			seal(t, l)
			r.End = l.EndOffset()
			l.SetRemote(r)
			mustClean(t, l)
		}
		cleanAfter("b=1")
		time.Sleep(time.Minute) // past the delete horizon
		cleanAfter("b=2")
		wantVisible(t, l, "1 a=-", "3 b=2")
		r.Purged = 2
		cleanAfter("b=3")
		wantVisible(t, l, "4 b=3")
	})
}

func TestStaleLogIsCleanedWhateverItsDirtyRatio(t *testing.T) {
	l := tieredCompactLog(t, kv("a=1"))
	cfg := l.Config()
	cfg.MinCleanableRatio = 1
	l.SetConfig(cfg)
	mustAppend(t, l, kv("a=-"))
	l.SetHighWatermark(l.EndOffset())
	due := func() bool {
		noError(t, l.rollIfStale(time.Now().UnixMilli()))
		noError(t, l.Sync())
		p, _, err := l.planCleaning(time.Now())
		noError(t, err)
		_, due := l.cleaningDue(&p)
		return due
	}
	l.SetRemote(Remote{Attached: true, End: 2})
	if due() || l.StaleBelow() != 0 || l.active().Base() != 1 {
		t.Fatal("the log is stale, due or rolled before the remote log is compacted")
	}
	l.SetRemote(Remote{Attached: true, End: 2, Compacted: 2})
	if !due() || l.StaleBelow() != 2 {
		t.Fatalf("the log is not due, or is stale below %d and not 2", l.StaleBelow())
	}
	mustClean(t, l)
	wantVisible(t, l, "1 a=-")
	if due() || l.StaleBelow() != 0 {
		t.Fatal("the log is stale or due after its cleaning")
	}
}

func TestTieringStopsARunningCleaning(t *testing.T) {
	for name, turnOn := range map[string]func(*Log){
		"by config": func(l *Log) {
			cfg := l.Config()
			cfg.Tiered = true
			l.SetConfig(cfg)
		},
		"by attachment": func(l *Log) { l.SetRemote(Remote{Attached: true}) },
	} {
		// It is turned on at each change to a file in turn, until the cleaning has been published.
		for at := 0; ; at++ {
			fault := vfs.NewFault(vfs.NewMem())
			l := newTestEnv(t, fault).create(compactConfig())
			mustAppend(t, l, kv("a=1"))
			mustAppend(t, l, kv("a=2"))
			seal(t, l)
			before := l.segments.Load()
			events, inTime := 0, false
			fault.SetHook(func(vfs.Event) {
				if events++; events == at+1 && l.segments.Load() == before {
					inTime = true
					turnOn(l)
				}
			})
			limits := plenty()
			limits.throttle = func(context.Context, int64) error { return nil }
			_, _, err := cleanOnce(l, limits)
			if !inTime {
				if err != nil || at < 5 {
					t.Fatalf("%s: a cleaning of %d steps: %v", name, at, err)
				}
				break
			}
			if !errors.Is(err, errCleaningStopped) {
				t.Fatalf("%s at step %d: %v", name, at, err)
			}
			wantVisible(t, l, "0 a=1", "1 a=2")
		}
	}
}
