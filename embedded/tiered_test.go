package embedded_test

import (
	"context"
	"fmt"
	"log"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/testclient"
)

// A consumer reads a record that has left the broker's disk.
func ExampleTieredStorage() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	b, err := embedded.New(ctx, embedded.TieredStorage(),
		embedded.Topic("orders", 1, "remote.storage.enable=true", "local.retention.ms=1"))
	if err != nil {
		log.Fatal(err)
	}
	defer b.Close()

	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addrs()...))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	offset := store(ctx, b, "orders")
	if err := awaitLocalStart(ctx, client, "orders", offset+1); err != nil {
		log.Fatal(err)
	}
	client.AddConsumeTopics("orders")
	for _, r := range client.PollFetches(ctx).Records() {
		fmt.Println(r.Offset, string(r.Value))
	}
	// Output: 0 order
}

// awaitLocalStart waits until the leader of partition 0 has no record below an offset on its disk.
func awaitLocalStart(ctx context.Context, client *kgo.Client, topic string, offset int64) error {
	for {
		starts, err := kadm.NewClient(client).ListLocalLogStartOffsets(ctx, topic)
		if start, _ := starts.Lookup(topic, 0); err != nil || start.Offset >= offset {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// The bucket has the only copy of the record, so the second cluster must find it without the option.
func TestDataDirKeepsItsBucket(t *testing.T) {
	forSizes(t, func(t *testing.T, nodes int) {
		dir := t.TempDir()
		b := embedded.Start(t, embedded.Nodes(nodes), embedded.DataDir(dir), embedded.TieredStorage(),
			embedded.Topic("t", 1, "remote.storage.enable=true", "local.retention.ms=1"))
		produce(t, b, "old")
		testclient.Must(t, awaitLocalStart(patient(t), client(t, b), "t", 1))
		testclient.Must(t, b.Close())

		_, err := embedded.New(patient(t), embedded.Nodes(nodes+1), embedded.DataDir(dir))
		wantError(t, err, "the number of nodes cannot change")
		consume(t, embedded.Start(t, embedded.Nodes(nodes), embedded.DataDir(dir)), "old")
	})
}
