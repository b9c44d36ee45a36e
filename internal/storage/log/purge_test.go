package log

import (
	"errors"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// expiredLog has a tombstone at offset 2 and an abort marker at offset 4, which the next cleaning may purge.
func expiredLog(t *testing.T) (*testEnv, *Log) {
	e, l := compactLog(t)
	mustAppend(t, l, kv("a=1", "b=1"))
	mustAppend(t, l, kv("a=-"))
	mustAppend(t, l, kv("x=x"))
	mustAppend(t, l, endTxn(7, false))
	seal(t, l)
	mustClean(t, l)
	more(t, l)
	time.Sleep(time.Minute)
	more(t, l)
	return e, l
}

func hasMarker(t *testing.T, l *Log) bool {
	for _, b := range readAll(t, l, 1<<20) {
		if b.Attributes().Control() && b.Count() > 0 {
			return true
		}
	}
	return false
}

func TestPurgeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, l := expiredLog(t)
		for _, step := range []struct {
			limit, purgedEnd  ids.Offset
			tombstone, marker bool
		}{
			{limit: 2, purgedEnd: 0, tombstone: true, marker: true},
			{limit: 4, purgedEnd: 3, marker: true},
			{limit: NoPurgeLimit, purgedEnd: 5},
		} {
			l.SetPurgeLimit(step.limit)
			mustClean(t, l)
			records := seen(t, l)
			tombstone := records[1] == "2 a=-"
			if tombstone != step.tombstone || hasMarker(t, l) != step.marker || l.PurgedEnd() != step.purgedEnd {
				t.Fatalf("want %+v; got %q, marker %v, purged below %d", step, records, hasMarker(t, l), l.PurgedEnd())
			}
			more(t, l)
		}
	})
}

func TestPurgeLimitStopsARunningCleaning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, l := expiredLog(t)
		limits := plenty()
		limits.freeBytes = func() int64 { // it is called while a segment is written
			l.SetPurgeLimit(0)
			return 1 << 40
		}
		if _, _, err := cleanOnce(l, limits); !errors.Is(err, errPurgeHeld) {
			t.Fatalf("the cleaning ended with %v", err)
		}
		wantVisible(t, l, "1 b=1", "2 a=-", "3 x=x", "5 x=x", "6 x=x")
	})
}

func mayLack(t *testing.T, l *Log, from ids.Offset) bool {
	t.Helper()
	s, err := l.Read(from, l.EndOffset(), 1<<20, true)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Release()
	lacks, err := l.MayLackTombstones(s, from)
	if err != nil {
		t.Fatal(err)
	}
	return lacks
}

func TestGapsCountOnlyBelowAPurge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, l := expiredLog(t)
		if mayLack(t, l, 2) {
			t.Error("a gap counts although nothing was purged")
		}
		mustClean(t, l)
		if !mayLack(t, l, 2) || !mayLack(t, l, 4) {
			t.Error("a purged tombstone or marker goes unnoticed")
		}
		if mayLack(t, l, 5) {
			t.Error("an overwritten value above the purges counts")
		}
	})
}

// A log cannot know which gaps were purges if they are older than the process, or were copied.
func TestGapsOfUnknownOriginCountAsPurges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, l := expiredLog(t)
		mustClean(t, l)
		_, copied := compactLog(t)
		for _, b := range readAll(t, l, 1<<20) {
			if _, err := copied.AppendAsFollower(b, nil); err != nil {
				t.Fatal(err)
			}
		}
		if !mayLack(t, copied, 2) {
			t.Error("a copy does not know of the purge")
		}
		e.closeClean(l)
		if !mayLack(t, e.mustOpen(compactConfig(), true), 2) {
			t.Error("a reopened log does not know of the purge")
		}
	})
}
