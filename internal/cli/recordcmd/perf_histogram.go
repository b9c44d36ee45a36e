package recordcmd

import (
	"math"
	"time"
)

// bucketRatio is the ratio between the bounds of a bucket, and so the precision of a percentile.
const bucketRatio = 1.01

// A histogram summarizes any number of latencies in a few kilobytes.
type histogram struct {
	buckets []int64 // bucket i counts the latencies up to bucketRatio^i nanoseconds
	count   int64
	sum     float64 // in nanoseconds
	max     time.Duration
}

// latencySummary is in milliseconds.
type latencySummary struct {
	Mean float64 `json:"mean"`
	P50  float64 `json:"p50"`
	P99  float64 `json:"p99"`
	P999 float64 `json:"p99_9"`
	Max  float64 `json:"max"`
}

func (h *histogram) add(d time.Duration) {
	i := int(math.Ceil(math.Log(float64(max(d, 1))) / math.Log(bucketRatio)))
	if i >= len(h.buckets) {
		h.buckets = append(h.buckets, make([]int64, i+1-len(h.buckets))...)
	}
	h.buckets[i]++
	h.count, h.sum, h.max = h.count+1, h.sum+float64(d), max(h.max, d)
}

// quantile returns the upper bound of the bucket that holds the quantile q, in nanoseconds.
func (h *histogram) quantile(q float64) float64 {
	rank := int64(math.Ceil(q * float64(h.count)))
	for i, n := range h.buckets {
		if rank -= n; rank <= 0 {
			return min(math.Pow(bucketRatio, float64(i)), float64(h.max))
		}
	}
	return 0
}

// summary returns nil if there are no latencies.
func (h *histogram) summary() *latencySummary {
	if h.count == 0 {
		return nil
	}
	ms := func(ns float64) float64 { return math.Round(ns/1e3) / 1e3 }
	return &latencySummary{ms(h.sum / float64(h.count)), ms(h.quantile(0.5)), ms(h.quantile(0.99)), ms(h.quantile(0.999)), ms(float64(h.max))}
}
