//go:build upgrade && linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/nodes"
)

// TestStreamsApplicationRolls replaces the instances of a released application one at a time, under
// exactly-once and load. The long form also goes back and forward again. At the end the group loses
// its offsets, so the upgraded instances must have saved every position.
func TestStreamsApplicationRolls(t *testing.T) {
	tree := buildStreamsApp(t, "roller", repository, t.TempDir())
	for _, r := range testedReleases(release.isPredecessor) {
		t.Run(r.version, func(t *testing.T) {
			testStreamsApplicationRolls(t, buildStreamsApp(t, "roller", r.source(t), r.cacheDir(t)), tree)
		})
	}
}

func testStreamsApplicationRolls(t *testing.T, released, tree string) {
	c := startCluster(t, 1, current)
	c.createTopic("events", 3)
	c.createTopic("results", 1)
	stopLoad := c.startEvents()

	var instances []*nodes.Node
	for i := range 3 {
		n := &nodes.Node{Args: []string{c.Addresses(), c.path(named("state", i))}, Log: c.path(named("roller", i) + ".log")}
		t.Cleanup(func() {
			n.Kill()
			logEndIfFailed(t, n)
		})
		c.startRoller(n, released)
		instances = append(instances, n)
	}
	versions := []string{tree}
	if !testing.Short() {
		versions = append(versions, released, tree)
	}
	for _, version := range versions {
		for i, n := range instances {
			if i == 1 {
				n.Kill()
			} else {
				must(t, n.Stop())
			}
			c.startRoller(n, version)
		}
	}
	for _, n := range instances {
		must(t, n.Stop())
	}
	c.mustAdminister(func(admin *kadm.Client) error {
		_, err := admin.DeleteGroup(c.ctx, "roller")
		return err
	})
	c.startRoller(instances[0], tree)

	want := stopLoad()
	c.await("each record has its two results", func(ctx context.Context) error {
		records, err := c.readCommitted(ctx, "results")
		if err == nil && len(records) < len(want) {
			err = fmt.Errorf("there are %d results of %d", len(records), len(want))
		}
		return err
	})
	must(t, instances[0].Stop())
	records, err := c.readCommitted(c.ctx, "results")
	must(t, err)
	got := values(records)
	slices.Sort(got)
	must(t, same("the results", got, want))
}

// startRoller starts an instance, and waits until it processes records.
func (c *cluster) startRoller(n *nodes.Node, binary string) {
	c.t.Helper()
	n.Moldau = binary
	logged := n.Said()
	must(c.t, n.Start())
	c.await("the instance processes records", func(context.Context) error {
		lines, err := n.Lines(logged, regexp.MustCompile(" running$"))
		if len(lines) == 0 {
			return errors.Join(fmt.Errorf("%s does not say that it is running", n.Log), err)
		}
		return nil
	})
}

// startEvents writes records until stop is called, which returns the results that they must have, sorted.
func (c *cluster) startEvents() (stop func() []string) {
	client, _ := c.client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	ctx, cancel := context.WithCancel(c.ctx)
	done := make(chan error, 1)
	var want []string
	go func() {
		defer client.Close()
		counts := map[string]int{}
		var err error
		for serial := 0; ctx.Err() == nil && err == nil; time.Sleep(20 * time.Millisecond) {
			var records []*kgo.Record
			for now := time.Now(); len(records) < 20; serial++ {
				word := named("word", serial%37)
				records = append(records, &kgo.Record{Topic: "events", Value: []byte(word), Timestamp: now})
				for _, result := range []string{"total " + word, fmt.Sprintf("window %s %d", word, now.Unix())} {
					counts[result]++
					want = append(want, fmt.Sprint(result, " ", counts[result]))
				}
			}
			err = client.ProduceSync(c.ctx, records...).FirstErr()
		}
		done <- err
	}()
	c.t.Cleanup(cancel)
	return func() []string {
		cancel()
		must(c.t, <-done)
		slices.Sort(want)
		return want
	}
}
