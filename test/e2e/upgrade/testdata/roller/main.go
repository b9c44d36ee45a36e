// Roller is a Streams application that writes one result for each record, so that a lost or repeated
// record shows. It is built against every release that has Streams, so it may use only the API of
// the first. It logs "running" when it has tasks and has processed records.
//
//	roller BROKERS STATE_DIR
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/moldau/moldau/streams"
)

var (
	events  = streams.NewTopic("events", streams.String, streams.String)
	results = streams.NewTopic("results", streams.String, streams.String)
)

func count(b *streams.Builder) {
	byWord := streams.KeyBy(streams.From(b, events), func(_, word string) string { return word })
	streams.Map(byWord.Count("totals", streams.EveryUpdate()).Stream(), func(word string, n int64) (string, string) {
		return word, fmt.Sprintf("total %s %d", word, n)
	}).To(results)
	// Release 0.2.0 has no watermarks, so only the grace period keeps records from being late.
	windows := streams.WindowBy(byWord, streams.Tumbling(time.Second).Grace(24*time.Hour))
	streams.Map(windows.Count("windows", streams.EveryUpdate()).Stream(), func(w streams.Windowed[string], n int64) (string, string) {
		return w.Key, fmt.Sprintf("window %s %d %d", w.Key, w.Start.Unix(), n)
	}).To(results)
}

func main() {
	app, err := streams.New("roller", count,
		streams.Brokers(strings.Split(os.Args[1], ",")...), streams.StateDir(os.Args[2]), streams.ExactlyOnce())
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		for app.Status().Phase != streams.Running || app.Stats().Processed == 0 {
			time.Sleep(10 * time.Millisecond)
		}
		log.Print("running")
	}()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if err := app.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
