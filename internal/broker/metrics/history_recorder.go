package metrics

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// A recorder adds frames to a history. It reads counters that exist anyway, so requests pay nothing.
type recorder struct {
	history   *History
	traffic   func(visit func(name string, id ids.TopicID, t *partition.Traffic))
	latencies func() []uint64 // of Produce since the start, by requestBuckets; nil before the first
	lags      func(context.Context) groupLags

	// As of the previous frame.
	last    time.Time
	endMs   int64
	topics  map[uint64]topicCounts // of those that have ever had traffic
	counted []uint64
	round   uint32
}

type topicCounts struct {
	recordsIn, bytesIn, bytesOut int64
	round                        uint32 // in which the topic was last there
}

// RecordHistory fills h until ctx ends.
func (r *Registry) RecordHistory(ctx context.Context, h *History, b Broker) {
	lags := &lagSampler{broker: b, history: h}
	(&recorder{history: h, traffic: b.Table.EachTraffic, latencies: r.requests.produceLatencies, lags: lags.sample}).run(ctx)
}

func (r *recorder) run(ctx context.Context) {
	started, step := time.Now(), earlyStep
	r.last, r.endMs, r.topics = started, started.UnixMilli(), map[uint64]topicCounts{}
	for {
		next := time.Now().Truncate(step).Add(step)
		select {
		case <-time.After(time.Until(next)):
		case <-ctx.Done():
			return
		}
		now := time.Now()
		if now.Truncate(step).UnixMilli() == r.endMs { // the timer was ahead of the wall clock
			continue
		}
		f := r.frame(now, step)
		f.groupLags = r.lags(ctx)
		if now.Sub(started) >= earlyLength {
			step = historyStep
		}
		r.history.add(f, step)
	}
}

// frame measures the traffic since the previous frame.
func (r *recorder) frame(now time.Time, step time.Duration) frame {
	elapsed, endMs := max(now.Sub(r.last), time.Millisecond), now.Truncate(step).UnixMilli()
	spanMs := endMs - r.endMs
	if spanMs <= 0 || spanMs > min(elapsed+step, historyLength).Milliseconds() { // the clock was set
		spanMs = step.Milliseconds()
	}
	r.last, r.endMs = now, endMs
	f := frame{endMs: endMs, spanMs: int32(spanMs), latencies: r.newLatencies()}
	r.addTraffic(&f, float32(elapsed.Seconds()))
	return f
}

func (r *recorder) addTraffic(f *frame, seconds float32) {
	r.round++
	var active []topicRates
	r.traffic(func(name string, id ids.TopicID, t *partition.Traffic) {
		now := topicCounts{t.RecordsIn.Load(), t.BytesIn.Load(), t.BytesOut.Load(), r.round}
		if now.bytesIn == 0 && now.bytesOut == 0 {
			return
		}
		key := r.history.topicKey(id)
		before := r.topics[key]
		if r.topics[key] = now; now.bytesIn < before.bytesIn || now.bytesOut < before.bytesOut || now.recordsIn < before.recordsIn {
			before = topicCounts{} // the topic has left the broker and come back
		}
		topic := rates{float32(now.recordsIn-before.recordsIn) / seconds, float32(now.bytesIn-before.bytesIn) / seconds, float32(now.bytesOut-before.bytesOut) / seconds}
		if topic == (rates{}) {
			return
		}
		active = append(active, topicRates{key, topic})
		if !strings.HasPrefix(name, "__") {
			f.rates = rates{f.recordsIn + topic.recordsIn, f.bytesIn + topic.bytesIn, f.bytesOut + topic.bytesOut}
		}
	})
	maps.DeleteFunc(r.topics, func(_ uint64, t topicCounts) bool { return t.round != r.round })
	f.topics, f.topicsCut = busiest(active, byTraffic), len(active) > busiestMax
}

func (r *recorder) newLatencies() []uint32 {
	now := r.latencies()
	if slices.Equal(now, r.counted) {
		return nil
	}
	added := make([]uint32, len(now))
	for i, n := range now {
		if r.counted != nil {
			n -= r.counted[i]
		}
		added[i] = uint32(n)
	}
	r.counted = now
	return added
}
