package wire

import (
	"math"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	someQuery   = HistoryQuery{HistoryOfGroup, "billing"}
	someHistory = History{StepMs: 10_000, LatencyBounds: []float64{.001, .01}, Points: []HistoryPoint{
		{EndMs: 20_000, SpanMs: 10_000, RecordsIn: 1.5, BytesIn: 2, BytesOut: 3, Lag: 4, LagSeconds: 5, Latencies: []uint32{1, 300, 0}},
		{EndMs: 30_000, SpanMs: 10_000},
	}}
	someActivity  = Activity{Writes: []Write{{"orders", "shop", "User:a"}}, WritesCut: true, Rates: []TopicRate{{"orders", 7}}, RatesComplete: true}
	someRebalance = Rebalance{"member m left", 1234}
)

func valueOf(attach func(*kmsg.Tags)) (value []byte) {
	var tags kmsg.Tags
	attach(&tags)
	tags.Each(func(_ uint32, b []byte) { value = b })
	return value
}

func asEveryExtension(value []byte) *kmsg.Tags {
	tags := new(kmsg.Tags)
	for _, tag := range []uint32{historyTag, activityTag, rebalanceTag} {
		tags.Set(tag, value)
	}
	return tags
}

func TestExtensionsRoundTrip(t *testing.T) {
	for name, tc := range map[string]struct {
		attach func(*kmsg.Tags)
		read   func(*kmsg.Tags) (any, bool)
		want   any
	}{
		"query":     {someQuery.Attach, func(t *kmsg.Tags) (any, bool) { return AttachedHistoryQuery(t) }, someQuery},
		"history":   {someHistory.Attach, func(t *kmsg.Tags) (any, bool) { h := AttachedHistory(t); return h, h != nil }, &someHistory},
		"activity":  {someActivity.Attach, func(t *kmsg.Tags) (any, bool) { a := AttachedActivity(t); return a, a != nil }, &someActivity},
		"rebalance": {someRebalance.Attach, func(t *kmsg.Tags) (any, bool) { return AttachedRebalance(t) }, someRebalance},
	} {
		value := valueOf(tc.attach)
		if got, ok := tc.read(asEveryExtension(append(value, "a later field"...))); !ok || !reflect.DeepEqual(got, tc.want) {
			t.Errorf("%s: got %+v, %v; want %+v", name, got, ok, tc.want)
		}
		for n := range value {
			if _, ok := tc.read(asEveryExtension(value[:n])); ok {
				t.Errorf("%s: %d of %d bytes were accepted", name, n, len(value))
			}
		}
		value[0]++
		if _, ok := tc.read(asEveryExtension(value)); ok {
			t.Errorf("%s: a later version was accepted", name)
		}
	}
}

func TestReasonIsBoundedText(t *testing.T) {
	if r := NewRebalance("\xff"+strings.Repeat("é", 1000), 1).Reason; len(r) > reasonBytesMax || !utf8.ValidString(r) || !strings.HasPrefix(r, "?éé") {
		t.Errorf("reason of %d bytes: %q", len(r), r)
	}
}

func FuzzExtensions(f *testing.F) {
	for _, attach := range []func(*kmsg.Tags){someQuery.Attach, someHistory.Attach, someActivity.Attach, someRebalance.Attach} {
		f.Add(valueOf(attach))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		tags := asEveryExtension(value)
		AttachedHistoryQuery(tags)
		if r, ok := AttachedRebalance(tags); ok && (!utf8.ValidString(r.Reason) || len(r.Reason) > reasonBytesMax) {
			t.Errorf("reason %q", r.Reason)
		}
		var numbers []float64
		if a := AttachedActivity(tags); a != nil {
			for _, rate := range a.Rates {
				numbers = append(numbers, rate.RecordsIn)
			}
		}
		if h := AttachedHistory(tags); h != nil {
			for _, p := range h.Points {
				numbers = append(numbers, p.RecordsIn, p.BytesIn, p.BytesOut, p.Lag, p.LagSeconds)
			}
		}
		for _, v := range numbers {
			if v < 0 || math.IsInf(v, 0) {
				t.Errorf("%v was accepted", v)
			}
		}
	})
}
