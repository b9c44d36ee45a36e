//go:build manual && linux

package search

import (
	"bytes"
	"encoding/json"
	"flag"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/nodes"
)

var (
	moldau     = flag.String("moldau", "", "the moldau binary")
	opensearch = flag.String("opensearch", "", "the URL of an empty OpenSearch node")
)

// rig is a broker with workers.
type rig struct {
	*testing.T
	broker *embedded.Cluster
	client *kgo.Client
}

func newRig(t *testing.T, topics ...embedded.Option) *rig {
	if *moldau == "" || *opensearch == "" {
		t.Skip("run with make suite NAME=connectors-search")
	}
	r := &rig{T: t, broker: embedded.Start(t, topics...)}
	var err error
	if r.client, err = kgo.NewClient(kgo.SeedBrokers(r.broker.Addrs()...)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.client.Close)
	return r
}

type worker struct {
	*nodes.Node
	api string
}

func (r *rig) startWorker() *worker {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		r.Fatal(err)
	}
	l.Close()
	api := "http://" + l.Addr().String()
	node := nodes.Worker{
		Command: nodes.WorkerCommand(*moldau),
		Dir:     r.TempDir(),
		Brokers: r.broker.Addrs()[0],
		Group:   "workers",
		URL:     api,
		Settings: map[string]string{
			"offset.storage.partitions": "1", "status.storage.partitions": "1",
			"session.timeout.ms": "6000", "consumer.session.timeout.ms": "6000",
		},
	}.Start(r.T)
	return &worker{Node: node, api: api}
}

// create creates the connector of the sink's page, with some settings changed.
func (r *rig) create(w *worker, name string, entries ...string) {
	r.Helper()
	page, err := os.ReadFile("../../../docs/use/connect/search.md")
	if err != nil {
		r.Fatal(err)
	}
	_, page, _ = bytes.Cut(page, []byte("```json\n"))
	page, _, _ = bytes.Cut(page, []byte("```"))
	var connector struct{ Config map[string]string }
	if err := json.Unmarshal(page, &connector); err != nil {
		r.Fatal(err)
	}
	for _, entry := range append(entries, "connection.url="+*opensearch) {
		setting, value, _ := strings.Cut(entry, "=")
		connector.Config[setting] = value
	}
	body, _ := json.Marshal(connector.Config)
	r.must("PUT", w.api+"/connectors/"+name+"/config", string(body))
}

// call returns status 0 if there is no response.
func call(method, url, body string) (int, string) {
	req, _ := http.NewRequest(method, url, strings.NewReader(body))
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text)
}

func (r *rig) must(method, url, body string) string {
	r.Helper()
	status, text := call(method, url, body)
	if status/100 != 2 {
		r.Fatalf("%s %s: %d %s", method, url, status, text)
	}
	return text
}

// produce writes a record; an empty value stands for a tombstone.
func (r *rig) produce(topic, key, value string) {
	r.Helper()
	if err := r.client.ProduceSync(r.Context(), newRecord(topic, key, value)).FirstErr(); err != nil {
		r.Fatal(err)
	}
}

func newRecord(topic, key, value string) *kgo.Record {
	record := &kgo.Record{Topic: topic, Key: []byte(key)}
	if value != "" {
		record.Value = []byte(value)
	}
	return record
}

// documents returns the sources of an index by ID, or nil if it cannot be searched yet.
func documents(index string) map[string]string {
	call("POST", *opensearch+"/"+index+"/_refresh", "")
	status, text := call("GET", *opensearch+"/"+index+"/_search?size=10000", "")
	var found struct {
		Hits struct {
			Hits []struct {
				ID     string          `json:"_id"`
				Source json.RawMessage `json:"_source"`
			}
		}
	}
	if status != http.StatusOK || json.Unmarshal([]byte(text), &found) != nil {
		return nil
	}
	docs := map[string]string{}
	for _, hit := range found.Hits.Hits {
		docs[hit.ID] = string(hit.Source)
	}
	return docs
}
