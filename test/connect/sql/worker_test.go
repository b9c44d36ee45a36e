//go:build manual

package sql

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/sqlsink"
	"github.com/moldau/moldau/connect/sqlsource"
	"github.com/moldau/moldau/connect/worker"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/wait"
)

// startWorker returns the URL of a worker's REST API.
func startWorker(t *testing.T, broker *embedded.Cluster) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	url := "http://" + listener.Addr().String()
	listener.Close()
	done := make(chan error, 1)
	go func() {
		done <- worker.Run(t.Context(), worker.Config{
			Plugins: []connect.Plugin{sqlsink.Sink, sqlsource.Source}, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
			Settings: settings{"bootstrap.servers": broker.Addrs()[0], "group.id": "workers", "listeners": url, "exactly.once.source.support": "enabled",
				"config.storage.topic": "configs", "offset.storage.topic": "offsets", "status.storage.topic": "statuses"},
		})
	}()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	wait.Until(t, "the worker", func() bool {
		response, err := http.Get(url + "/connectors")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	return url
}

// createDocumented creates the connector of a page's first JSON block, with the test's connection.
func createDocumented(t *testing.T, url, name string, d *target) {
	page, err := os.ReadFile("../../../docs/use/connect/" + name)
	if err != nil {
		t.Fatal(err)
	}
	_, block, _ := strings.Cut(string(page), "```json\n")
	var connector struct {
		Name   string   `json:"name"`
		Config settings `json:"config"`
	}
	if err := json.NewDecoder(strings.NewReader(block)).Decode(&connector); err != nil {
		t.Fatal(err)
	}
	connector.Config = with(connector.Config, d.config(settings{"topics": connector.Config["topics"]}))
	maps.DeleteFunc(connector.Config, func(_, value string) bool { return value == "" })
	body, _ := json.Marshal(connector)
	response, err := http.Post(url+"/connectors", "application/json", bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, _ = io.ReadAll(response.Body); response.StatusCode != http.StatusCreated {
		t.Fatalf("%s: %s", response.Status, body)
	}
}

func TestDocumentedConfig(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		broker := embedded.Start(t, embedded.Topic("orders", 1), embedded.Topic("orders-rejected", 1))
		client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addrs()...), kgo.DefaultProduceTopic("orders"), kgo.ConsumeTopics("orders-rejected"))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		if err := client.ProduceSync(ctx, kgo.KeyStringRecord("a", `{"count": 1}`), kgo.KeyStringRecord("b", `{"count": 2}`),
			kgo.KeyStringRecord("c", `{"count": 2.5}`), &kgo.Record{Key: []byte("b")}, kgo.KeyStringRecord("a", `{"count": 3, "note": "x"}`)).FirstErr(); err != nil {
			t.Fatal(err)
		}
		createDocumented(t, startWorker(t, broker), "sql.md", d)
		wait.Until(t, "the rows", func() bool {
			rows, _ := d.query(ctx, "SELECT * FROM orders")
			return slices.Equal(rows, []string{"a|3|x"})
		})
		letters := client.PollFetches(ctx).Records()
		if len(letters) != 1 || !slices.ContainsFunc(letters[0].Headers, func(h kgo.RecordHeader) bool { return hasParts(string(h.Value), `field "count"...rounded`) }) {
			t.Errorf("got dead letters %v, want one that names the field", letters)
		}
	})
}

func TestSourceInAWorker(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.run("CREATE TABLE orders (id int PRIMARY KEY, updated_at timestamp NOT NULL)")
		d.run("INSERT INTO orders VALUES (1, '2020-01-01')")
		broker := embedded.Start(t, embedded.Topic("shop-orders", 1))
		url := startWorker(t, broker)
		createDocumented(t, url, "sql-source.md", d)
		client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addrs()...), kgo.ConsumeTopics("shop-orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		if got := client.PollFetches(ctx).Records(); len(got) != 1 || !hasParts(string(got[0].Value), `{"id":1,"updated_at":1577836800000}`) {
			t.Fatalf("got %v", got)
		}
		shows := func(path, text string) {
			wait.UntilState(t, text, func() (bool, any) {
				response, err := http.Get(url + "/connectors/orders-from-sql/" + path)
				if err != nil {
					return false, err
				}
				defer response.Body.Close()
				body, _ := io.ReadAll(response.Body)
				return hasParts(string(body), text), string(body)
			})
		}
		shows("status", `"notice":...can be missed`)
		d.run("INSERT INTO orders VALUES (2, '2019-01-01')")
		shows("status", "1 row appeared behind the offset")
		shows("offsets", `missed\":1`)
	})
}
