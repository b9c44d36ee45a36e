package sustained

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/moldau/moldau/test/bench/internal/measure"
)

const noFigure = "–"

type scenario struct {
	name          string
	limit         float64 // the disk's MB/s divided by the replicas, which share it
	moldau, kafka []Step
}

func group(steps []Step, diskMBs float64) []*scenario {
	var all []*scenario
	byName := map[string]*scenario{}
	for _, s := range steps {
		c := byName[s.Scenario]
		if c == nil {
			c = &scenario{name: s.Scenario, limit: diskMBs / float64(s.Replicas)}
			byName[s.Scenario] = c
			all = append(all, c)
		}
		if s.Side == "kafka" {
			c.kafka = append(c.kafka, s)
		} else {
			c.moldau = append(c.moldau, s)
		}
	}
	return all
}

// named returns the step of that name, or an empty one.
func named(steps []Step, name string) Step {
	if i := slices.IndexFunc(steps, func(s Step) bool { return s.Name == name }); i >= 0 {
		return steps[i]
	}
	return Step{}
}

func ratio(a, b float64) string {
	if a == 0 || b == 0 {
		return noFigure
	}
	return fmt.Sprintf("%.2f", a/b)
}

func p50(q *measure.Quantiles) float64  { return float64(q.P50) / 1000 }
func p99(q *measure.Quantiles) float64  { return float64(q.P99) / 1000 }
func p999(q *measure.Quantiles) float64 { return float64(q.P999) / 1000 }

// latencyRatios divides a's latencies by b's, if both sustained the same offered rate.
func latencyRatios(a, b Step, quantile func(*measure.Quantiles) float64) string {
	switch {
	case a.Name == "" || b.Name == "":
		return noFigure
	case a.Offered != b.Offered:
		return "different rates"
	case a.Problem != "" && b.Problem != "":
		return "neither sustained"
	case a.Problem != "":
		return a.Side + " not sustained"
	case b.Problem != "":
		return b.Side + " not sustained"
	case a.EndToEnd == nil || b.EndToEnd == nil:
		return noFigure
	}
	return ratio(quantile(a.Latency), quantile(b.Latency)) + "; " + ratio(quantile(a.EndToEnd), quantile(b.EndToEnd))
}

type markdown struct{ strings.Builder }

func (m *markdown) row(cells ...string) { fmt.Fprintf(m, "| %s |\n", strings.Join(cells, " | ")) }

func (m *markdown) table(title string, columns ...string) {
	fmt.Fprintf(m, "\n## %s\n\n", title)
	m.row(columns...)
	m.row(slices.Repeat([]string{"---"}, len(columns))...)
}

// Report returns the ratios beside their targets, and every step, as Markdown.
func Report(steps []Step, diskMBs float64) string {
	var m markdown
	fmt.Fprintf(&m, "The disk gives dd %.0f MB/s. Ratios are Moldau's figure divided by Apache Kafka's.\n", diskMBs)
	m.WriteString("A pair of latency ratios is for the acknowledgement; for the consumer.\n")
	scenarios := group(steps, diskMBs)
	m.table("Targets", "scenario", "highest MB/s, Moldau", "Kafka", "ratio", "Moldau to the disk",
		"p99 at 70 %", "p99.9 at 70 %", "p99 disturbed to quiet, Moldau", "Kafka")
	m.row("*target*", "", "", "≥ 1", "≥ 0.9", "≤ 0.2", "≤ 0.33", "≤ 2", "")
	for _, c := range scenarios {
		ours, theirs := Highest(c.moldau), Highest(c.kafka)
		a, b := named(c.moldau, atTarget), named(c.kafka, atTarget)
		m.row(c.name, whole(ours), whole(theirs), ratio(ours, theirs), ratio(ours, c.limit),
			latencyRatios(a, b, p99), latencyRatios(a, b, p999),
			latencyRatios(named(c.moldau, disturbed), a, p99), latencyRatios(named(c.kafka, disturbed), b, p99))
	}
	for _, c := range scenarios {
		m.table(c.name, "side", "step", "offered MB/s", "MB/s", "ack p50, p99, p99.9 ms", "consumer", "client late",
			"metadata change", "p99 ratio (≤ 1)", "CPU s/GB, brokers; client", "deleted MB", "result")
		for _, s := range c.moldau {
			m.step(s, latencyRatios(s, named(c.kafka, s.Name), p99))
		}
		for _, s := range c.kafka {
			m.step(s, "")
		}
	}
	return m.String()
}

func (m *markdown) step(s Step, ratios string) {
	result := "sustained"
	if s.Problem != "" {
		result = "**not sustained**: " + s.Problem
	}
	if s.Name == disturbed {
		result += fmt.Sprintf(", beside %.0f MB/s", s.Background)
	}
	cpu := fmt.Sprintf("%.2f; %.2f", cmp.Or(s.Broker, &measure.Use{}).CPUGB, s.Client.CPUGB)
	m.row(s.Side, s.Name, whole(s.Offered), whole(s.MBs), spread(s.Latency), spread(s.EndToEnd), spread(s.Late),
		spread(s.Metadata), ratios, cpu, whole(s.Deleted), result)
}

func whole(x float64) string {
	if x == 0 {
		return noFigure
	}
	return fmt.Sprintf("%.0f", x)
}

func spread(q *measure.Quantiles) string {
	if q == nil {
		return noFigure
	}
	return fmt.Sprintf("%.1f, %.1f, %.1f", p50(q), p99(q), p999(q))
}
