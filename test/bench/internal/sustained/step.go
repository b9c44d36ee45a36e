// Package sustained keeps the books of the sustained benchmark: which batches came back and when,
// whether a step kept up, and the report and chart of all steps.
package sustained

import (
	"fmt"
	"math"

	"github.com/moldau/moldau/test/bench/internal/measure"
)

// The names of the steps that the targets refer to.
const (
	atTarget  = "target"    // 70 % of Kafka's highest sustained rate
	disturbed = "disturbed" // the same rate, beside a cold reader or a move
)

// A Step is the result of one offered rate. Rates are in MB/s of record values, counted once for
// all replicas. The embedded latency is that of the acknowledgement.
type Step struct {
	measure.Result
	Scenario string  `json:"scenario"`
	Side     string  `json:"side"`
	Name     string  `json:"step"`
	Replicas int     `json:"replicas"`
	Offered  float64 `json:"offered_mb_s"` // 0 saturates

	EndToEnd *measure.Quantiles `json:"e2e_us,omitempty"`
	Late     *measure.Quantiles `json:"client_late_us,omitempty"`
	Metadata *measure.Quantiles `json:"metadata_change_us,omitempty"`

	Errors     map[string]int `json:"errors,omitempty"`
	Unsent     int64          `json:"unsent_batches"`
	Unconsumed int            `json:"unconsumed_batches"`
	Problem    string         `json:"not_sustained,omitempty"`

	Deleted     float64 `json:"deleted_mb"` // by retention
	DirtyGrowth float64 `json:"dirty_growth_mb_s"`
	Background  float64 `json:"background_mb_s,omitempty"` // of the cold reader or the move
}

// maxGrowth is the share of the offered batches by which the backlog may grow.
const maxGrowth = 0.02

// Judge sets Problem and DirtyGrowth from the samples of the measured time.
func (s *Step) Judge(samples []Sample) {
	switch {
	case len(s.Errors) > 0:
		s.Problem = fmt.Sprint("errors: ", s.Errors)
	case s.Unconsumed > 0:
		s.Problem = fmt.Sprintf("%d acknowledged batches were not consumed", s.Unconsumed)
	case s.Unsent > 0:
		s.Problem = fmt.Sprintf("%d batches were never sent", s.Unsent)
	case len(samples) < 4:
		s.Problem = "too few samples"
	case s.Offered > 0 && backlogGrows(samples):
		s.Problem = "the backlog grows"
	}
	if len(samples) > 0 && s.Seconds > 0 {
		first, last := samples[0], samples[len(samples)-1]
		growth := last.Dirty + last.Writeback - first.Dirty - first.Writeback
		s.DirtyGrowth = measure.Round(float64(growth) / 1e6 / s.Seconds / float64(s.Replicas))
	}
}

// backlogGrows compares the smallest backlogs of the first and the last quarter. A stall from
// which the broker recovers is latency, not growth.
func backlogGrows(samples []Sample) bool {
	least := func(part []Sample) int64 {
		n := int64(math.MaxInt64)
		for _, s := range part {
			n = min(n, s.Backlog)
		}
		return n
	}
	n := len(samples)
	offered := samples[n-1].Due - samples[0].Due
	growth := least(samples[n-n/4:]) - least(samples[:n/4])
	return float64(growth) > max(1, maxGrowth*float64(offered))
}

// Steady is the throughput without what only piled up in the page cache.
func (s *Step) Steady() float64 { return max(0, s.MBs-max(0, s.DirtyGrowth)) }

// Highest returns the highest rate that the steps sustained, or 0.
func Highest(steps []Step) float64 {
	var highest float64
	for _, s := range steps {
		if s.Problem == "" && s.Name != atTarget && s.Name != disturbed { // these two derive from it
			highest = max(highest, s.Steady())
		}
	}
	return highest
}
