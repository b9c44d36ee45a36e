package broker

import (
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/test/harness/wait"
)

// A tableReader builds the table of topic t, one batch at a time, as a consumer in rack "c".
type tableReader struct {
	c     *tieredCluster
	next  int64
	table map[string]string
}

// readBatch applies the next batch, which it fetches from a node.
func (r *tableReader) readBatch(node int) {
	c := r.c
	c.t.Helper()
	cl := c.client(0)
	defer cl.Close()
	req := c.fetchOf(1, 5*time.Second, "t")
	req.Rack = "c"
	req.Topics[0].Partitions[0].FetchOffset = r.next
	req.Topics[0].Partitions[0].PartitionMaxBytes = 1
	resp, err := req.RequestWith(c.t.Context(), cl.Broker(node))
	c.must(err)
	p := &resp.Topics[0].Partitions[0]
	c.must(kerr.ErrorForCode(p.ErrorCode))
	fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: r.next}, p, kgo.DefaultDecompressor(), nil)
	if fetched.Err != nil || next <= r.next {
		c.t.Fatalf("node %d returned nothing at offset %d: %v", node, r.next, fetched.Err)
	}
	r.next = next
	for _, record := range fetched.Records {
		r.table[string(record.Key)] = string(record.Value)
		if record.Value == nil {
			delete(r.table, string(record.Key))
		}
	}
}

// Node 3 never compacts its disk, so it still has a value whose tombstone has left the bucket. A
// consumer begins there, and reads on in the bucket well within delete.retention.ms.
func TestConsumerOfAnUncompactedDiskMissesNoTombstone(t *testing.T) {
	configs := []string{"cleanup.policy", "compact", "local.retention.ms", "3600000", "delete.retention.ms", "60000", "min.cleanable.dirty.ratio", "0"}
	for name, replicas := range map[string][]int32{"follower": {1, 2, 3}, "new leader": {3, 1, 2}} {
		t.Run(name, func(t *testing.T) {
			withTieredTopic(t, configs, func(t *testing.T, c *tieredCluster) {
				c.stop(2)
				c.Nodes[2].Settings = append(c.Nodes[2].Settings, inproc.Settings("log.cleaner.enable", "false", "broker.rack", "c")...)
				c.start(2)
				c.inSync(0, "t", 3)
				cl := c.client(0, kgo.DefaultProduceTopic("t"))
				for _, r := range []*kgo.Record{kgo.KeyStringRecord("erased", "old"), {Key: []byte("erased")}, kgo.KeyStringRecord("kept", "1")} {
					time.Sleep(5 * time.Millisecond)
					c.must(cl.ProduceSync(t.Context(), r).FirstErr())
					c.written++
				}
				c.write(1)
				time.Sleep(time.Minute)
				wait.Until(t, "the tombstone has left the bucket", func() bool { return c.remote().Purged >= 2 })
				c.leadWith(replicas...)

				reader := tableReader{c: c, table: map[string]string{}}
				reader.readBatch(3)
				c.set("local.retention.ms", "1")
				c.onlyRemote()
				for reader.next < int64(c.written) {
					reader.readBatch(3)
				}
				if want := map[string]string{"kept": "1", "k": "3"}; !maps.Equal(reader.table, want) {
					t.Errorf("the table is %v, want %v", reader.table, want)
				}
			})
		})
	}
}
