// Logalerts counts the log lines of each service and minute, and raises an alert when a service has
// too many errors.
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

// line is keyed by its service.
type line struct {
	Level string    `json:"level"`
	At    time.Time `json:"at"`
}

type summary struct {
	Minute time.Time `json:"minute"`
	Lines  int       `json:"lines"`
	Errors int       `json:"errors"`
}

var (
	logs      = streams.NewTopic("logs", streams.String, streams.JSON[line]()).WithTime(func(l line) time.Time { return l.At })
	summaries = streams.NewTopic("log-summaries", streams.String, streams.JSON[summary]())
	alerts    = streams.NewTopic("alerts", streams.String, streams.String)
)

const errorLimit = 3

func watch(b *streams.Builder) {
	// Logs are messy, and one bad line must not silence the alerts.
	b.OnError(streams.DeadLetter("bad-logs"))
	streams.Register(b, streams.JSON[summary]())
	lines := streams.From(b, logs)
	minutes := streams.Tumbling(time.Minute).Grace(30 * time.Second)

	// A summary waits for the end of its minute.
	perMinute := streams.WindowBy(lines, minutes.EmitOnClose().CloseWhenIdle(time.Minute))
	streams.Map(streams.AggregateWindows(perMinute, "summaries", add).Stream(), func(w streams.Windowed[string], s summary) (string, summary) {
		s.Minute = w.Start
		return w.Key, s
	}).To(summaries)

	// An alert does not. EveryUpdate emits each count, so exactly one of them equals the limit.
	errors := streams.WindowBy(lines.Filter(isError), minutes).Count("errors", streams.EveryUpdate()).Stream()
	atLimit := errors.Filter(func(_ streams.Windowed[string], n int64) bool { return n == errorLimit })
	streams.Map(atLimit, func(w streams.Windowed[string], n int64) (string, string) {
		return w.Key, fmt.Sprintf("%d errors in the minute from %s", n, w.Start.Format(time.RFC3339))
	}).To(alerts)
}

func isError(_ string, l line) bool { return strings.EqualFold(l.Level, "error") }

func add(s summary, service string, l line) summary {
	s.Lines++
	if isError(service, l) {
		s.Errors++
	}
	return s
}

func main() {
	brokers := flag.String("brokers", "127.0.0.1:9092", "brokers, as `HOST:PORT` separated by commas")
	state := flag.String("state", "logalerts-state", "the `directory` for the state of this instance")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	app, err := streams.New("logalerts", watch,
		streams.Brokers(strings.Split(*brokers, ",")...), streams.StateDir(*state), streams.ExactlyOnce())
	if err == nil {
		err = app.Run(ctx)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "logalerts:", err)
		os.Exit(1)
	}
}
