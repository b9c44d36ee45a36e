package broker

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/maintenance"
	"github.com/moldau/moldau/test/harness/virtual"
)

// lastSource records which broker a client last read a batch from.
type lastSource struct{ node atomic.Int32 }

func (s *lastSource) OnFetchBatchRead(b kgo.BrokerMetadata, _ string, _ int32, _ kgo.FetchBatchMetrics) {
	s.node.Store(b.NodeID)
}

func TestConsumersReadFromTheirRack(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.addSettings(
			"replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector", "transaction.state.log.num.partitions", "1",
		)
		for i, rack := range []string{"a", "b", "c"} {
			c.Nodes[i].Settings = inproc.Settings("broker.rack", rack)
		}
		c.start(0, 1, 2)
		c.createOn("t", []int32{1})
		c.move("t", 1, 2, 3)
		producer := c.producer("t", kgo.TransactionalID("p"))
		transact := func(value string, end kgo.TransactionEndTry) {
			c.must(producer.BeginTransaction())
			c.send(producer, value)
			c.must(producer.EndTransaction(t.Context(), end))
		}
		transact("aborted", kgo.TryAbort)
		poll := func(consumer *kgo.Client) kgo.Fetches {
			ctx, cancel := context.WithTimeout(t.Context(), clusterPatience)
			defer cancel()
			return consumer.PollFetches(ctx)
		}
		for rack, want := range map[string]int32{"a": 1, "b": 2, "c": 3, "elsewhere": 1} {
			var source lastSource
			from := kgo.NewOffset().At(int64(c.logOf(0, "t").HighWatermark()))
			consumer := c.client(0, kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(from), kgo.Rack(rack), kgo.WithHooks(&source),
				kgo.FetchIsolationLevel(kgo.ReadCommitted()))
			for _, value := range []string{rack + "1", rack + "2"} {
				transact("aborted", kgo.TryAbort)
				transact(value, kgo.TryCommit)
				fetches := poll(consumer)
				c.must(fetches.Err())
				if got := fetches.Records(); len(got) != 1 || string(got[0].Value) != value || source.node.Load() != want {
					t.Fatalf("rack %s: read %d records from node %d, want only %q from node %d", rack, len(got), source.node.Load(), value, want)
				}
			}
		}
	})
}

func TestAFollowerInMaintenanceSendsItsConsumersToTheLeader(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.addSettings("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector")
		c.Nodes[1].Settings = inproc.Settings("broker.rack", "b")
		c.start(0, 1, 2)
		c.createOn("t", []int32{1})
		c.move("t", 1, 2, 3)
		var source lastSource
		producer := c.producer("t")
		consumer := c.client(0, kgo.ConsumeTopics("t"), kgo.Rack("b"), kgo.WithHooks(&source))
		awaitSource := func(node int32) {
			ctx, cancel := context.WithTimeout(t.Context(), clusterPatience)
			defer cancel()
			for source.node.Load() != node {
				c.send(producer, "record")
				c.must(consumer.PollFetches(ctx).Err())
			}
		}
		awaitSource(2)
		c.must(admin.SetMaintenance(t.Context(), producer, maintenance.Command{Nodes: []int32{2}, On: true}))
		awaitSource(1)
		c.must(admin.SetMaintenance(t.Context(), producer, maintenance.Command{Nodes: []int32{2}}))
		awaitSource(2)
	})
}
