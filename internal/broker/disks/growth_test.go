package disks

import (
	"math"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/kafka/balance"
)

const megabyte = 1 << 20

// watch follows a series of the given megabytes on a disk of 10,000, and returns the forecast of each second.
func watch(limit bound, seconds int64, size func(second int64) int64) []*balance.Forecast {
	return watchSeries(&series{bound: limit}, seconds, size)
}

func watchSeries(s *series, seconds int64, size func(second int64) int64) (all []*balance.Forecast) {
	var c clock
	start := time.Unix(1e9, 0)
	s.reviewed = start
	for second := range seconds {
		now := start.Add(time.Duration(second) * time.Second)
		if size(second)*megabyte < s.size {
			s.trim()
		}
		s.observe(size(second)*megabyte, second > 0)
		s.review(now, otherMemory)
		s.mark(c.advance(now))
		all = append(all, forecast(c.trends(now, []*series{s}, 10_000*megabyte-s.size)))
	}
	return all
}

func TestNoFalseAlarms(t *testing.T) {
	sawtooth := func(s int64) int64 { return min(10*s, 6000+10*(s%300)) }
	for name, forecasts := range map[string][]*balance.Forecast{
		"retention.bytes":            watch(bound{limited: true, bytes: 6000 * megabyte, ms: -1, lag: 5 * time.Minute}, 8000, sawtooth),
		"retention.ms":               watch(bound{limited: true, bytes: -1, ms: 600_000, lag: 5 * time.Minute}, 8000, sawtooth),
		"compaction":                 watch(bound{}, 8000, func(s int64) int64 { return 6000 + 10*((s+299)%300) }),
		"a build":                    watchSeries(&series{foreign: true, bursty: true}, 900, func(s int64) int64 { return 10 * s }),
		"after a file across a mark": watchSeries(&series{foreign: true}, 900, func(s int64) int64 { return 4000 * min(max(s-99, 0), 2) })[110:],
		"one large file":             watch(bound{}, 8000, func(s int64) int64 { return 9000 * min(s/1000, 1) }),
	} {
		for second, f := range forecasts {
			if f != nil && f.Firm {
				t.Errorf("%s: after %d s, full in %v s", name, second, *f.FullInSeconds)
				break
			}
		}
	}
}

func TestForecasts(t *testing.T) {
	steady := func(s int64) int64 { return s }
	for name, c := range map[string]struct {
		limit bound
		size  func(int64) int64
		want  float64
	}{
		"steady":                   {size: steady, want: 6000},
		"retention comes too late": {limit: bound{limited: true, bytes: -1, ms: 86_400_000}, size: steady, want: 6000},
		"retention does not work":  {limit: bound{limited: true, bytes: -1, ms: 60_000}, size: steady, want: 6000},
		"a rising sawtooth":        {size: func(s int64) int64 { return s + 10*(s%20) }, want: 6000},
		"below an old peak":        {size: func(s int64) int64 { return max(s, 9000-1000*s) }, want: 6000},
		"traffic doubles under retention": {limit: bound{limited: true, bytes: -1, ms: 7_000_000}, want: 2500,
			size: func(s int64) int64 { return 7000 - min(s, 1) + max(s-3500, 0) }},
		"a sudden flood": {size: func(s int64) int64 { return max(s-3990, 0) * 100 }, want: 90},
	} {
		f := watch(c.limit, 4001, c.size)[4000]
		if !f.Firm {
			t.Errorf("%s: %+v is not firm", name, f)
		} else if math.Abs(*f.FullInSeconds-c.want) > c.want/10 {
			t.Errorf("%s: full in %v s, want %v", name, *f.FullInSeconds, c.want)
		}
	}
}
