package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// leadWith makes the first of replicas the leader of partition 0 of topic t.
func (c *cluster) leadWith(replicas ...int32) {
	c.t.Helper()
	admin := kadm.NewClient(c.client(0))
	var to kadm.AlterPartitionAssignmentsReq
	to.Assign("t", 0, replicas)
	altered, err := admin.AlterPartitionAssignments(c.t.Context(), to)
	if err = errors.Join(err, altered.Error()); err != nil {
		c.t.Fatal(err)
	}
	if _, err := admin.ElectLeaders(c.t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{"t": {0: {}}}); err != nil {
		c.t.Fatal(err)
	}
	for i := range c.nodes {
		c.until(i, "t", fmt.Sprintf("led by %d", replicas[0]), func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == replicas[0] })
	}
}

// committedTable writes a record to topic t, and returns the last committed value of every other key up to it.
func (c *cluster) committedTable(producer *kgo.Client) map[string]string {
	c.t.Helper()
	last, err := producer.ProduceSync(c.t.Context(), kgo.KeyStringRecord("filler", "x")).First()
	if err != nil {
		c.t.Fatal(err)
	}
	consumer := c.client(0, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), clusterPatience) // a lost marker leaves its transaction open for ever
	defer cancel()
	table := map[string]string{}
	for offset := int64(-1); offset < last.Offset; {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			c.t.Fatal(err)
		}
		fetches.EachRecord(func(r *kgo.Record) { table[string(r.Key)], offset = string(r.Value), r.Offset })
	}
	delete(table, "filler")
	return table
}

func TestReplicaThatMissedATombstoneAndAMarker(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.addSettings("log.cleaner.backoff.ms", "10", "auto.leader.rebalance.enable", "false", "transaction.state.log.num.partitions", "1")
		c.start(0, 1, 2)
		configs := map[string]*string{
			"cleanup.policy": new("compact"), "segment.ms": new("1"), "min.cleanable.dirty.ratio": new("0"), "delete.retention.ms": new("0"),
		}
		if _, err := kadm.NewClient(c.client(0)).CreateTopic(t.Context(), 1, 3, configs, "t"); err != nil {
			t.Fatal(err)
		}
		c.inSync(0, "t", 3)
		c.leadWith(1, 2, 3)
		plain := c.client(0, kgo.DefaultProduceTopic("t"))
		app := c.client(0, kgo.DefaultProduceTopic("t"), kgo.TransactionalID("app"))
		must := func(errs ...error) {
			t.Helper()
			if err := errors.Join(errs...); err != nil {
				t.Fatal(err)
			}
		}
		put := func(cl *kgo.Client, r *kgo.Record) error { return cl.ProduceSync(t.Context(), r).FirstErr() }
		must(put(plain, kgo.KeyStringRecord("erased", "personal")), put(plain, kgo.KeyStringRecord("balance", "committed")))
		must(app.BeginTransaction(), put(app, kgo.KeyStringRecord("balance", "aborted")))
		c.stop(2)
		time.Sleep(time.Second) // until its last fetch has ended, for which the leader would keep tombstones
		must(app.EndTransaction(t.Context(), kgo.TryAbort), put(plain, &kgo.Record{Key: []byte("erased")}))

		want := map[string]string{"balance": "committed"}
		wait.For(t, "the tombstone is purged", paced(func() error {
			if got := c.committedTable(plain); !maps.Equal(got, want) {
				return fmt.Errorf("the table is %v", got)
			}
			return nil
		}))
		c.start(2)
		c.until(0, "t", "in sync on node 3", func(p kmsg.MetadataResponseTopicPartition) bool { return slices.Contains(p.ISR, 3) })
		c.leadWith(3, 1, 2)
		if got := c.committedTable(plain); !maps.Equal(got, want) {
			t.Errorf("the late replica serves %v, the others served %v", got, want)
		}
	})
}
