// Schemas sums the Avro orders of each customer, and writes the totals as Avro.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/serde"
	"github.com/moldau/moldau/streams"
)

// Order has the fields that this job needs. It is keyed by its customer.
type Order struct {
	Cents int64 `avro:"cents"`
	// Older records lack this field.
	Discount int64 `avro:"discount,default=0"`
}

// Total is registered as the schema of the topic "totals".
type Total struct {
	Orders int64 `avro:"orders"`
	Cents  int64 `avro:"cents"`
}

func sum(b *streams.Builder, registry *serde.Registry) {
	orders := streams.NewTopic("purchases", streams.String, serde.Avro[Order](registry, "purchases-value"))
	totals := streams.NewTopic("totals", streams.String, serde.Avro[Total](registry, "totals-value"))

	streams.Register(b, totals.ValueSerde()) // for the store
	streams.Aggregate(streams.From(b, orders), "totals", add).Stream().To(totals)
}

func add(t Total, _ string, o Order) Total {
	return Total{Orders: t.Orders + 1, Cents: t.Cents + o.Cents - o.Discount}
}

func main() {
	brokers := flag.String("brokers", "127.0.0.1:9092", "brokers, as `HOST:PORT` separated by commas")
	registry := flag.String("registry", "http://127.0.0.1:8081", "the `URL` of the schema registry")
	state := flag.String("state", "schemas-state", "the `directory` for the state of this instance")
	flag.Parse()

	if err := run(strings.Split(*brokers, ","), *registry, *state); err != nil {
		fmt.Fprintln(os.Stderr, "schemas:", err)
		os.Exit(1)
	}
}

func run(brokers []string, registryURL, state string) error {
	client, err := sr.NewClient(sr.URLs(registryURL))
	if err != nil {
		return err
	}
	define := func(b *streams.Builder) { sum(b, serde.NewRegistry(client)) }
	app, err := streams.New("schemas", define, streams.Brokers(brokers...), streams.StateDir(state), streams.ExactlyOnce())
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return app.Run(ctx)
}
