package search

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/test/harness/virtual"
)

// fake is a server with the bulk API. test/connect/search checks the sink against a real one.
type fake struct {
	*httptest.Server
	sync.Mutex
	docs     map[target]string
	versions map[target]int64 // not kept for deleted documents, as after index.gc_deletes
	sizes    []int            // of the bulk requests
	items    int
	reason   string // of the errors of onItem
	meta     string // the _meta of the index t
	// onRequest and onItem return a status instead of the usual one, or 0.
	onRequest func(body string) int
	onItem    func(id, doc string) (status int, kind string)
}

func newFake(t *testing.T) *fake {
	f := &fake{docs: map[target]string{}, versions: map[target]int64{}, reason: "because", meta: "{}"}
	f.Server = virtual.Server(t, f)
	return f
}

func (f *fake) with(change func()) { f.Lock(); defer f.Unlock(); change() }

func (f *fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	f.Lock()
	defer f.Unlock()
	if user, password, ok := r.BasicAuth(); err != nil || ok && user+":"+password != "ann:right" {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	if f.onRequest != nil {
		if status := f.onRequest(string(body)); status != 0 {
			w.WriteHeader(status)
			return
		}
	}
	switch r.URL.Path {
	case "/":
		fmt.Fprint(w, `{"version":{"number":"2.19.0"}}`)
	case "/_bulk":
		f.sizes = append(f.sizes, len(body))
		_ = json.NewEncoder(w).Encode(object{"items": f.bulk(strings.Split(strings.TrimSuffix(string(body), "\n"), "\n"))})
	case "/t/_mapping":
		var mapping struct {
			Meta json.RawMessage `json:"_meta"`
		}
		if json.Unmarshal(body, &mapping) == nil && mapping.Meta != nil {
			f.meta = string(mapping.Meta)
		}
		if len(f.docs) == 0 {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprintf(w, `{"t":{"mappings":{"_meta":%s}}}`, f.meta)
	default:
		w.WriteHeader(http.StatusNotFound)
	}
}

type metadata struct {
	target
	Version     int64
	VersionType string `json:"version_type"`
}

func (f *fake) bulk(lines []string) (items []object) {
	for ; len(lines) > 0; lines = lines[1:] {
		var first map[string]metadata
		if err := json.Unmarshal([]byte(lines[0]), &first); err != nil {
			panic(err)
		}
		verb, doc := "delete", ""
		if _, ok := first["index"]; ok {
			verb, doc, lines = "index", lines[1], lines[1:]
		}
		status, kind := f.apply(first[verb], doc)
		reason := f.reason
		if m := first[verb]; status == http.StatusConflict {
			reason = fmt.Sprintf("[%s]: version conflict, current version [%d] is higher or equal to the one provided [%d]", m.ID, f.versions[m.target], m.Version)
		}
		items = append(items, object{verb: object{"status": status, "error": object{"type": kind, "reason": reason}}})
	}
	return items
}

func (f *fake) apply(m metadata, doc string) (status int, kind string) {
	if f.items++; f.onItem != nil {
		if status, kind := f.onItem(m.ID, doc); status != 0 {
			return status, kind
		}
	}
	current, exists := f.versions[m.target]
	switch {
	case exists && m.VersionType == "external" && m.Version <= current:
		return http.StatusConflict, "version_conflict_engine_exception"
	case doc != "":
		f.docs[m.target], f.versions[m.target] = doc, m.Version
	case !exists:
		return http.StatusNotFound, ""
	default:
		delete(f.docs, m.target)
		delete(f.versions, m.target)
	}
	return http.StatusOK, ""
}

func (f *fake) want(t *testing.T, docs map[target]string) {
	t.Helper()
	f.Lock()
	defer f.Unlock()
	if !maps.Equal(f.docs, docs) {
		t.Errorf("the server has %q, want %q", f.docs, docs)
	}
}

func connector(url string, entries ...string) (connect.Connector, error) {
	raw := map[string]string{"connection.url": url, "topics": "t", "retry.backoff.ms": "0"}
	for _, entry := range entries {
		name, value, _ := strings.Cut(entry, "=")
		raw[name] = value
	}
	cfg, err := Sink.Settings.Parse(raw)
	return connect.Connector{Config: cfg, Logger: slog.New(slog.DiscardHandler), OpenFile: os.OpenFile}, err
}

type testSink struct {
	connect.Sink
	rejected []string // as OFFSET: CAUSE
}

func open(t *testing.T, url string, entries ...string) *testSink {
	t.Helper()
	c, err := connector(url, entries...)
	if err != nil {
		t.Fatal(err)
	}
	s := new(testSink)
	s.Sink, err = Sink.NewSink(t.Context(), &connect.SinkTask{
		Task:   connect.Task{Connector: c, Count: 1, Metrics: prometheus.NewRegistry()},
		Topics: map[string]connect.TopicInfo{"t": {ID: c.Config["test.topic.id"], Partitions: 3}},
		Reject: func(_ context.Context, r *connect.Record, cause error) error {
			s.rejected = append(s.rejected, fmt.Sprintf("%d: %v", r.Origin.Offset, cause))
			return nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func (s *testSink) put(t *testing.T, records ...connect.Record) {
	t.Helper()
	if err := s.Put(t.Context(), records); err != nil {
		t.Fatal(err)
	}
}

func (s *testSink) wantRejected(t *testing.T, starts ...string) {
	t.Helper()
	if len(s.rejected) != len(starts) {
		t.Fatalf("rejected %q, want %q", s.rejected, starts)
	}
	for i, start := range starts {
		if !strings.HasPrefix(s.rejected[i], start) {
			t.Errorf("rejected %q, want %q", s.rejected[i], start)
		}
	}
}

func record(offset int64, key, value any) connect.Record {
	origin := connect.Origin{TopicPartition: connect.TopicPartition{Topic: "t", Partition: 2}, Offset: offset}
	return connect.Record{Topic: "t", Key: connect.Data{Value: key}, Value: connect.Data{Value: value}, Origin: origin}
}

func doc(n int) string { return fmt.Sprintf(`{"n":%d}`, n) }
