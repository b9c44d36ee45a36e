//go:build synctests

package whole

import (
	"os"
	"runtime"
	"testing"

	"github.com/moldau/moldau/internal/base/synctest"
)

// coveringSeeds is the number of seeds in which everything that is counted must happen.
const coveringSeeds = 20

// TestTiered runs the tiered worlds of the seeds from FIRST=1 on. SEEDS says how many. Those of even
// seeds have unclean elections.
func TestTiered(t *testing.T) {
	runCovering(t, seedCount(t, 6), RunTiered)
}

// runCovering runs worlds that count their events, and requires each kind to occur.
func runCovering(t *testing.T, seeds int, run func(seed uint64, loud bool) (Coverage, string, error)) {
	t.Helper()
	first := number(t, "FIRST", 1)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // a second one mostly looks for work
	total := map[string]int64{}
	for seed := first; seed < first+seeds; seed++ {
		var covered Coverage
		var events string
		var err error
		synctest.Test(t, func(*testing.T) { covered, events, err = run(uint64(seed), os.Getenv("VERBOSE") != "") })
		if err != nil {
			t.Errorf("seed %d: %v\n%s\nrepeat with FIRST=%[1]d SEEDS=1", seed, err, events)
			continue
		}
		t.Logf("seed %d, on whole nodes, %v", seed, covered)
		for name, count := range covered {
			total[name] += count.Load()
		}
	}
	for name, count := range total {
		if count == 0 && seeds >= coveringSeeds {
			t.Errorf("seed %d: this and the next %d seeds had no %s", first, seeds-1, name)
		}
	}
}
