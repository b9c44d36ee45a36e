//go:build linux

// Command mirror checks and measures the mirror connector. run.sh starts the brokers for it.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	sourceAddr = flag.String("source", "", "the source's broker")
	targetAddr = flag.String("target", "", "the target's broker")
	restAddr   = flag.String("rest", "", "where workers listen")
	linkAddr   = flag.String("link", "", "where the link to the source listens")
	linkedAddr = flag.String("linked", "", "the source's listener that advertises the link")
	dir        = flag.String("dir", "", "the directory for the workers' files")
	moldau     = flag.String("moldau", "", "the moldau binary")
	kafka      = flag.String("kafka", "", "test/harness/kafka/kafka.sh")
	duration   = flag.Duration("duration", 0, "how long the load of migrate lasts")
	records    = flag.Int64("records", 0, "how many records bench mirrors")
	sides      = flag.String("sides", "", "what bench measures: go, java or both")
)

const (
	topic      = "orders"
	partitions = 6
	// patience is how long to wait for anything but the benchmark's copy.
	patience = 2 * time.Minute
)

func main() {
	flag.Parse()
	run := map[string]func(context.Context) error{"migrate": migrate, "bench": bench}[flag.Arg(0)]
	if run == nil {
		log.Fatal("usage: mirror FLAGS migrate|bench")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	if stop(); err != nil {
		log.Fatal("FAILED: ", err)
	}
}

func newClient(addr string, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(addr), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMinAge(100*time.Millisecond))...)
	if err != nil {
		panic(err) // the options are constant
	}
	return client
}

func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// await calls try until it succeeds.
func await(ctx context.Context, what string, limit time.Duration, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		err := try()
		if err == nil {
			return nil
		}
		if !sleep(ctx, 50*time.Millisecond) {
			return fmt.Errorf("waiting for %s: %w", what, err)
		}
	}
}
