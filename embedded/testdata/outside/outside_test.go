// Package outside is a user's module. TestRealOutsideModule copies it out of the repository and runs it.
package outside

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
)

const tests, records = 20, 100

// Every test uses the same topic and group, and must see its own records only.
func TestParallel(t *testing.T) {
	var running sync.WaitGroup
	running.Add(tests)
	for i := range tests {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			started := sync.OnceFunc(running.Done)
			defer started() // also if Start fails
			nodes := 1
			if i%10 == 0 {
				nodes = 3
			}
			b := embedded.Start(t, embedded.Nodes(nodes), embedded.Topic("events", 3))
			started()
			running.Wait() // all twenty clusters are up at once
			roundTrip(t, b.Addrs())
		})
	}
}

func roundTrip(t *testing.T, addrs []string) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.DefaultProduceTopic("events"), kgo.ConsumeTopics("events"),
		kgo.ConsumerGroup("readers"), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	unread := map[string]bool{}
	var batch []*kgo.Record
	for n := range records {
		value := fmt.Sprint(t.Name(), " ", n)
		unread[value] = true
		batch = append(batch, kgo.KeyStringRecord(value, value))
	}
	if err := cl.ProduceSync(ctx, batch...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for len(unread) > 0 {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("%d records are unread: %v", len(unread), err)
		}
		for _, r := range fetches.Records() {
			if !unread[string(r.Value)] {
				t.Fatalf("unexpected record %q", r.Value)
			}
			delete(unread, string(r.Value))
		}
	}
	if err := cl.CommitUncommittedOffsets(ctx); err != nil {
		t.Fatal(err)
	}
}
