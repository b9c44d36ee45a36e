package reassign

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Elections iterates over the results of leader elections, in no particular order.
func Elections(results kadm.ElectLeadersResults) iter.Seq[kadm.ElectLeadersResult] {
	return func(yield func(kadm.ElectLeadersResult) bool) {
		for _, t := range results {
			for _, r := range t {
				if !yield(r) {
					return
				}
			}
		}
	}
}
