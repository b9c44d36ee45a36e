package sustained

import (
	"encoding/xml"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/test/bench/internal/measure"
)

func TestLedger(t *testing.T) {
	const ms = time.Millisecond
	l := NewLedger(10, 5*ms)
	early, overtaken := Batch{Offset: 0}, Batch{Offset: 1, Due: 5 * ms}
	l.Acknowledged(early, 4*ms)
	l.Consumed(early, 4*ms)
	l.Consumed(overtaken, 6*ms)
	l.Acknowledged(overtaken, 7*ms)
	l.Acknowledged(Batch{Offset: 2, Due: 6 * ms}, 7*ms)
	l.Consumed(Batch{Offset: 2, Due: 7 * ms}, 8*ms) // another batch in its place
	if got := l.Cut(5); got != (Sample{WorstAck: 4000, WorstE2E: 4000, Acked: 30, Consumed: 30, Due: 5, Backlog: 2}) {
		t.Errorf("first sample: %+v", got)
	}
	if got := l.Cut(5); got != (Sample{Due: 5, Backlog: 2}) {
		t.Errorf("second sample: %+v", got)
	}
	var s Step
	l.Close(&s)
	s.Judge(make([]Sample, 4))
	if s.Latency.Max != 2000 || s.EndToEnd.Max != 1000 || s.Problem != "1 acknowledged batches were not consumed" {
		t.Errorf("ack %+v, consumer %+v, problem %q", s.Latency, s.EndToEnd, s.Problem)
	}
}

func TestBacklog(t *testing.T) {
	for name, c := range map[string]struct {
		backlog []int64
		grows   bool
	}{
		"level":            {backlog: []int64{50, 50, 50, 50, 50, 50, 50, 50}},
		"recovers":         {backlog: []int64{0, 0, 100, 200, 300, 100, 0, 0}},
		"stall at the end": {backlog: []int64{0, 0, 0, 0, 0, 0, 0, 100}},
		"5 % too slow":     {backlog: []int64{0, 5, 10, 15, 20, 25, 30, 35}, grows: true},
	} {
		var samples []Sample
		for i, n := range c.backlog {
			samples = append(samples, Sample{Due: int64(100 * i), Backlog: n})
		}
		s := Step{Offered: 1}
		if s.Judge(samples); (s.Problem != "") != c.grows {
			t.Errorf("%s: %q", name, s.Problem)
		}
	}
}

func example() []Step {
	step := func(side, name string, offered, mbs float64, p99 int64) Step {
		return Step{
			Scenario: "a&b", Side: side, Name: name, Replicas: 3, Offered: offered,
			Result:   measure.Result{MBs: mbs, Latency: &measure.Quantiles{P99: p99, P999: 9000}},
			EndToEnd: &measure.Quantiles{P99: p99 + 1000, P999: 9000},
		}
	}
	cached := step("moldau", "max", 0, 200, 8000)
	cached.DirtyGrowth = 20
	behind := step("kafka", "0.9", 180, 150, 8000)
	behind.Problem = "the backlog grows"
	return []Step{
		step("moldau", "0.9", 180, 180, 2000), cached, step("moldau", atTarget, 70, 70, 1000), step("moldau", disturbed, 70, 70, 3000),
		behind, step("kafka", "max", 0, 100, 8000), step("kafka", atTarget, 70, 70, 4000),
		{Scenario: "aborted", Replicas: 1, Problem: "errors"},
	}
}

func TestReport(t *testing.T) {
	report := Report(example(), 600)
	for _, want := range []string{"| a&b | 180 | 100 | 1.80 | 0.90 | 0.25; 0.40 | 1.00; 1.00 | 3.00; 2.00 | – |", "| kafka not sustained |"} {
		if !strings.Contains(report, want) {
			t.Errorf("no %q in\n%s", want, report)
		}
	}
}

func TestChart(t *testing.T) {
	var svg struct {
		Curves []struct {
			Points string `xml:"points,attr"`
		} `xml:"g>polyline"`
	}
	if err := xml.Unmarshal([]byte(Chart(example(), 600)), &svg); err != nil {
		t.Fatal(err)
	}
	// 70 and 180 of 216 MB/s, and 2 and 3 ms between 1 and 100. Kafka has one point, and so no curve.
	if len(svg.Curves) != 1 || svg.Curves[0].Points != "74.5,135.9 191.7,121.8" {
		t.Errorf("%+v", svg.Curves)
	}
}
