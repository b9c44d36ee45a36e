package metrics

import (
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	// overflow is the value of every label of the series that stands for those beyond a limit.
	overflow = "(overflow)"
	// labelBytesMax is above the longest name of a topic.
	labelBytesMax = 255
)

// label returns a name from outside as a label value. One that is not short, printable UTF-8 is
// quoted as in Go, and cut if need be. Different names give different values, because two series
// with the same labels would fail the scrape.
func label(name string) string {
	unprintable := func(r rune) bool { return !strconv.IsPrint(r) }
	switch {
	case len(name) > labelBytesMax:
		sum := sha256.Sum256([]byte(name))
		return fmt.Sprintf("%q...%x", name[:labelBytesMax/4], sum[:8])
	case name == "" || name == overflow || name[0] == '"' || !utf8.ValidString(name) || strings.ContainsFunc(name, unprintable):
		return strconv.Quote(name)
	}
	return name
}

// samples is what a collector has found.
type samples []prometheus.Metric

func (s *samples) add(m *metric, value float64, labels ...string) {
	kind := prometheus.GaugeValue
	if m.kind == "counter" {
		kind = prometheus.CounterValue
	}
	*s = append(*s, prometheus.MustNewConstMetric(m.desc, kind, value, labels...))
}

// row has the values of several metrics with the same labels. NaN stands for no series.
type row struct {
	labels []string
	values []float64
}

// addRows adds at most limit series to each of the metrics. If there are more rows, the first ones
// in the order of their labels are kept, and the others are combined into an overflow series.
func (s *samples) addRows(rows []row, limit int, metrics ...*metric) {
	if len(rows) > limit {
		slices.SortFunc(rows, func(a, b row) int { return slices.Compare(a.labels, b.labels) })
		rest := row{slices.Repeat([]string{overflow}, len(rows[0].labels)), rows[limit-1].values}
		for _, r := range rows[limit:] {
			rest.combine(r.values, metrics)
		}
		rows = append(rows[:limit-1], rest)
	}
	*s = slices.Grow(*s, len(rows)*len(metrics))
	for i, m := range metrics {
		for _, r := range rows {
			if !math.IsNaN(r.values[i]) {
				s.add(m, r.values[i], r.labels...)
			}
		}
	}
}

func (r row) combine(values []float64, metrics []*metric) {
	for i, v := range values {
		switch {
		case math.IsNaN(v):
		case math.IsNaN(r.values[i]):
			r.values[i] = v
		case metrics[i].largest:
			r.values[i] = max(r.values[i], v)
		default:
			r.values[i] += v
		}
	}
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}
