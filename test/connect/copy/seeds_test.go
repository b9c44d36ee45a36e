//go:build manual && unix

package copy

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var (
	firstSeed  = flag.Int("first", 1, "the first seed")
	seedCount  = flag.Int("seeds", 4, "how many seeds")
	jobs       = flag.Int("jobs", 2, "how many seeds run at once")
	results    = flag.String("results", "", "the directory with a file for each seed that has passed; those seeds are skipped")
	statements = flag.Bool("statements", false, "print each statement and config")
)

// The outcomes with which a seed passes.
const (
	equal   = "equal"
	refused = "refused"
	stopped = "stopped"
)

func TestSeeds(t *testing.T) {
	check(t, os.MkdirAll(*results, 0o755))
	begin := startServers(t)
	ports := make(chan int, *jobs)
	for n := range *jobs {
		ports <- n
	}
	t.Run("seed", func(t *testing.T) {
		for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
			if _, err := os.Stat(resultFile(seed)); err == nil {
				continue
			}
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				n := <-ports
				t.Cleanup(func() { ports <- n })
				outcome, cause := begin(t, seed, n).run()
				if !t.Failed() {
					check(t, os.WriteFile(resultFile(seed), []byte(outcome+" "+cause), 0o644))
				}
			})
		}
	})
	summarize(t)
}

// startServers returns what begins a trial on them. One trial runs at a time for each job.
func startServers(t *testing.T) func(t *testing.T, seed, job int) *trial {
	if *sourceProduct == "postgres" {
		server := startPostgres(t)
		return func(t *testing.T, seed, job int) *trial { return newPostgresTrial(t, server, seed, job) }
	}
	target := startMySQL(t, false, t.Cleanup)
	pairs, atEnd := make([]*replicated, *jobs), t.Cleanup
	return func(t *testing.T, seed, job int) *trial {
		if pairs[job] == nil {
			pairs[job] = startReplicated(t, atEnd)
		}
		t.Cleanup(func() {
			if t.Failed() { // the servers may be in any state
				pairs[job].abandon(t)
				pairs[job] = nil
			}
		})
		return newMySQLTrial(t, pairs[job], target, seed, job)
	}
}

func resultFile(seed int) string {
	return filepath.Join(*results, fmt.Sprint(*sourceProduct, "-", seed))
}

// summarize prints the share of each outcome. Refusing everything would be safe, but of no use.
func summarize(t *testing.T) {
	counts := map[string]int{}
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		text, err := os.ReadFile(resultFile(seed))
		if errors.Is(err, os.ErrNotExist) {
			text, err = fmt.Appendf(nil, "failed \nrepeat: make suite NAME=connectors-seeds SOURCE=%s SEED=%d", *sourceProduct, seed), nil
		}
		check(t, err)
		outcome, cause, _ := strings.Cut(string(text), " ")
		if counts[outcome]++; outcome != equal {
			t.Logf("seed %d %s: %.400s", seed, outcome, cause)
		}
	}
	for _, outcome := range []string{equal, refused, stopped, "failed"} {
		t.Logf("%-8s %4d  %3.0f%%", outcome, counts[outcome], 100*float64(counts[outcome])/float64(*seedCount))
	}
	if *seedCount >= 20 && counts[equal] < *seedCount*3/4 {
		t.Errorf("only %d of %d seeds end with an equal copy", counts[equal], *seedCount)
	}
}
