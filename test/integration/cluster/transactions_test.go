package cluster

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/pipeline"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

var crashes = flag.Int("crashes", 3, "how many times a node crashes in each test")

// Processors copy a topic in transactions while they abort, die and are replaced, and while nodes
// crash. A read_committed consumer must see every record once, in order per key.
func TestReadProcessWrite(t *testing.T) {
	for name, legacy := range map[string]bool{"transaction.version 2": false, "clients before 4.0": true} {
		t.Run(name, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				c := testcluster.Start(t, embedded.Nodes(3))
				p, err := pipeline.Start(t.Context(), pipeline.Config{Options: processorOptions(c), Rate: 400, MaxBacklog: 400, Timeout: patience})
				testclient.Must(t, err)
				defer p.Close()
				stopProcessors := startProcessors(t, c, p, legacy)
				defer stopProcessors()
				for crash := range *crashes {
					node := 1 + crash%3
					wait.NoError(t, p.Probe()) // so that the node crashes while transactions are under way
					c.Must(c.Crash(node))
					wait.NoError(t, p.Probe())
					c.Must(c.Restart(t.Context(), node))
					awaitInSync(t, c)
				}
				verdict, err := p.Finish(t.Context(), stopProcessors)
				testclient.Must(t, err)
				t.Log(verdict)
			})
		})
	}
}

func startProcessors(t *testing.T, c *testcluster.Cluster, p *pipeline.Pipeline, legacy bool) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var processors sync.WaitGroup
	for id := range uint64(2) {
		processor := &pipeline.Processor{
			TransactionalID: fmt.Sprint("copy-", id), Legacy: legacy, Rand: rand.New(rand.NewPCG(1, id)), Record: p.Record, Logf: t.Logf,
			Options: processorOptions(c, kgo.TransactionTimeout(5*time.Second), kgo.HeartbeatInterval(100*time.Millisecond),
				kgo.SessionTimeout(6*time.Second), kgo.RebalanceTimeout(6*time.Second)),
		}
		processors.Go(func() {
			if err := processor.Run(ctx); err != nil {
				t.Error(err)
			}
		})
	}
	return func() {
		cancel()
		processors.Wait()
	}
}

func processorOptions(c *testcluster.Cluster, opts ...kgo.Opt) []kgo.Opt {
	return append(c.Options(
		kgo.FetchMaxWait(100*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	), opts...)
}

// awaitInSync returns once every partition can lose another replica.
func awaitInSync(t *testing.T, c *testcluster.Cluster) {
	wait.NoError(t, func() error {
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), c.Client)
		if err != nil {
			return err
		}
		for _, topic := range resp.Topics {
			for _, partition := range topic.Partitions {
				if len(partition.ISR) < 3 {
					return fmt.Errorf("%s-%d has the in-sync replicas %v", *topic.Topic, partition.Partition, partition.ISR)
				}
			}
		}
		return nil
	})
}

// An open transaction outlives a crash of the only node, with its pending offsets.
func TestOpenTransactionSurvivesACrash(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := testcluster.Start(t, embedded.Topic("in", 1), embedded.Topic("out", 1))
		client := testclient.New(t, processorOptions(c, kgo.TransactionalID("app"), kgo.DefaultProduceTopic("out"))...)
		ctx, admin := t.Context(), kadm.NewClient(client)
		c.Must(client.BeginTransaction())
		c.Must(client.ProduceSync(ctx, kgo.StringRecord("0")).FirstErr())
		commitInTxn(t, client, 7)
		c.Must(c.Crash())
		c.Must(c.Restart(ctx))

		if offsets, err := admin.FetchOffsets(ctx, "g"); err != nil || len(offsets) > 0 {
			t.Fatalf("before the commit the group has %v, %v", offsets, err)
		}
		if stable, err := admin.ListCommittedOffsets(ctx, "out"); err != nil || stable["out"][0].Offset != 0 {
			t.Fatalf("before the commit the last stable offset is %v, %v", stable, err)
		}
		c.Must(client.EndTransaction(ctx, kgo.TryCommit))
		client.AddConsumeTopics("out")
		polling, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		if fetches := client.PollFetches(polling); fetches.NumRecords() != 1 || string(fetches.Records()[0].Value) != "0" {
			t.Fatalf("after the commit a consumer gets %v, %v", fetches.Records(), fetches.Err())
		}
		if offsets, err := admin.FetchOffsets(kadm.RequireStable(ctx), "g"); err != nil || offsets["in"][0].At != 7 {
			t.Fatalf("after the commit the group has %v, %v", offsets, err)
		}
	})
}

// commitInTxn commits an offset of group g for in-0, in the client's open transaction.
func commitInTxn(t *testing.T, client *kgo.Client, offset int64) {
	id, epoch, err := client.ProducerID(t.Context())
	testclient.Must(t, err)
	topics, err := kadm.NewClient(client).ListTopics(t.Context(), "in")
	testclient.Must(t, err)
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch = "app", "g", id, epoch
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "in", TopicID: topics["in"].ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}
	resp, err := req.RequestWith(t.Context(), client)
	if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("%+v, %v", resp, err)
	}
}
