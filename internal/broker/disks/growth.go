package disks

import (
	"math"
	"time"

	"github.com/moldau/moldau/internal/kafka/balance"
)

// steps are the time scales on which growth is measured. On each, the rate is the lower of those of
// the last two steps, so that a single jump is no growth.
var steps = [...]time.Duration{2 * time.Second, 20 * time.Second, 3 * time.Minute, 30 * time.Minute, 4 * time.Hour, 24 * time.Hour}

const (
	// reachSteps is how many steps ahead the rate of a scale is relied on.
	reachSteps = 60
	// horizonMax is how long before a disk is full its growth makes replicas move.
	horizonMax = 3 * time.Hour
	// burstTime is longer than a build or a download takes.
	burstTime = 4 * time.Hour
	// forecastMax is the time beyond which a disk counts as not filling.
	forecastMax = 365 * 24 * time.Hour
)

// A series follows the size of a replica, or of the other files on a disk. Only a new peak is growth,
// so the sawtooth of retention and compaction is none.
type series struct {
	size, peak int64
	// recent is the largest size since the peak was last reviewed.
	recent   int64
	reviewed time.Time
	grown    int64                // the sum of all growth
	marks    [len(steps)][3]int64 // grown, at the times of the clock
	bound    bound
	trimmed  bool // retention has begun to delete
	// foreign is set for other files, and bursty if their growth must last for burstTime to count.
	foreign, bursty bool
}

// bound is what retention allows a series. The zero value is no limit.
type bound struct {
	limited   bool
	bytes, ms int64         // retention.bytes and retention.ms, or -1
	segment   int64         // bytes; retention deletes no less at once
	lag       time.Duration // from when a segment expires until its space is free
}

// observe takes a new size. Unless it counts, it raises the peak without being growth.
func (s *series) observe(size int64, counts bool) {
	if counts {
		s.grown += max(size-s.peak, 0)
	}
	s.size = size
	s.peak = max(s.peak, size)
	s.recent = max(s.recent, size)
}

// review lowers a peak that has not been approached for the given time, and would hide new growth.
func (s *series) review(now time.Time, memory time.Duration) {
	if now.Sub(s.reviewed) >= memory {
		s.peak = min(s.peak, s.recent+s.bound.segment)
		s.recent = s.size
		s.reviewed = now
	}
}

// trim notes that retention is at work. The growth until it began says nothing of what follows.
func (s *series) trim() {
	if !s.trimmed {
		s.trimmed = true
		s.grown = 0
		clear(s.marks[:])
	}
}

func (s *series) mark(scales []int) {
	for _, i := range scales {
		s.marks[i] = [3]int64{s.marks[i][1], s.marks[i][2], s.grown}
	}
}

// ahead returns by how many bytes the series can still grow at a rate, after it has grown by lately at that rate.
func (s *series) ahead(rate, lately float64) float64 {
	most := math.Inf(1)
	if !s.bound.limited {
		return most
	}
	slack := float64(s.bound.segment) + rate*s.bound.lag.Seconds()
	if s.bound.bytes >= 0 {
		most = max(float64(s.bound.bytes-s.size)+slack, 0)
	}
	switch kept := rate*float64(s.bound.ms)/1000 + slack; {
	case s.bound.ms < 0 || lately >= 2*kept: // retention.ms does not work, as with timestamps in the future
	case !s.trimmed && float64(s.size) <= 2*kept:
		most = min(most, max(kept-float64(s.size), 0))
	default: // the growth comes on top of what it has
		most = min(most, max(kept-lately, 0))
	}
	return most
}

// A clock has, for each scale, the times of the last three marks of all series, oldest first.
type clock [len(steps)][3]time.Time

// advance returns the scales on which the series are to be marked now.
func (c *clock) advance(now time.Time) (scales []int) {
	for i, step := range steps {
		if now.Sub(c[i][2]) >= step {
			c[i] = [3]time.Time{c[i][1], c[i][2], now}
			scales = append(scales, i)
		}
	}
	return scales
}

// A trend is the growth of the series of one disk on one scale.
type trend struct {
	reach  time.Duration
	rate   float64   // bytes per second, of all
	rates  []float64 // of each
	ahead  []float64 // see series.ahead
	fullIn float64   // seconds, or +Inf
}

// trends returns those of the scales that have been watched for two steps, shortest first.
func (c *clock) trends(now time.Time, all []*series, headroom int64) (trends []trend) {
	for scale, at := range c {
		if at[0].IsZero() {
			break
		}
		var earlier, later float64
		for _, s := range all {
			first, second := c.growth(now, s, scale)
			earlier += first
			later += second
		}
		t := trend{reach: reachSteps * steps[scale]}
		t.rate = min(earlier/at[1].Sub(at[0]).Seconds(), later/now.Sub(at[1]).Seconds())
		for i := 0; i < len(all) && t.rate > 0; i++ {
			first, second := c.growth(now, all[i], scale)
			lately := first + second
			rate := t.rate * lately / (earlier + later)
			t.rates = append(t.rates, rate)
			t.ahead = append(t.ahead, all[i].ahead(rate, lately))
		}
		t.fullIn = t.secondsToGrow(float64(headroom))
		trends = append(trends, t)
	}
	return trends
}

// growth returns the bytes by which a series has grown in the older step of a scale, and since.
func (c *clock) growth(now time.Time, s *series, scale int) (earlier, later float64) {
	rate := func(scale int) float64 { return float64(s.grown-s.marks[scale][0]) / now.Sub(c[scale][0]).Seconds() }
	// One file that is written across a mark shows in both steps, but soon no longer on the scale below.
	ended := s.foreign && scale > 0 && rate(scale-1) < rate(scale)/10
	if ended || s.bursty && steps[scale] < burstTime {
		return 0, 0
	}
	return float64(s.marks[scale][1] - s.marks[scale][0]), float64(s.grown - s.marks[scale][1])
}

// secondsToGrow solves for the time by Newton's method. Growth only ever slows down, as series reach
// their bounds, so the estimates approach the answer from below.
func (t *trend) secondsToGrow(bytes float64) (seconds float64) {
	for seconds < forecastMax.Seconds() {
		var grown, slope float64
		for i, rate := range t.rates {
			grown += min(rate*seconds, t.ahead[i])
			if rate*seconds < t.ahead[i] {
				slope += rate
			}
		}
		if grown >= bytes*0.999 {
			return seconds
		}
		if slope == 0 {
			break
		}
		seconds += (bytes - grown) / slope
	}
	return math.Inf(1)
}

func (t *trend) firm() bool { return t.fullIn <= t.reach.Seconds() }

func (t *trend) horizon() time.Duration { return min(t.reach, horizonMax) }

// meanRate returns the rate of a series between now and the horizon, or until the disk is full.
func (t *trend) meanRate(i int) float64 {
	if t.rate == 0 {
		return 0
	}
	return min(t.rates[i], t.ahead[i]/max(min(t.fullIn, t.horizon().Seconds()), 1))
}

// forPlans returns the first firm trend. Without one it returns the fastest, so that a disk which
// has just begun to grow is not taken for a quiet one.
func forPlans(trends []trend) (chosen trend) {
	for _, t := range trends {
		if t.fullIn <= t.horizon().Seconds() {
			return t
		}
		if t.rate >= chosen.rate {
			chosen = t
		}
	}
	return chosen
}

// forecast goes by the first firm trend, or else by the longest that shows growth.
func forecast(trends []trend) *balance.Forecast {
	if len(trends) == 0 {
		return nil
	}
	chosen := trends[0]
	for _, t := range trends[1:] {
		if !chosen.firm() && t.rate > 0 {
			chosen = t
		}
	}
	f := &balance.Forecast{BytesPerSecond: math.Round(chosen.rate), Firm: chosen.firm()}
	if !math.IsInf(chosen.fullIn, 1) {
		f.FullInSeconds = new(math.Round(chosen.fullIn))
	}
	return f
}
