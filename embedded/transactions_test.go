package embedded_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

// A transaction ends although one of its topics has been deleted, and leaves nothing in a new topic
// of that name. Every node leads a partition of each topic, so markers are both local and remote.
func TestTopicDeletedDuringTransaction(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := embedded.Start(t, embedded.Nodes(3))
		for _, recreated := range []int32{0, 2, 3} { // partitions of the new topic
			for _, commit := range []bool{true, false} {
				name := fmt.Sprintf("recreated-%d-commit-%v", recreated, commit)
				virtual.Step(t, name, func(t *testing.T) {
					deleteDuringTransaction(t, b, name, recreated, commit)
				})
			}
		}
	})
}

func deleteDuringTransaction(t *testing.T, b *embedded.Cluster, id string, recreated int32, commit bool) {
	ctx, kept, deleted := patient(t), id+"-kept", id+"-deleted"
	adm := kadm.NewClient(client(t, b))
	create := func(topic string, partitions int32) {
		_, err := adm.CreateTopic(ctx, partitions, 3, nil, topic)
		testclient.Must(t, err)
	}
	create(kept, 3)
	create(deleted, 3)
	producer := transactionalProducer(t, b, id)
	writeToEach(t, producer, "first", 3, kept, deleted)
	_, err := adm.DeleteTopic(ctx, deleted)
	testclient.Must(t, err)
	if recreated > 0 {
		create(deleted, recreated)
	}
	testclient.Must(t, producer.EndTransaction(ctx, kgo.TransactionEndTry(commit)))
	awaitTransactionState(t, ctx, adm, id, map[bool]string{true: "CompleteCommit", false: "CompleteAbort"}[commit])

	// The same producer goes on, and its records are readable: no transaction was left open.
	producer.PurgeTopicsFromClient(deleted)
	writeToEach(t, producer, "second", 3, kept)
	testclient.Must(t, producer.EndTransaction(ctx, kgo.TryCommit))
	if commit {
		wantCommitted(t, b, kept, 3, "first", "second")
	} else {
		wantCommitted(t, b, kept, 3, "second")
	}
	if recreated > 0 {
		writeToEach(t, producer, "third", recreated, deleted)
		testclient.Must(t, producer.EndTransaction(ctx, kgo.TryCommit))
		wantCommitted(t, b, deleted, recreated, "third")
	}
}

func transactionalProducer(t *testing.T, b *embedded.Cluster, id string) *kgo.Client {
	return client(t, b, kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.TransactionTimeout(5*time.Minute), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
		kgo.UnknownTopicRetries(-1))
}

// writeToEach begins a transaction, and writes a value to every partition of the topics.
func writeToEach(t *testing.T, cl *kgo.Client, value string, partitions int32, topics ...string) {
	t.Helper()
	var records []*kgo.Record
	for _, topic := range topics {
		for p := range partitions {
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: []byte(value)})
		}
	}
	testclient.Must(t, cl.BeginTransaction())
	testclient.Must(t, cl.ProduceSync(patient(t), records...).FirstErr())
}

func awaitTransactionState(t *testing.T, ctx context.Context, adm *kadm.Client, id, want string) {
	t.Helper()
	for state := ""; state != want; {
		described, err := adm.DescribeTransactions(ctx, id)
		if err != nil || ctx.Err() != nil {
			t.Fatalf("the transaction is in state %q, want %s: %v", state, want, err)
		}
		if state = described[id].State; state != want {
			time.Sleep(10 * time.Millisecond)
		}
	}
}

// wantCommitted expects a read_committed consumer to get these values first from each partition.
func wantCommitted(t *testing.T, b *embedded.Cluster, topic string, partitions int32, want ...string) {
	t.Helper()
	cl := client(t, b, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(50*time.Millisecond))
	defer cl.Close()
	ctx, got := patient(t), make([][]string, partitions)
	for ctx.Err() == nil && slices.ContainsFunc(got, func(values []string) bool { return len(values) < len(want) }) {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got[r.Partition] = append(got[r.Partition], string(r.Value)) })
	}
	for p, values := range got {
		if !slices.Equal(values, want) {
			t.Errorf("partition %d of %s has %q, want %q", p, topic, values, want)
		}
	}
}
