package metrics

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/ids"
)

func numberedTopic(i int) (id ids.TopicID) {
	binary.BigEndian.PutUint64(id[:], uint64(i)+1)
	return id
}

// newRecorder returns a recorder of some topics, of which topic i gets perSecond(i) records of 10
// bytes, and of some groups, of which group i is behind by lagOf(i).
func newRecorder(topics, groups int, perSecond, lagOf func(i int) int64) *recorder {
	h, start := NewHistory(), time.Now()
	lags := &lagSampler{history: h}
	counters := new(partition.Traffic)
	return &recorder{
		history: h, topics: map[uint64]topicCounts{}, latencies: func() []uint64 { return nil },
		traffic: func(visit func(string, ids.TopicID, *partition.Traffic)) {
			elapsed := time.Since(start).Milliseconds()
			for i := range topics {
				counters.RecordsIn.Store(perSecond(i) * elapsed / 1000)
				counters.BytesIn.Store(10 * counters.RecordsIn.Load())
				visit("t", numberedTopic(i), counters)
			}
		},
		lags: func(context.Context) groupLags {
			found := make([]groupLag, groups)
			for i := range found {
				found[i] = groupLag{h.groupKey(fmt.Sprint(i)), lag{records: float32(lagOf(i))}, newTopicSet(nil)}
			}
			lags.keep(found)
			return lags.last
		},
	}
}

// runFor runs a recorder in a bubble.
func (r *recorder) runFor(t *testing.T, d time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	r.run(ctx)
}

// bytes returns the memory of the frames.
func (h *History) bytes() int {
	total := cap(h.frames) * int(reflect.TypeFor[frame]().Size())
	for i, f := range h.frames {
		total += cap(f.topics)*int(reflect.TypeFor[topicRates]().Size()) + 4*cap(f.latencies)
		if i == 0 || len(f.groups) > 0 && &f.groups[0] != &h.frames[i-1].groups[0] {
			total += cap(f.groups) * int(reflect.TypeFor[groupLag]().Size())
		}
	}
	return total
}

func itself(i int) int64 { return int64(i) }

func TestHistoryStartsFineAndOnTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(500 * time.Millisecond)
		r := newRecorder(3, 3, func(i int) int64 { return 100 * int64(i) }, itself)
		r.runFor(t, 4*time.Second)
		h := r.history.OfBroker()
		if len(h.Points) != 2 || h.StepMs != 2000 || h.Points[0].SpanMs != 1500 {
			t.Fatalf("history: %+v", h)
		}
		for _, p := range h.Points {
			if p.EndMs%2000 != 0 || p.RecordsIn != 300 || p.BytesIn != 3000 || p.Lag != 3 {
				t.Errorf("point: %+v", p)
			}
		}
		idle, busy := r.history.OfTopic(numberedTopic(0)).Points[1], r.history.OfTopic(numberedTopic(2)).Points[1]
		if idle.RecordsIn != 0 || busy.RecordsIn != 200 {
			t.Errorf("topics: %+v and %+v", idle, busy)
		}
	})
}

func TestHistoryKeepsAnHourOfTheBusiest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const many = busiestMax + 20
		r := newRecorder(many, many, itself, func(i int) int64 { return int64(i) + time.Now().Unix()%1000 })
		peak, sample := 0, r.lags
		r.lags = func(ctx context.Context) groupLags { peak = max(peak, r.history.bytes()); return sample(ctx) }
		r.runFor(t, time.Hour+5*time.Minute+time.Second)
		h := r.history.OfBroker()
		if len(h.Points) != 360 || h.StepMs != 10_000 || h.Points[359].RecordsIn != many*(many-1)/2 || peak > 2<<20 {
			t.Errorf("%d points of %d ms in %d bytes at most; the last is %+v", len(h.Points), h.StepMs, peak, h.Points[len(h.Points)-1])
		}
		t.Logf("at most %d bytes", peak)
		for i, kept := range map[int]bool{1: false, 19: false, 20: true, many - 1: true} {
			topic, group := r.history.OfTopic(numberedTopic(i)).Points[0], r.history.OfGroup(fmt.Sprint(i), func(string) bool { return true }).Points[0]
			if math.IsNaN(topic.RecordsIn) == kept || math.IsNaN(group.Lag) == kept {
				t.Errorf("topic and group %d: %v and %v", i, topic.RecordsIn, group.Lag)
			}
		}
	})
}

func TestIdleHistoryIsSmall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		none := func(int) int64 { return 0 }
		r := newRecorder(1000, 50, none, none)
		r.runFor(t, time.Hour+time.Second)
		if t.Logf("%d bytes", r.history.bytes()); r.history.bytes() > 80<<10 || len(r.topics) > 0 {
			t.Errorf("too much, with the counters of %d topics", len(r.topics))
		}
	})
}

func TestHistorySurvivesChangesOfTheClock(t *testing.T) {
	r := newRecorder(0, 0, nil, nil)
	r.last, r.endMs = time.Unix(990, 0), 990_000
	for _, second := range []int64{1000, 1010, 1020, 1030, 1015, 1025} {
		r.history.add(r.frame(time.Unix(second, 0), historyStep), historyStep)
	}
	var got []int64
	for _, p := range r.history.OfBroker().Points {
		got = append(got, p.EndMs, int64(p.SpanMs))
	}
	if want := []int64{1000_000, 10_000, 1010_000, 10_000, 1020_000, 10_000}; !slices.Equal(got, want) {
		t.Errorf("ends and spans: %v, want %v", got, want)
	}
}

func TestLatenciesAreOfOneStep(t *testing.T) {
	requests := New(&config.Broker{}, slog.New(slog.DiscardHandler)).requests
	r := &recorder{latencies: requests.produceLatencies}
	for _, tc := range []struct {
		took   time.Duration
		bucket int
	}{{800 * time.Microsecond, 3}, {time.Minute, len(requestBuckets)}, {0, 0}} {
		requests.observe(server.Completion{Key: kmsg.Produce.Int16(), Duration: tc.took})
		requests.observe(server.Completion{Key: kmsg.Fetch.Int16(), Duration: time.Second})
		want := make([]uint32, len(requestBuckets)+1)
		want[tc.bucket] = 1
		if got, next := r.newLatencies(), r.newLatencies(); !slices.Equal(got, want) || next != nil {
			t.Errorf("after %v: %v, and then %v", tc.took, got, next)
		}
	}
}

func BenchmarkHistoryFrame(b *testing.B) {
	for name, active := range map[string]int64{"idle": 0, "active": 1} {
		b.Run("topics=10000/"+name, func(b *testing.B) {
			var round int64
			r := newRecorder(10_000, 0, func(i int) int64 { return active * round * int64(i+1000) }, nil)
			for b.Loop() {
				round++
				r.frame(time.Now(), historyStep)
			}
		})
	}
}
