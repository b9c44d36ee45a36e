package remoteclean

import (
	"fmt"
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// uploadKeys uploads n segments of the same size, each with a new key.
func (f *fixture) uploadKeys(n int, timestamp int64) {
	for range n {
		f.writeAt(timestamp, noProducer, fmt.Sprintf("%06d=v", f.end))
	}
	f.uploadEach(slices.Repeat([]int{1}, n)...)
}

func TestDueMs(t *testing.T) {
	const now = 1_000_000
	for name, c := range map[string]struct {
		dirty                     int // segments, after four clean ones
		timestamp, minLag, maxLag int64
		want                      int64
	}{
		"clean":                    {maxLag: 1, want: never},
		"at the ratio":             {dirty: 4, timestamp: now, maxLag: never, want: never},
		"above the ratio":          {dirty: 5, timestamp: now, maxLag: never, want: 0},
		"minimum lag":              {dirty: 5, timestamp: now - 10, minLag: 100, maxLag: never, want: now + 90},
		"minimum lag in year 9999": {dirty: 5, timestamp: 1 << 50, minLag: 100, maxLag: never, want: now + 100},
		"endless minimum lag":      {dirty: 5, timestamp: now, minLag: never, maxLag: never, want: never},
		"maximum lag":              {dirty: 1, timestamp: now - 10, maxLag: 100, want: now + 90},
		"maximum lag in year 9999": {dirty: 1, timestamp: 1 << 50, maxLag: 100, want: now + 100},
		"no timestamp":             {dirty: 1, timestamp: record.NoTimestamp, maxLag: 100, want: now + 100},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.cfg.SegmentBytes = 100
			f.uploadKeys(4, now)
			f.pass()
			f.uploadKeys(c.dirty, c.timestamp)
			f.cfg.MinCompactionLagMs = c.minLag
			f.cfg.MaxCompactionLagMs = c.maxLag
			f.forget()
			requests := f.faulty.Count()
			if got := f.dueMs(); got != c.want || f.faulty.Count() != requests {
				t.Fatalf("due at %d after %d requests, want %d and none", got, f.faulty.Count()-requests, c.want)
			}
		})
	}
}

func TestMinimumLagProtectsYoungSegments(t *testing.T) {
	f := newFixture(t)
	f.cfg.MinCompactionLagMs = 100
	for _, pair := range []string{"a=1", "a=2", "a=3"} {
		f.nowMs += 50
		f.write(noProducer, pair)
		f.upload()
	}
	f.nowMs += 49
	f.pass()
	f.expect("a=1 a=2 a=3")
	f.nowMs++
	f.pass()
	f.expect("a=2 a=3")
}

func TestDueMsOfALongLog(t *testing.T) {
	f := newFixture(t)
	f.uploadKeys(4*512+10, f.nowMs)
	f.cfg.MaxCompactionLagMs = 100
	f.cfg.MinCleanableRatio = 0.7
	for _, c := range []struct {
		cleaned, want int64
		requests      int
	}{
		{cleaned: 600, want: 0, requests: 1},
		{cleaned: 700, want: f.nowMs + 100, requests: 1},
		{cleaned: 4*512 + 10, want: never},
	} {
		e := f.edit()
		e.Manifest().Cleaned = ids.Offset(c.cleaned)
		f.must(f.commit(e))
		f.forget()
		before := f.faulty.Count()
		if got := f.dueMs(); got != c.want || f.faulty.Count()-before != c.requests {
			t.Errorf("%+v: due at %d after %d requests", c, got, f.faulty.Count()-before)
		}
	}
}
