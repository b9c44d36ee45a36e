// Payments matches orders with their payments, and reports those that are not paid in time.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/moldau/moldau/streams"
)

// order is keyed by its id.
type order struct {
	Cents int64     `json:"cents"`
	At    time.Time `json:"at"`
}

// payment is keyed by an id of its own.
type payment struct {
	Order string    `json:"order"`
	Cents int64     `json:"cents"`
	At    time.Time `json:"at"`
}

var (
	orders   = streams.NewTopic("orders", streams.String, streams.JSON[order]()).WithTime(func(o order) time.Time { return o.At })
	payments = streams.NewTopic("payments", streams.String, streams.JSON[payment]()).WithTime(func(p payment) time.Time { return p.At })
	statuses = streams.NewTopic("order-status", streams.String, streams.String)
)

func match(b *streams.Builder) {
	byOrder := streams.KeyBy(streams.From(b, payments), func(_ string, p payment) string { return p.Order })
	// The payments take a detour through a repartition topic. The grace period is how far they may
	// fall behind the orders.
	inTime := streams.Within(15 * time.Minute).Before(0).Grace(24 * time.Hour).CloseWhenIdle(time.Hour)
	streams.LeftJoin(streams.From(b, orders), byOrder, "order-payments", inTime, status).To(statuses)
}

func status(_ string, o order, p *payment) string {
	switch {
	case p == nil:
		return "unpaid"
	case p.Cents != o.Cents:
		return fmt.Sprintf("paid %d of %d cents", p.Cents, o.Cents)
	}
	return "paid"
}

func main() {
	brokers := flag.String("brokers", "127.0.0.1:9092", "brokers, as `HOST:PORT` separated by commas")
	state := flag.String("state", "payments-state", "the `directory` for the state of this instance")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	app, err := streams.New("payments", match,
		streams.Brokers(strings.Split(*brokers, ",")...), streams.StateDir(*state), streams.ExactlyOnce())
	if err == nil {
		err = app.Run(ctx)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "payments:", err)
		os.Exit(1)
	}
}
