// Sessions groups each user's clicks into visits, and writes a summary when a visit is over.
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

// click is keyed by its user.
type click struct {
	Page string    `json:"page"`
	At   time.Time `json:"at"`
}

type visit struct {
	Start   time.Time `json:"start"`
	Seconds float64   `json:"seconds"`
	Clicks  int64     `json:"clicks"`
}

var (
	clicks = streams.NewTopic("clicks", streams.String, streams.JSON[click]()).WithTime(func(c click) time.Time { return c.At })
	visits = streams.NewTopic("visits", streams.String, streams.JSON[visit]())
)

func summarize(b *streams.Builder) {
	// A visit ends after half an hour without a click, also when nobody else clicks meanwhile.
	sessions := streams.Sessions(30 * time.Minute).Grace(time.Minute).EmitOnClose().CloseWhenIdle(5 * time.Minute)
	counts := streams.WindowBy(streams.From(b, clicks), sessions).Count("clicks-per-visit")
	streams.Map(counts.Stream(), func(session streams.Windowed[string], n int64) (string, visit) {
		return session.Key, visit{Start: session.Start, Seconds: session.End.Sub(session.Start).Seconds(), Clicks: n}
	}).To(visits)
}

func main() {
	brokers := flag.String("brokers", "127.0.0.1:9092", "brokers, as `HOST:PORT` separated by commas")
	state := flag.String("state", "sessions-state", "the `directory` for the state of this instance")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	app, err := streams.New("sessions", summarize,
		streams.Brokers(strings.Split(*brokers, ",")...), streams.StateDir(*state), streams.ExactlyOnce())
	if err == nil {
		err = app.Run(ctx)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "sessions:", err)
		os.Exit(1)
	}
}
