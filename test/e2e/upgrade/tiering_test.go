//go:build upgrade && linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/nodes"
)

// TestUpgradeBringsTieredStorage tiers a topic that was written by the last release without the feature.
func TestUpgradeBringsTieredStorage(t *testing.T) {
	c := startCluster(t, nodes.Count, earlierBinary(t, "0.2.0"))
	c.createTopic("history", 1, "segment.ms", "1", "retention.ms", "-1")
	want := c.writeTransactions("history", "old")

	// This transaction stays open through the upgrade and the backfill.
	open, _ := c.client(kgo.TransactionalID("open"), kgo.DefaultProduceTopic("history"), kgo.TransactionTimeout(10*nodes.Patience))
	defer open.Close()
	must(t, open.BeginTransaction())
	spanning := kgo.StringRecord("aborted after the upgrade")
	must(t, open.ProduceSync(c.ctx, spanning).FirstErr())
	c.produceValues("history", "behind the open transaction")

	c.addBucket()
	for _, n := range c.Nodes {
		c.restart(n, cleanStop, current)
	}
	enable := []string{"topic", "alter", "history", "-c", "remote.storage.enable=true", "-c", "local.retention.ms=1"}
	if out, status := c.moldau(current, enable...); status != 1 || !strings.Contains(out, "moldau cluster upgrade") {
		t.Fatalf("tiering a topic before cluster upgrade exited with %d:\n%s", status, out)
	}
	c.mustRun(current, "cluster", "upgrade")
	c.awaitFinalized()
	c.mustRun(current, enable...)
	c.awaitOnlyInBucket("history", spanning.Offset)
	c.awaitValues("history", want)

	must(t, open.EndTransaction(c.ctx, kgo.TryAbort))
	want = append(want, "behind the open transaction")
	want = append(want, c.writeTransactions("history", "new")...)
	records := c.awaitValues("history", want)
	c.awaitOnlyInBucket("history", records[len(records)-1].Offset+1)
	c.restartAll(kill9, current)
	c.awaitValues("history", want)
}

// addBucket gives all nodes one directory as their bucket, from their next start on.
func (c *cluster) addBucket() {
	must(c.t, os.Mkdir(c.path("bucket"), 0o755))
	c.override(
		"remote.log.storage.system.enable=true",
		"remote.storage.url="+c.bucketURL(),
		"remote.log.manager.task.interval.ms=200",
		"log.retention.check.interval.ms=200",
		"log.initial.task.delay.ms=0",
	)
}

func (c *cluster) bucketURL() string { return "file://" + c.path("bucket") }

// writeTransactions writes committed and aborted transactions with plain records inside them, and
// returns the values that a read_committed consumer gets.
func (c *cluster) writeTransactions(topic, prefix string) (visible []string) {
	c.t.Helper()
	client, _ := c.client(kgo.TransactionalID(prefix), kgo.DefaultProduceTopic(topic))
	defer client.Close()
	for i := range 7 {
		first, plain, last := fmt.Sprint(prefix, "-first-", i), fmt.Sprint(prefix, "-plain-", i), fmt.Sprint(prefix, "-last-", i)
		commit := i%2 == 0
		must(c.t, client.BeginTransaction())
		must(c.t, client.ProduceSync(c.ctx, kgo.StringRecord(first)).FirstErr())
		c.produceValues(topic, plain)
		must(c.t, client.ProduceSync(c.ctx, kgo.StringRecord(last)).FirstErr())
		must(c.t, client.EndTransaction(c.ctx, kgo.TransactionEndTry(commit)))
		if commit {
			visible = append(visible, first, plain, last)
		} else {
			visible = append(visible, plain)
		}
	}
	return visible
}

// awaitOnlyInBucket waits until the leader of a topic's only partition has no record below end on its disk.
func (c *cluster) awaitOnlyInBucket(topic string, end int64) {
	c.t.Helper()
	c.awaitAdmin("the records are only in the bucket", func(ctx context.Context, admin *kadm.Client) error {
		starts, err := admin.ListLocalLogStartOffsets(ctx, topic)
		if err := errors.Join(err, starts.Error()); err != nil {
			return err
		}
		if start := starts[topic][0].Offset; start < end {
			return fmt.Errorf("the local log starts at %d, below %d", start, end)
		}
		return nil
	})
}
