package serde_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/serde"
)

// serving returns a Registry whose server gives every schema the id 1, and serves text under it.
func serving(t *testing.T, kind string, text *atomic.Value) *serde.Registry {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"subject":"s","version":1,"id":1,"schemaType":%q,"schema":%q}`, kind, text.Load())
	}))
	t.Cleanup(server.Close)
	return serde.NewRegistry(must(sr.NewClient(sr.URLs(server.URL), sr.HTTPClient(server.Client()))))
}

func TestTheStoredTextDecidesMessageIndexes(t *testing.T) {
	const sent = `syntax = "proto3"; message Event { map<string, string> tags = 1; message Paid {} message Refunded {} }`
	const storedBy020 = "syntax = \"proto3\";\n\nmessage Event {\n  map<string, string> tags = 1;\n\n  message Paid {}\n  message Refunded {}\n}\n"
	for stored, index := range map[string]byte{sent: 0, storedBy020: 1} {
		var text atomic.Value
		text.Store(stored)
		s := must(serving(t, "PROTOBUF", &text).Register(t.Context(), "s", sr.Schema{Type: sr.TypeProtobuf, Schema: sent}))
		indexes, _, err := s.AppendMessageIndexes(nil, "Event.Paid")
		if want := []byte{4, 0, 2 * index}; err != nil || string(indexes) != string(want) {
			t.Errorf("indexes %v, %v; want %v", indexes, err, want)
		}
	}
}

func TestAnIDThatIsUsedAgainIsAnError(t *testing.T) {
	var text atomic.Value
	text.Store(`"int"`)
	r := serving(t, "AVRO", &text)
	must(r.Version(t.Context(), "s", serde.Latest))
	text.Store(`"string"`)
	wantError(t, errorOf(r.Version(t.Context(), "s", serde.Latest)), "another schema than before")
	wantError(t, errorOf(r.Register(t.Context(), "s", sr.Schema{Schema: `"string"`})), "another schema than before")
}

type brokenTransport struct{}

func (brokenTransport) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("no route")
}

func TestErrorsHideThePassword(t *testing.T) {
	client := must(sr.NewClient(sr.URLs("http://ada:secret@127.0.0.1"), sr.HTTPClient(&http.Client{Transport: brokenTransport{}})))
	_, err := serde.NewRegistry(client).Version(t.Context(), "s", serde.Latest)
	if wantError(t, err, "http://127.0.0.1/subjects/s"); !errors.Is(err, serde.ErrUnavailable) || strings.Contains(err.Error(), "secret") {
		t.Errorf("error is %v", err)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func errorOf[T any](_ T, err error) error { return err }

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error is %v, want one with %q", err, want)
	}
}
