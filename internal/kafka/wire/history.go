package wire

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// HistoryScope says what a history is about.
type HistoryScope int8

// The scopes. That of a group also covers share groups.
const (
	HistoryOfBroker HistoryScope = iota
	HistoryOfTopic
	HistoryOfGroup
)

// HistoryQuery asks a broker for its last hour.
type HistoryQuery struct {
	Scope HistoryScope
	Name  string // of the topic or group
}

// History is what one broker has measured.
type History struct {
	StepMs        int32          // at which it takes points now
	LatencyBounds []float64      // the upper bounds of the buckets but the last, in seconds
	Points        []HistoryPoint // the oldest first
}

// HistoryPoint covers the SpanMs before EndMs. A value that is not known is NaN.
type HistoryPoint struct {
	EndMs  int64 // since 1970; a multiple of the step, so that the points of brokers line up
	SpanMs int32

	RecordsIn, BytesIn, BytesOut float64 // per second
	Lag, LagSeconds              float64 // at the end

	// Latencies counts the Produce requests in each bucket. It is empty if there were none.
	Latencies []uint32
}

// Limits of what is read, well above what a broker sends.
const (
	historyPointsMax  = 4096
	latencyBucketsMax = 64
	historyStepMsMin  = 1000
	historyStepMsMax  = 600_000
	historyTimeMsMax  = 1 << 48
	measurementMax    = 1e30 // so that sums stay finite
)

// UnknownPoint returns a point without any value.
func UnknownPoint(endMs int64, spanMs int32) HistoryPoint {
	nan := math.NaN()
	return HistoryPoint{EndMs: endMs, SpanMs: spanMs, RecordsIn: nan, BytesIn: nan, BytesOut: nan, Lag: nan, LagSeconds: nan}
}

// Attach adds the query to a DescribeCluster request.
func (q HistoryQuery) Attach(request *kmsg.Tags) {
	request.Set(historyTag, kbin.AppendCompactString(kbin.AppendInt8(newExtension(), int8(q.Scope)), q.Name))
}

// AttachedHistoryQuery returns the query of a request, if it has one.
func AttachedHistoryQuery(request *kmsg.Tags) (q HistoryQuery, ok bool) {
	r, ok := openExtension(request, historyTag)
	if !ok {
		return q, false
	}
	q = HistoryQuery{HistoryScope(r.Int8()), r.CompactString()}
	return q, r.Ok() && q.Scope >= HistoryOfBroker && q.Scope <= HistoryOfGroup
}

// Attach adds the history to a DescribeCluster response.
func (h *History) Attach(response *kmsg.Tags) {
	b := appendList(kbin.AppendInt32(newExtension(), h.StepMs), h.LatencyBounds, kbin.AppendFloat64)
	response.Set(historyTag, appendList(b, h.Points, func(b []byte, p HistoryPoint) []byte {
		b = kbin.AppendInt32(kbin.AppendInt64(b, p.EndMs), p.SpanMs)
		for _, v := range []float64{p.RecordsIn, p.BytesIn, p.BytesOut, p.Lag, p.LagSeconds} {
			b = kbin.AppendFloat64(b, v)
		}
		return appendList(b, p.Latencies, kbin.AppendUvarint)
	}))
}

// AttachedHistory returns the history of a response, or nil if it has none. Its points are in order,
// its values are NaN or finite and not negative, and a point has no bucket or all of them.
func AttachedHistory(response *kmsg.Tags) *History {
	r, ok := openExtension(response, historyTag)
	if !ok {
		return nil
	}
	value := func() float64 { return readMeasurement(r) }
	h := &History{StepMs: r.Int32(), LatencyBounds: readList(r, latencyBucketsMax, value)}
	h.Points = readList(r, historyPointsMax, func() HistoryPoint {
		return HistoryPoint{r.Int64(), r.Int32(), value(), value(), value(), value(), value(), readList(r, latencyBucketsMax+1, r.Uvarint)}
	})
	if !r.Ok() || !h.valid() {
		return nil
	}
	return h
}

func (h *History) valid() bool {
	var previous int64
	for _, p := range h.Points {
		buckets := len(p.Latencies)
		if p.EndMs <= previous || p.EndMs > historyTimeMsMax || p.SpanMs <= 0 || int64(p.SpanMs) > p.EndMs ||
			buckets > 0 && (buckets == 1 || buckets != len(h.LatencyBounds)+1) {
			return false
		}
		previous = p.EndMs
	}
	return h.StepMs >= historyStepMsMin && h.StepMs <= historyStepMsMax &&
		slices.IsSorted(h.LatencyBounds) && !slices.ContainsFunc(h.LatencyBounds, math.IsNaN)
}

// readMeasurement returns NaN for a number that cannot have been measured.
func readMeasurement(r *kbin.Reader) float64 {
	if v := r.Float64(); v >= 0 && v <= measurementMax {
		return v
	}
	return math.NaN()
}
