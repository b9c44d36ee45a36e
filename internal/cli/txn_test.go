package cli

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

// unverified lets a producer write in a transaction that no coordinator knows.
var unverified = embedded.Config("transaction.partition.verification.enable", "false")

const hangingProducerID = 9000

// beginTxn writes a value to t-0 in a transaction. end returns once its markers are written.
func (c *testCluster) beginTxn(id, value string) (end func(kgo.TransactionEndTry)) {
	c.t.Helper()
	client := c.NewClient(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err := client.BeginTransaction(); err != nil {
		c.t.Fatal(err)
	}
	if err := client.ProduceSync(c.t.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
	return func(how kgo.TransactionEndTry) {
		c.t.Helper()
		if err := client.EndTransaction(c.t.Context(), how); err != nil {
			c.t.Fatal(err)
		}
		c.until("the markers", func() bool { return strings.Contains(c.ok("", "txn", "describe", id).stdout, "Complete") })
	}
}

// leader returns the leader of a partition of t.
func (c *testCluster) leader(partition int32) int32 {
	c.t.Helper()
	topics, err := admin.FetchTopics(c.t.Context(), c.NewClient(), []string{"t"})
	leader, ok := admin.PartitionLeaders(topics)[admin.TopicPartition{Topic: "t", Partition: partition}]
	if err != nil || !ok {
		c.t.Fatalf("the metadata has no partition t-%d: %v", partition, err)
	}
	return leader
}

// hang leaves a transaction hanging in a partition of t, on a cluster that is unverified.
func (c *testCluster) hang(partition int32, producerID int64) {
	c.t.Helper()
	if err := writeHanging(c.t.Context(), c.brokers, c.leader(partition), partition, producerID); err != nil {
		c.t.Fatal(err)
	}
}

func writeHanging(ctx context.Context, brokers string, leader, partition int32, producerID int64) error {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 11) // later versions add the partition to the transaction
	b := record.NewBuilder()
	b.ProducerEpoch, b.BaseSequence, b.Transactional = 3, 0, true
	b.ProducerID = ids.ProducerID(producerID)
	req := kmsg.NewPtrProduceRequest()
	req.TransactionID, req.Acks, req.TimeoutMillis = new("late"), -1, 30_000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{
		{Partition: partition, Records: b.Append(time.Now().UnixMilli(), nil, []byte("hanging")).MustBuild()},
	}}}
	client, err := kgo.NewClient(testclient.Options(kgo.MaxVersions(versions), kgo.SeedBrokers(strings.Split(brokers, ",")...))...)
	if err != nil {
		return err
	}
	defer client.Close()
	resp, err := req.RequestWith(ctx, client.Broker(int(leader)))
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// fails runs a command that must exit with status and have want in its standard error.
func (c *testCluster) fails(status int, want string, args ...string) {
	c.t.Helper()
	if got := c.run("", args...); got.status != status || !strings.Contains(got.stderr, want) {
		c.t.Errorf("moldau %s: status %d, %q; want %d, %q", strings.Join(args, " "), got.status, got.stderr, status, want)
	}
}

func decodeJSON[T any](t *testing.T, text string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
	return v
}

func (c *testCluster) hanging() []admin.OpenTxn {
	c.t.Helper()
	return decodeJSON[[]admin.OpenTxn](c.t, c.ok("", "txn", "ls", "--hanging", "-o", "json").stdout)
}

func TestTxnListAndDescribe(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Topic("t", 1))
		for _, args := range [][]string{{"txn", "ls", "-o", "json"}, {"txn", "ls", "--hanging", "-o", "json"}} {
			if got := c.ok("", args...).stdout; got != "[]\n" {
				t.Errorf("%v on a new cluster: %s", args, got)
			}
		}
		c.beginTxn("done", "a")(kgo.TryCommit)
		began := time.Now().UnixMilli()
		c.beginTxn("open", "b")
		want := "TRANSACTIONAL ID STATE PRODUCER ID COORDINATOR\ndone CompleteCommit 0 1\nopen Ongoing 1 1\n"
		if got := clitest.Squeeze(c.ok("", "txn", "ls").stdout); got != want {
			t.Errorf("got\n%swant\n%s", got, want)
		}
		got := c.run("", "txn", "describe", "open", "nobody", "-o", "json")
		if got.status != command.StatusError || !strings.Contains(got.stderr, `transactional id "nobody" does not exist`) {
			t.Errorf("%+v", got)
		}
		described := decodeJSON[[]admin.Txn](t, got.stdout)
		if len(described) != 1 || described[0].ListedTxn != (admin.ListedTxn{TransactionalID: "open", State: "Ongoing", ProducerID: 1, Coordinator: 1}) || described[0].TimeoutMs != 600_000 ||
			described[0].StartMs < began || !slices.Equal(described[0].Partitions, []admin.TopicPartition{{Topic: "t", Partition: 0}}) {
			t.Errorf("%+v", described)
		}
		if got := clitest.Squeeze(c.ok("", "txn", "describe", "open").stdout); !strings.HasSuffix(got, " 10m0s t-0\n") {
			t.Error(got)
		}
		c.fails(command.StatusUsage, "cannot be empty", "txn", "describe", "")
	})
}

func TestTxnAbortEndsOnlyHangingTransactions(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, unverified, embedded.Nodes(3), embedded.Topic("t", 2))
		c.hang(0, hangingProducerID)
		end := c.beginTxn("open", "a")
		// A producer that its coordinator knows, in a partition that is not in its transaction.
		known := decodeJSON[[]admin.ListedTxn](t, c.ok("", "txn", "ls", "-o", "json").stdout)[0].ProducerID
		c.hang(1, known)
		got := c.hanging()
		if len(got) != 2 || got[0].TopicPartition != (admin.TopicPartition{Topic: "t", Partition: 0}) || got[0].ProducerID != hangingProducerID || got[0].ProducerEpoch != 3 ||
			got[0].StartOffset != 0 || got[1].TopicPartition != (admin.TopicPartition{Topic: "t", Partition: 1}) || got[1].ProducerID != known {
			t.Fatalf("hanging: %+v", got)
		}
		c.fails(command.StatusError, `transactional id "open" has it open; wait until`, "txn", "abort", "t", "-p", "0", "--start-offset", "1")
		c.fails(command.StatusError, "no open transaction starts at offset 7 of t-0", "txn", "abort", "t", "-p", "0", "--start-offset", "7")
		c.fails(command.StatusError, "has no partition 2", "txn", "abort", "t", "-p", "2", "--start-offset", "0")
		c.fails(command.StatusError, `topic "u" does not exist`, "txn", "abort", "u", "-p", "0", "--start-offset", "0")
		c.fails(command.StatusUsage, "are required", "txn", "abort", "t", "-p", "0")
		end(kgo.TryCommit)
		c.ok("", "txn", "abort", "t", "-p", "0", "--start-offset", "0")
		c.ok("", "txn", "abort", "t", "-p", "1", "--start-offset", "0")
		if got := c.hanging(); len(got) != 0 {
			t.Errorf("hanging after the aborts: %+v", got)
		}
		reader := c.NewClient(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		if records := reader.PollFetches(t.Context()).Records(); len(records) != 1 || string(records[0].Value) != "a" {
			t.Errorf("committed records: %v", records)
		}
	})
}

func TestTxnAbortRefusesWithoutTheCoordinator(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Nodes(3), embedded.Topic("t", 1), embedded.Config("transaction.state.log.replication.factor", "1"))
		c.beginTxn("open", "a")
		coordinator := decodeJSON[[]admin.ListedTxn](t, c.ok("", "txn", "ls", "-o", "json").stdout)[0].Coordinator
		if err := c.nodes.Stop(int(coordinator)); err != nil {
			t.Fatal(err)
		}
		c.until("the coordinator to be missed", func() bool {
			got := c.run("", "txn", "abort", "t", "-p", "0", "--start-offset", "0", "--timeout", "1s")
			if got.status == command.StatusOK {
				t.Fatal(got.stdout)
			}
			return strings.Contains(got.stderr, "has no leader, so its transactions are unknown")
		})
	})
}

// The only replica of the partition is down, so the transaction stays in PrepareCommit.
func TestTxnThatIsCommittingIsNotHanging(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Nodes(3), embedded.Config("default.replication.factor", "1"), embedded.Topic("t", 1))
		client := c.NewClient(kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
		if err := errors.Join(client.BeginTransaction(), client.ProduceSync(t.Context(), kgo.StringRecord("a")).FirstErr()); err != nil {
			t.Fatal(err)
		}
		open, err := admin.FindOpenTxns(t.Context(), client, map[admin.TopicPartition]int32{{Topic: "t", Partition: 0}: c.leader(0)})
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(c.nodes.Stop(int(open[0].Leader)), client.EndTransaction(t.Context(), kgo.TryCommit)); err != nil {
			t.Fatal(err)
		}
		var owned []admin.OpenTxn
		c.until("the coordinators", func() bool {
			owned, err = admin.FindOwners(t.Context(), client, open)
			return err == nil
		})
		if len(owned) != 1 || owned[0].Owner == nil || owned[0].Owner.State != "PrepareCommit" {
			t.Errorf("%+v", owned)
		}
	})
}
