//go:build linux

package main

import (
	"context"
	"flag"
	"os"
	"time"

	"github.com/moldau/moldau/streams"
)

const (
	partitions = 6
	accounts   = 2000 // the keys of the input
	products   = 500  // the keys of the aggregation
	joinWindow = 5 * time.Second
	// grace exceeds the time for which a dead broker can hold back one side of the join, so no
	// record is late and the result does not depend on the faults.
	grace = time.Minute
)

// The values of orders and payments are their sequence numbers. Each output has the key format of
// its task's input, so a task writes one partition of it.
var (
	orders   = streams.NewTopic("orders", streams.String, streams.Decimal)
	payments = streams.NewTopic("payments", streams.String, streams.Decimal)
	totals   = streams.NewTopic("totals", streams.Int64, streams.JSON[stamped[total]]())
	pairs    = streams.NewTopic("pairs", streams.String, streams.JSON[stamped[pair]]())
)

// total aggregates the orders of a product.
type total struct{ Count, Sum, Newest int64 }

func (t total) add(order int64) total {
	return total{t.Count + 1, t.Sum + order, max(t.Newest, order)}
}

type pair struct{ Order, Payment int64 }

// stamped is a result with the process that emitted it.
type stamped[T any] struct {
	Result T
	PID    int
}

var pid = os.Getpid()

func stamp[T any](result T) stamped[T] { return stamped[T]{result, pid} }

func productOf(order int64) int64 { return order % products }

func ordersTopology(b *streams.Builder) {
	streams.Register(b, streams.JSON[total]())
	ordered := streams.From(b, orders)

	byProduct := streams.KeyBy(ordered, func(_ string, order int64) int64 { return productOf(order) })
	sums := streams.Aggregate(byProduct, "totals", func(t total, _, order int64) total { return t.add(order) })
	streams.MapValues(sums.Stream(), stamp[total]).To(totals)

	streams.Join(ordered, streams.From(b, payments), "pairs", streams.Within(joinWindow).Grace(grace),
		func(_ string, order, payment int64) stamped[pair] { return stamp(pair{order, payment}) }).To(pairs)
}

// runOrders is one instance of the application under test.
func runOrders(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("faults-instance", flag.ExitOnError)
	brokers := flags.String("brokers", "", "the brokers, separated by commas")
	dir := flags.String("state", "", "the state directory")
	standbys := flags.Int("standbys", 0, "the number of standby replicas")
	exactlyOnce := flags.Bool("exactly-once", true, "use transactions")
	_ = flags.Parse(args) // exits on an error
	opts := []streams.Option{streams.Standbys(*standbys), streams.Replicas(3)}
	if *exactlyOnce {
		opts = append(opts, streams.ExactlyOnce())
	}
	return runApp(ctx, "fire", ordersTopology, *brokers, *dir, opts...)
}
