package admin

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// steady returns the history of a broker with the same rate and lag between two times in seconds.
func steady(broker int32, from, to, step int64, value float64) brokerHistory {
	h := &wire.History{StepMs: int32(step * 1000), LatencyBounds: []float64{.001, .002}}
	for end := from + step; end <= to; end += step {
		h.Points = append(h.Points, wire.HistoryPoint{EndMs: end * 1000, SpanMs: h.StepMs, RecordsIn: value, Lag: value})
	}
	return brokerHistory{broker, h}
}

func (s Series) String() string {
	text, _ := json.Marshal([]*float64(s))
	return string(text)
}

func TestHistoriesAddUp(t *testing.T) {
	unknown := steady(2, 100, 130, 10, 2)
	unknown.Points[1] = wire.UnknownPoint(120_000, 10_000)
	late := steady(2, 100, 110, 10, 2)
	late.Points = append(late.Points, wire.HistoryPoint{EndMs: 130_000, SpanMs: 20_000, RecordsIn: 4})
	uneven := steady(2, 100, 110, 2, 0)
	uneven.Points[0].RecordsIn = 10
	for name, tc := range map[string]struct {
		other         brokerHistory // beside a broker with 1 from 100 s to until
		until         int64
		want, warning string
	}{
		"same steps":          {steady(2, 100, 130, 10, 2), 130, "[3,3,3]", ""},
		"finer steps":         {uneven, 110, "[3]", ""},
		"one step behind":     {steady(2, 100, 120, 10, 2), 130, "[3,3]", ""},
		"started a bit later": {steady(2, 110, 130, 10, 2), 130, "[3,3]", ""},
		"unknown":             {unknown, 130, "[3,null,3]", ""},
		"a missed step":       {late, 130, "[3,5,5]", ""},
		"restarted":           {steady(2, 140, 154, 2, 2), 150, "[1,1,1,1,3]", "broker 2 started 14s ago"},
		"stalled":             {steady(2, 100, 110, 10, 2), 150, "[3,1,1,1,1]", "broker 2 ends 40s early"},
		"not begun":           {steady(2, 0, 0, 2, 2), 110, "[]", ""},
	} {
		h := mergeHistories([]brokerHistory{steady(1, 100, tc.until, 10, 1), tc.other}, wire.HistoryOfBroker)
		warnings := strings.Join(h.Warnings, "\n")
		if h.Series.RecordsIn.String() != tc.want || len(h.TimesMs) != len(h.Series.RecordsIn) || h.StepMs != 10_000 ||
			!strings.Contains(warnings, tc.warning) || (warnings == "") != (tc.warning == "") {
			t.Errorf("%s: %v at %v with warnings %q; want %s, %q", name, h.Series.RecordsIn, h.TimesMs, warnings, tc.want, tc.warning)
		}
	}
}

func TestLagOfAGroupFollowsItsCoordinator(t *testing.T) {
	a, b := steady(1, 100, 130, 10, 5), steady(2, 100, 130, 10, 6)
	a.Points[2].Lag, b.Points[0].Lag = math.NaN(), math.NaN()
	if h := mergeHistories([]brokerHistory{a, b}, wire.HistoryOfGroup); h.Series.Lag.String() != "[5,6,6]" || h.Series.RecordsIn != nil {
		t.Errorf("series: %+v", h.Series)
	}
}

func TestPercentilesAreOfAllBrokers(t *testing.T) {
	a, b := steady(1, 100, 120, 10, 0), steady(2, 100, 120, 10, 0)
	a.Points[0].Latencies, b.Points[0].Latencies = []uint32{80, 0, 0}, []uint32{0, 20, 0}
	s := mergeHistories([]brokerHistory{a, b}, wire.HistoryOfBroker).Series
	if got := fmt.Sprint(s.ProduceP50Ms, s.ProduceP99Ms); got != "[0.625,null] [1.95,null]" {
		t.Errorf("p50 and p99: %s", got)
	}
}

func FuzzMergeHistories(f *testing.F) {
	var tags kmsg.Tags
	seed := steady(1, 100, 130, 10, 1)
	seed.Points[0].Latencies = []uint32{1, 2, 3}
	seed.Attach(&tags)
	var tag uint32
	tags.Each(func(key uint32, value []byte) { tag = key; f.Add(value, value) })
	f.Fuzz(func(t *testing.T, a, b []byte) {
		var all []brokerHistory
		for _, value := range [][]byte{a, b} {
			var tags kmsg.Tags
			tags.Set(tag, value)
			h := wire.AttachedHistory(&tags)
			if h == nil {
				return
			}
			all = append(all, brokerHistory{History: h})
		}
		h := mergeHistories(all, wire.HistoryOfBroker)
		if _, err := json.Marshal(h); err != nil || len(h.TimesMs) > 3601 {
			t.Errorf("%d steps, %v", len(h.TimesMs), err)
		}
	})
}

func TestSampler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s HistorySampler
		defer s.Close()
		start, reads := time.Now(), 0
		ask := func(caller string, after time.Duration) *History {
			time.Sleep(after)
			h, err := s.history(t.Context(), trackKey{caller: caller}, func() (reading, error) {
				reads++
				return reading{time: time.Now(), records: 3 * time.Since(start).Seconds(), lag: 7}, nil
			})
			if err != nil {
				t.Fatal(err)
			}
			return h
		}
		for _, after := range []time.Duration{0, time.Second, 8 * time.Second, 2 * time.Second, 20 * time.Second} {
			ask("a", after)
		}
		h := ask("a", 40*time.Second)
		if got := fmt.Sprint(reads, h.Series.RecordsIn, h.Series.Lag); got != "4 [null,3,3,3,null,null,null,null] [7,7,7,7,null,null,null,7]" || h.Series.BytesIn != nil {
			t.Errorf("reads, records and lag: %s; bytes: %v", got, h.Series.BytesIn)
		}
		if h := ask("b", 0); len(h.TimesMs) != 1 {
			t.Errorf("another caller has %d points", len(h.TimesMs))
		}
		for range 400 {
			h = ask("a", samplerStep)
		}
		if len(h.TimesMs) != 360 || len(s.tracks) != 1 {
			t.Errorf("after more than an hour there are %d points and %d histories", len(h.TimesMs), len(s.tracks))
		}
		for i := range 2 * samplerTracksMax {
			ask(fmt.Sprint(i), time.Millisecond)
		}
		if len(s.tracks) != samplerTracksMax {
			t.Errorf("%d histories", len(s.tracks))
		}
	})
}
