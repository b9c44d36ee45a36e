//go:build manual && linux

package packages

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/wait"
)

// A client is an application outside the containers.
type client struct {
	t    *testing.T
	seed string
	// routes maps each HOST:PORT that the application can reach to where it leads.
	routes map[string]string
}

const (
	topic      = "orders"
	partitions = 8
)

func (c client) open(options ...kgo.Opt) *kgo.Client {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if c.routes[address] == "" {
			return nil, fmt.Errorf("a client cannot reach %s", address)
		}
		return new(net.Dialer).DialContext(ctx, network, c.routes[address])
	}
	kafka, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.seed), kgo.Dialer(dial), kgo.MetadataMinAge(100*time.Millisecond))...)
	must(c.t, err)
	return kafka
}

// awaitBrokers waits until the cluster has n brokers, and returns its id.
func (c client) awaitBrokers(n int) (clusterID string) {
	c.t.Helper()
	wait.NoError(c.t, func() error {
		kafka := c.open()
		defer kafka.Close()
		metadata, err := kadm.NewClient(kafka).BrokerMetadata(c.t.Context())
		if clusterID = metadata.Cluster; err == nil && len(metadata.Brokers) != n {
			err = fmt.Errorf("the cluster has %d brokers, want %d", len(metadata.Brokers), n)
		}
		return err
	})
	return clusterID
}

// write creates the topic, and writes one record to each partition in a transaction.
func (c client) write() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	kafka := c.open(kgo.TransactionalID("writer"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer kafka.Close()
	_, err := kadm.NewClient(kafka).CreateTopic(ctx, partitions, -1, nil, topic)
	must(c.t, cmp.Or(err, kafka.BeginTransaction()))
	var records []*kgo.Record
	for partition := range int32(partitions) {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: fmt.Append(nil, partition)})
	}
	must(c.t, kafka.ProduceSync(ctx, records...).FirstErr())
	must(c.t, kafka.EndTransaction(ctx, kgo.TryCommit))
}

// read expects a new consumer group to receive what write wrote.
func (c client) read(group string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	kafka := c.open(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer kafka.Close()
	for seen := map[int32]bool{}; len(seen) < partitions; {
		fetches := kafka.PollFetches(ctx)
		must(c.t, fetches.Err())
		for _, r := range fetches.Records() {
			if seen[r.Partition] || string(r.Value) != fmt.Sprint(r.Partition) {
				c.t.Fatalf("unexpected record %q at offset %d of partition %d", r.Value, r.Offset, r.Partition)
			}
			seen[r.Partition] = true
		}
	}
}
