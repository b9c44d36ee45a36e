// Inventory keeps the stock of each store in a table, and serves it over HTTP.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/moldau/moldau/streams"
)

// movement is keyed by its store. A delivery has a positive quantity, and a sale a negative one.
type movement struct {
	Item     string `json:"item"`
	Quantity int    `json:"quantity"`
}

// stock has the quantity of each item in one store.
type stock map[string]int

var movements = streams.NewTopic("stock-movements", streams.String, streams.JSON[movement]())

func inventory(b *streams.Builder) {
	streams.Register(b, streams.JSON[stock]())
	streams.Aggregate(streams.From(b, movements), "stock", func(s stock, _ string, m movement) stock {
		if s == nil {
			s = stock{}
		}
		s[m.Item] += m.Quantity
		return s
	})
}

// newHandler serves GET /stores/NAME. If another instance has the store, it redirects there.
func newHandler(state *streams.State) (http.Handler, error) {
	table, err := streams.QueryTable[string, stock](state, "stock")
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /stores/{name}", func(w http.ResponseWriter, r *http.Request) {
		name := r.PathValue("name")
		items, found, err := table.Get(name)
		if errors.Is(err, streams.ErrNotLocal) {
			var owner string
			if owner, err = table.Owner(name); err == nil {
				http.Redirect(w, r, "http://"+owner+"/stores/"+url.PathEscape(name), http.StatusTemporaryRedirect)
				return
			}
		}
		switch {
		case err != nil:
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		case !found:
			http.NotFound(w, r)
		default:
			w.Header().Set("Content-Type", "application/json")
			json.NewEncoder(w).Encode(items)
		}
	})
	return mux, nil
}

func run(brokers, stateDir, addr string) error {
	app, err := streams.New("inventory", inventory, streams.Brokers(strings.Split(brokers, ",")...),
		streams.StateDir(stateDir), streams.ExactlyOnce(), streams.Advertise(addr), streams.Standbys(1))
	if err != nil {
		return err
	}
	handler, err := newHandler(app.State())
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second}
	go server.Serve(listener)
	defer server.Close()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return app.Run(ctx)
}

func main() {
	brokers := flag.String("brokers", "127.0.0.1:9092", "brokers, as `HOST:PORT` separated by commas")
	state := flag.String("state", "inventory-state", "the `directory` for the state of this instance")
	addr := flag.String("http", "127.0.0.1:8090", "the `HOST:PORT` to serve on")
	flag.Parse()
	if err := run(*brokers, *state, *addr); err != nil {
		fmt.Fprintln(os.Stderr, "inventory:", err)
		os.Exit(1)
	}
}
