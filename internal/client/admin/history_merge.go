package admin

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/wire"
)

const (
	historyLength = time.Hour
	// historySlackMs is by how much the histories of brokers may start or end apart without a warning.
	// Within it, the steps that only some of them have are left out.
	historySlackMs = 30_000
)

// A timeline is a number of steps, of which the first starts at startMs.
type timeline struct {
	startMs, stepMs int64
	steps           int
}

// mergeHistories puts the points of brokers on one timeline, at the largest of their steps.
func mergeHistories(all []brokerHistory, scope wire.HistoryScope) *History {
	line, warnings := commonTimeline(all)
	h := &History{StepMs: line.stepMs, TimesMs: make([]int64, line.steps), Warnings: warnings}
	for i := range h.TimesMs {
		h.TimesMs[i] = line.startMs + int64(i+1)*line.stepMs
	}
	steps := make([][]wire.HistoryPoint, line.steps) // with a point of each broker that has one
	for _, b := range all {
		if !slices.Equal(b.LatencyBounds, all[0].LatencyBounds) {
			h.Warnings = append(h.Warnings, fmt.Sprintf("broker %d measures latency in other buckets, so its latency is left out", b.broker))
			for i := range b.Points {
				b.Points[i].Latencies = nil
			}
		}
		for i, p := range line.resample(b.Points) {
			if p.SpanMs > 0 {
				steps[i] = append(steps[i], p)
			}
		}
	}
	h.Series = seriesOf(steps, scope, all[0].LatencyBounds)
	return h
}

func seriesOf(steps [][]wire.HistoryPoint, scope wire.HistoryScope, bounds []float64) (s HistorySeries) {
	type point = wire.HistoryPoint
	lag, lagSeconds := func(p point) float64 { return p.Lag }, func(p point) float64 { return p.LagSeconds }
	if scope == wire.HistoryOfGroup { // only its coordinator knows, and two may while it moves
		return HistorySeries{Lag: combine(steps, lag, largestKnown), LagSeconds: combine(steps, lagSeconds, largestKnown)}
	}
	add := func(a, b float64) float64 { return a + b }
	s.RecordsIn = combine(steps, func(p point) float64 { return p.RecordsIn }, add)
	s.BytesIn = combine(steps, func(p point) float64 { return p.BytesIn }, add)
	s.BytesOut = combine(steps, func(p point) float64 { return p.BytesOut }, add)
	if scope == wire.HistoryOfTopic {
		return s
	}
	s.Lag, s.LagSeconds = combine(steps, lag, add), combine(steps, lagSeconds, largestKnown)
	s.ProduceP50Ms, s.ProduceP99Ms = make(Series, len(steps)), make(Series, len(steps))
	for i, points := range steps {
		var counts []uint32
		for _, p := range points {
			counts = addCounts(counts, p.Latencies)
		}
		s.ProduceP50Ms[i], s.ProduceP99Ms[i] = measured(1000*quantile(0.5, bounds, counts)), measured(1000*quantile(0.99, bounds, counts))
	}
	return s
}

// commonTimeline returns the whole steps that the histories cover, and a warning for each broker
// that lacks a part of them.
func commonTimeline(all []brokerHistory) (line timeline, warnings []string) {
	first, last := int64(math.MaxInt64), int64(0)
	for _, b := range all {
		line.stepMs = max(line.stepMs, int64(b.StepMs))
		if from, to, ok := b.covered(); ok {
			first, last = min(first, from), max(last, to)
		}
	}
	if warnings = []string{}; last == 0 {
		return line, warnings
	}
	first = max(first, last-historyLength.Milliseconds())
	start, end := first, last
	for _, b := range all {
		from, to, ok := b.covered()
		switch {
		case !ok && last-first <= historySlackMs:
			return line, warnings[:0] // a new cluster
		case !ok || from > first+historySlackMs:
			warnings = append(warnings, fmt.Sprintf("broker %d started %s ago, so its traffic before that is left out", b.broker, gapText(last-min(from, last))))
		default:
			start = max(start, from)
		}
		if ok && to < last-historySlackMs {
			warnings = append(warnings, fmt.Sprintf("the history of broker %d ends %s early, so its traffic since is left out; check its clock and its disks", b.broker, gapText(last-to)))
		} else if ok {
			end = min(end, to)
		}
	}
	line.startMs = start / line.stepMs * line.stepMs
	line.steps = int(max(0, end-line.startMs) / line.stepMs)
	return line, warnings
}

func gapText(ms int64) string {
	return prose.Duration((time.Duration(min(ms, 1<<40)) * time.Millisecond).Round(time.Second))
}

// covered returns the time from the start of the first point to the end of the last.
func (b brokerHistory) covered() (fromMs, toMs int64, ok bool) {
	if len(b.Points) == 0 {
		return math.MaxInt64, 0, false
	}
	return b.Points[0].EndMs - int64(b.Points[0].SpanMs), b.Points[len(b.Points)-1].EndMs, true
}

// resample returns a point for each step, whose SpanMs is how much of it the points cover. Rates are
// averaged over that time, and lag is that of the last point.
func (l timeline) resample(points []wire.HistoryPoint) []wire.HistoryPoint {
	steps := make([]wire.HistoryPoint, l.steps)
	from := l.startMs
	for _, p := range points {
		for from = max(from, p.EndMs-int64(p.SpanMs)); from < p.EndMs; {
			i := (from - l.startMs) / l.stepMs
			if i >= int64(l.steps) {
				return steps
			}
			to, s := min(p.EndMs, l.startMs+(i+1)*l.stepMs), &steps[i]
			s.SpanMs += int32(to - from)
			weight := float64(to-from) / float64(s.SpanMs)
			s.RecordsIn += weight * (p.RecordsIn - s.RecordsIn)
			s.BytesIn += weight * (p.BytesIn - s.BytesIn)
			s.BytesOut += weight * (p.BytesOut - s.BytesOut)
			s.Lag, s.LagSeconds = p.Lag, p.LagSeconds
			if from = to; to == p.EndMs {
				s.Latencies = addCounts(s.Latencies, p.Latencies)
			}
		}
	}
	return steps
}

// combine makes a series of one value of the brokers' points.
func combine(steps [][]wire.HistoryPoint, value func(wire.HistoryPoint) float64, merge func(a, b float64) float64) Series {
	series := make(Series, len(steps))
	for i, points := range steps {
		if len(points) == 0 {
			continue
		}
		v := value(points[0])
		for _, p := range points[1:] {
			v = merge(v, value(p))
		}
		series[i] = measured(v)
	}
	return series
}

func largestKnown(a, b float64) float64 {
	if math.IsNaN(a) || b > a {
		return b
	}
	return a
}

// addCounts adds a histogram to one with the same buckets. Either may be empty.
func addCounts(total, counts []uint32) []uint32 {
	if len(total) == 0 {
		return slices.Clone(counts)
	}
	for i, n := range counts {
		total[i] += n
	}
	return total
}

// quantile interpolates within a bucket as Prometheus does. It is NaN for an empty histogram.
func quantile(q float64, bounds []float64, counts []uint32) float64 {
	var total float64
	for _, n := range counts {
		total += float64(n)
	}
	if total == 0 {
		return math.NaN()
	}
	rank, lower := q*total, 0.0
	for i, upper := range bounds {
		n := float64(counts[i])
		if rank <= n {
			return lower + (upper-lower)*rank/n
		}
		rank, lower = rank-n, upper
	}
	return lower
}
