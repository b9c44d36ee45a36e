package embedded_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
)

// A program starts a broker with New. A test calls embedded.Start(t) instead, with the same options.
func Example() {
	ctx := context.Background()
	b, err := embedded.New(ctx, embedded.Topic("greetings", 1))
	if err != nil {
		log.Fatal(err)
	}
	defer b.Close()

	client, err := kgo.NewClient(
		kgo.SeedBrokers(b.Addrs()...),
		kgo.ConsumerGroup("readers"),
		kgo.ConsumeTopics("greetings"),
	)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	hello := &kgo.Record{Topic: "greetings", Value: []byte("hello")}
	if err := client.ProduceSync(ctx, hello).FirstErr(); err != nil {
		log.Fatal(err)
	}
	for _, r := range client.PollFetches(ctx).Records() {
		fmt.Println(string(r.Value))
	}
	// Output: hello
}

// A cluster of three nodes keeps accepting records when one of them crashes.
func ExampleCluster_Crash() {
	ctx := context.Background()
	b, err := embedded.New(ctx, embedded.Nodes(3), embedded.Topic("orders", 1, "min.insync.replicas=2"))
	if err != nil {
		log.Fatal(err)
	}
	defer b.Close()

	if err := b.Crash(2); err != nil {
		log.Fatal(err)
	}
	fmt.Println("stored at offset", store(ctx, b, "orders"))

	if err := b.Restart(ctx, 2); err != nil {
		log.Fatal(err)
	}
	fmt.Println("stored at offset", store(ctx, b, "orders"))
	// Output:
	// stored at offset 0
	// stored at offset 1
}

// A cluster finds the data that an earlier one left in its directory.
func ExampleDataDir() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "orders")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	for range 2 {
		b, err := embedded.New(ctx, embedded.DataDir(dir), embedded.Topic("orders", 1))
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("stored at offset", store(ctx, b, "orders"))
		if err := b.Close(); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// stored at offset 0
	// stored at offset 1
}

// store produces one record and returns its offset.
func store(ctx context.Context, b *embedded.Cluster, topic string) int64 {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addrs()...))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	r, err := client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("order")}).First()
	if err != nil {
		log.Fatal(err)
	}
	return r.Offset
}
