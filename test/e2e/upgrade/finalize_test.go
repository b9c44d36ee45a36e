//go:build upgrade && linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/test/harness/nodes"
)

// TestClusterUpgrade follows what an operator sees during an upgrade. It starts with group.version
// turned off, so that something is left to finalize even if this tree adds no feature level.
func TestClusterUpgrade(t *testing.T) {
	for _, r := range sharingReleases() {
		t.Run(r.version, func(t *testing.T) { testClusterUpgrade(t, r) })
	}
}

func testClusterUpgrade(t *testing.T, r release) {
	released := r.binary(t)
	c := startCluster(t, nodes.Count, released)
	c.disableFeature("group.version")
	old := c.features(1)
	if level := old.supported["moldau.version"]; level != r.level {
		t.Fatalf("the release supports moldau.version %d, and its row in releases says %d", level, r.level)
	}

	c.restart(c.Node(1), cleanStop, current)
	c.restart(c.Node(2), cleanStop, current)
	addsLevels := !maps.Equal(c.features(1).supported, old.supported)
	if addsLevels {
		c.expectRefusal("broker 3 runs an older release")
	}
	must(t, c.Node(3).Stop())
	c.await("broker 3 is fenced", c.State(3, "fenced"))
	c.expectRefusal("broker 3 is down")
	c.Node(3).Moldau = current
	must(t, c.Node(3).Start())
	c.await("the cluster is healthy", c.Well)

	if out := c.mustRun(current, "cluster", "health"); !strings.Contains(out, "group.version from 0 to 1") || !strings.Contains(out, "moldau cluster upgrade") {
		t.Errorf("cluster health does not say what is waiting:\n%s", out)
	}
	c.mustRun(current, "cluster", "upgrade", "--dry-run")
	c.restartAll(cleanStop, current) // no node can be behind after this
	if now := c.features(1).finalized; !maps.Equal(now, old.finalized) {
		t.Fatalf("refusals and a dry run changed the finalized features from %v to %v", old.finalized, now)
	}

	if r.brokerOnly {
		if err := c.commitTransaction(); !errors.Is(err, kerr.UnsupportedVersion) {
			t.Errorf("a transaction before the upgrade is finalized: %v, want UNSUPPORTED_VERSION", err)
		}
	}
	c.mustRun(current, "cluster", "upgrade")
	c.awaitFinalized()
	c.createTopic("transactional", 1)
	must(t, c.commitTransaction())
	if out := c.mustRun(current, "cluster", "health"); strings.Contains(out, "upgrade") {
		t.Errorf("cluster health still reports an upgrade:\n%s", out)
	}
	if out := c.mustRun(current, "cluster", "upgrade"); !strings.Contains(out, "Nothing to finalize") {
		t.Errorf("a second cluster upgrade printed:\n%s", out)
	}
	if c.features(1).finalized["moldau.version"] > old.supported["moldau.version"] {
		c.expectNoWayBack(c.Node(3), released)
	}
}

// commitTransaction writes a record in a transaction, and reads it as a read_committed consumer.
func (c *cluster) commitTransaction() error {
	ctx, cancel := context.WithTimeout(c.t.Context(), nodes.Patience)
	defer cancel()
	client, _ := c.client(kgo.TransactionalID("upgrade"), kgo.DefaultProduceTopic("transactional"),
		kgo.ConsumeTopics("transactional"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	if _, _, err := client.ProducerID(ctx); err != nil {
		return err
	}
	must(c.t, client.BeginTransaction())
	must(c.t, client.ProduceSync(ctx, kgo.StringRecord("once")).FirstErr())
	must(c.t, client.EndTransaction(ctx, kgo.TryCommit))
	return client.PollFetches(ctx).Err()
}

func (c *cluster) expectRefusal(reason string) {
	c.t.Helper()
	c.await("cluster upgrade says that "+reason, func(context.Context) error {
		out, status := c.moldau(current, "cluster", "upgrade")
		if status != 1 {
			c.t.Fatalf("cluster upgrade exited with %d although %s:\n%s", status, reason, out)
		}
		if !strings.Contains(out, reason) { // the broker that it asked may be a moment behind
			return errors.New(out)
		}
		return nil
	})
}

// expectNoWayBack checks that the release exits with a reason, and leaves the data usable.
func (c *cluster) expectNoWayBack(n *nodes.Node, released string) {
	must(c.t, n.Stop())
	logged := n.Said()
	n.Moldau = released
	must(c.t, n.Start())
	for deadline := time.Now().Add(nodes.Patience); !n.Ended(); time.Sleep(nodes.Poll) {
		if time.Now().After(deadline) {
			c.t.Fatal("the release keeps running in a cluster that has finalized a later moldau.version")
		}
	}
	if lines, err := n.Lines(logged, regexp.MustCompile(`moldau\.version`)); len(lines) == 0 {
		c.t.Errorf("the release exited without naming moldau.version (%v)", err)
	}
	c.restart(n, kill9, current)
}

// featureLevels has the highest level that a node supports of each feature, and the finalized one.
type featureLevels struct{ supported, finalized map[string]int16 }

func (c *cluster) features(id int32) featureLevels {
	c.t.Helper()
	client, err := c.Client(c.Address(id))
	must(c.t, err)
	defer client.Close()
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "upgrade-test", "1"
	resp, err := req.RequestWith(c.ctx, client.SeedBrokers()[0])
	must(c.t, err)
	must(c.t, kerr.ErrorForCode(resp.ErrorCode))
	levels := featureLevels{map[string]int16{}, map[string]int16{}}
	for _, f := range resp.SupportedFeatures {
		levels.supported[f.Name] = f.MaxVersion
	}
	for _, f := range resp.FinalizedFeatures {
		levels.finalized[f.Name] = f.MaxVersionLevel
	}
	return levels
}

// awaitFinalized waits until every node has every feature at the highest level that it supports.
func (c *cluster) awaitFinalized() {
	c.t.Helper()
	c.awaitFeatures("all features are finalized", func(f featureLevels) bool { return len(f.finalized) > 0 && maps.Equal(f.finalized, f.supported) })
}

func (c *cluster) awaitFeatures(what string, ok func(featureLevels) bool) {
	c.t.Helper()
	c.await(what, func(context.Context) error {
		for _, n := range c.Nodes {
			if f := c.features(int32(n.ID)); !ok(f) {
				return fmt.Errorf("node %d has %+v", n.ID, f)
			}
		}
		return nil
	})
}

func (c *cluster) disableFeature(name string) {
	const safeDowngrade = 2
	client, _ := c.client()
	defer client.Close()
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: name, UpgradeType: safeDowngrade}}
	resp, err := req.RequestWith(c.ctx, client)
	must(c.t, err)
	must(c.t, kerr.ErrorForCode(resp.ErrorCode))
	c.awaitFeatures(name+" is off", func(f featureLevels) bool { return f.finalized[name] == 0 })
}
