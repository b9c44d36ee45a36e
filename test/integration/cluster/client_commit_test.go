package cluster

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

// metadataGate holds up a client's metadata requests while it is locked.
type metadataGate struct{ sync.Mutex }

func (g *metadataGate) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.Metadata.Int16() {
		g.Lock()
		defer g.Unlock()
	}
}

// A second record, which is never sent, holds the client where a busy machine can: after it has sent
// a topic's first record, and before it has noted the topic's partitions.
func TestCommitRightAfterTheFirstRecordOfATopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := testcluster.Start(t, embedded.Topic("t", 1))
		gate, held := new(metadataGate), make(chan struct{})
		partitioner := kgo.BasicConsistentPartitioner(func(string) func(*kgo.Record, int) int {
			return func(r *kgo.Record, _ int) int {
				if r.Partition < 0 {
					<-held
				}
				return int(r.Partition)
			}
		})
		client := c.NewClient(kgo.TransactionalID("id"), kgo.ProducerLinger(0), kgo.RecordPartitioner(partitioner), kgo.WithHooks(gate))
		if err := kclient.BeginFirstTransaction(t.Context(), client); err != nil {
			t.Fatal(err)
		}
		acked := make(chan error)
		gate.Lock()
		client.Produce(t.Context(), &kgo.Record{Topic: "t"}, func(_ *kgo.Record, err error) { acked <- err })
		client.Produce(t.Context(), &kgo.Record{Topic: "t", Partition: -1}, nil)
		gate.Unlock()
		err := <-acked
		time.AfterFunc(200*time.Millisecond, func() { close(held) })
		if err == nil {
			err = kclient.Commit(t.Context(), client)
		}
		if err != nil {
			t.Fatal(err)
		}

		reader := c.NewClient(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
		if records := reader.PollFetches(t.Context()).Records(); len(records) == 0 || records[0].Attrs.IsControl() {
			t.Error("the record was aborted")
		}
	})
}
