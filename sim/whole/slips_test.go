//go:build synctests

package whole

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

// TestSlips plays the operator's slips of the seeds from FIRST=1 on. SEEDS says how many, and
// SLIPS="wipe unmount" selects some slips.
func TestSlips(t *testing.T) {
	first := number(t, "FIRST", 1)
	for seed := first; seed < first+seedCount(t, 12); seed++ {
		synctest.Test(t, func(*testing.T) {
			began := time.Now()
			outcome, events, err := RunSlips(uint64(seed), strings.Fields(os.Getenv("SLIPS")), os.Getenv("VERBOSE") != "")
			if err != nil {
				t.Errorf("seed %d: %v; in %s after %q\n%s\nrepeat with FIRST=%[1]d SEEDS=1", seed, err, outcome.Layout, outcome.Slips, events)
				return
			}
			t.Logf("seed %d, %v, %d virtual seconds", seed, outcome, int(time.Since(began).Seconds()))
		})
	}
}
