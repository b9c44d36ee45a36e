//go:build upgrade && linux

package upgrade

import (
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"
)

// TestReleasedDataOpens stops a whole cluster and starts it with another binary.
func TestReleasedDataOpens(t *testing.T) {
	for _, r := range testedReleases() {
		for _, tt := range []struct {
			size  int
			how   shutdown
			short bool
		}{{1, cleanStop, true}, {1, kill9, true}, {3, cleanStop, false}, {3, kill9, r.brokerOnly}} { // or else TestReleasedPlatformOpens has that case
			if testing.Short() && !tt.short {
				continue
			}
			// No commas: the name becomes part of log.dirs.
			t.Run(fmt.Sprintf("%s/%d nodes/%s", r.version, tt.size, tt.how), func(t *testing.T) {
				testReleasedDataOpens(t, r, tt.size, tt.how)
			})
		}
	}
}

func testReleasedDataOpens(t *testing.T, r release, size int, how shutdown) {
	released := r.binary(t)
	c := startCluster(t, size, released)
	levels := c.features(1).finalized
	p := &producer{id: c.newProducerID()}
	want := c.writeRound(0, p)
	if images, _ := filepath.Glob(filepath.Join(c.Nodes[0].Data, "*", "*.image")); len(images) == 0 {
		t.Fatal("the release has written no snapshot of the metadata")
	}

	c.restartAll(how, current)
	c.expectState("this tree has the data of the release", want)
	if id := c.newProducerID(); id <= p.id {
		t.Fatalf("producer id %d was allocated after %d", id, p.id)
	}
	want = c.writeRound(1, p)
	if now := c.features(1).finalized; !maps.Equal(now, levels) {
		t.Fatalf("the finalized features changed from %v to %v without cluster upgrade", levels, now)
	}

	if r.isPredecessor() {
		c.restartAll(how, released)
		c.expectState("after going back, the release has the data of this tree", want)
		c.advance(p)
		want = c.awaitWritten(1, p)
		c.restartAll(how, current)
	}

	c.mustRun(current, "cluster", "upgrade")
	c.awaitFinalized()
	c.expectState("the data is unchanged by cluster upgrade", want)
	want = c.writeRound(2, p)
	c.restartAll(how, current)
	c.expectState("the finalized cluster has its data after a restart", want)
}

func (c *cluster) writeRound(round int, p *producer) state {
	c.t.Helper()
	c.write(round)
	c.advance(p)
	return c.awaitWritten(round, p)
}

// awaitWritten returns the state once it shows all that was written up to a round. This keeps two
// states from being equal only because both lack something.
func (c *cluster) awaitWritten(round int, p *producer) state {
	c.t.Helper()
	rounds := round + 1
	counts := map[string]int{
		"record events-":     rounds*len(codecs)*eventPartitions*recordsPerBatch - rounds,
		"record idempotent-": int(p.next),
		"key ":               compactedKeys + 1,
		"partition ":         eventPartitions + 2 + 2*rounds,
		"commit ":            2 * eventPartitions,
	}
	prefixes := map[string]string{
		"group classic":                           "classic Empty",
		"group consumer":                          "consumer Empty",
		"commit classic events-2":                 fmt.Sprintf("offset %d,", rounds*recordsPerBatch),
		"commit consumer events-2":                fmt.Sprintf("offset %d,", rounds*recordsPerBatch),
		`config TOPIC "compacted" cleanup.policy`: "compact",
		fmt.Sprint("producer ", p.id):             fmt.Sprint("epoch 0, sequence ", p.next-1),
	}
	for _, r := range configResources {
		prefixes[configName(r.kind, r.name, r.config)] = configValue(r.config, round)
	}
	return c.awaitState("all that was written is visible", func(s state) error {
		for prefix, want := range counts {
			if n := s.count(prefix); n != want {
				return fmt.Errorf("%d of %q, want %d", n, prefix, want)
			}
		}
		for name, want := range prefixes {
			if !strings.HasPrefix(s[name], want) {
				return fmt.Errorf("%s is %q, want %q", name, s[name], want)
			}
		}
		return nil
	})
}
