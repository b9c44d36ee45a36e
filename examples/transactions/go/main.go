package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	if len(os.Args) != 5 {
		fmt.Fprintln(os.Stderr, "usage: uppercase BOOTSTRAP INPUT OUTPUT INSTANCE")
		os.Exit(2)
	}
	brokers, input, output, instance := strings.Split(os.Args[1], ","), os.Args[2], os.Args[3], os.Args[4]
	if err := run(context.Background(), brokers, input, output, instance); err != nil {
		fmt.Fprintf(os.Stderr, "copying %s to %s: %v\n", input, output, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, brokers []string, input, output, instance string) error {
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(brokers...),
		kgo.TransactionalID(instance),
		kgo.InstanceID(instance),
		kgo.ConsumerGroup("uppercase-"+input),
		kgo.ConsumeTopics(input),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	)
	if err != nil {
		return err
	}
	defer session.Close()
	// Initialize the producer now, which aborts the open transaction of a previous run.
	if _, _, err := session.Client().ProducerID(ctx); err != nil {
		return err
	}
	for {
		fetches := session.PollRecords(ctx, 500)
		if err := fetches.Err(); err != nil {
			return err
		}
		var results []*kgo.Record
		for r := range fetches.RecordsAll() {
			results = append(results, &kgo.Record{Topic: output, Key: r.Key, Value: bytes.ToUpper(r.Value)})
		}
		if err := session.Begin(); err != nil {
			return err
		}
		if err := session.ProduceSync(ctx, results...).FirstErr(); err != nil {
			return err
		}
		// End commits the offsets too. After a rebalance it aborts instead, and rewinds.
		if _, err := session.End(ctx, kgo.TryCommit); err != nil {
			return err
		}
	}
}
