// Counter is a Streams application with a repartition topic, a store and a window store. It is
// built against every release that has Streams, so it may use only the API of the first.
//
//	counter BROKERS STATE_DIR METRICS_ADDRESS
package main

import (
	"context"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/moldau/moldau/streams"
)

var (
	words  = streams.NewTopic("words", streams.String, streams.String)
	counts = streams.NewTopic("counts", streams.String, streams.String)
)

// century is a window that all records of a test fall into.
var century = streams.Tumbling(100 * 365 * 24 * time.Hour)

func count(b *streams.Builder) {
	byWord := streams.Map(streams.From(b, words), func(_, word string) (string, string) { return word, word })
	byWord = byWord.Repartition("by-word", 2)
	streams.Map(byWord.Count("totals").Stream(), func(word string, n int64) (string, string) {
		return "total " + word, strconv.FormatInt(n, 10)
	}).To(counts)
	streams.Map(streams.WindowBy(byWord, century).Count("windows").Stream(), func(w streams.Windowed[string], n int64) (string, string) {
		return "window " + w.Key, strconv.FormatInt(n, 10)
	}).To(counts)
}

func main() {
	app, err := streams.New("counter", count,
		streams.Brokers(strings.Split(os.Args[1], ",")...), streams.StateDir(os.Args[2]), streams.ExactlyOnce())
	if err != nil {
		log.Fatal(err)
	}
	metrics := prometheus.NewRegistry()
	metrics.MustRegister(app.Collector())
	go func() {
		log.Fatal(http.ListenAndServe(os.Args[3], promhttp.HandlerFor(metrics, promhttp.HandlerOpts{})))
	}()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if err := app.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
