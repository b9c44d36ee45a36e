package contract

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/schema"
)

// serve responds to each path with a status and a body, such as "200 []", and to others with 503.
func serve(t *testing.T, responses map[string]string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, body, ok := strings.Cut(responses[r.URL.Path], " ")
		if !ok {
			status = "503"
		}
		code, _ := strconv.Atoi(status)
		w.WriteHeader(code)
		_, _ = io.WriteString(w, body)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// A request that fails makes a producer retry until it times out, so that is only for what can pass.
func TestResponsesOfARegistry(t *testing.T) {
	const forbidden = `403 {"error_code":40301}`
	working := serve(t, map[string]string{
		"/schemas/ids/1/subjects":                `200 ["orders-value"]`,
		"/schemas/ids/1":                         `200 {"schema":"\"int\""}`,
		"/schemas/ids/2/subjects":                forbidden,
		"/schemas/ids/3/subjects":                `200 ["orders-value"]`,
		"/schemas/ids/3":                         `200 {"schema":"what no parser takes"}`,
		"/schemas/ids/4/subjects":                `200 ["orders-value"]`,
		"/subjects/orders-value/versions/latest": `200 {"subject":"orders-value"}`,
		"/subjects/alias-value/versions/latest":  `200 {"subject":"orders-value"}`,
		"/subjects/new-value/versions/latest":    `404 {"error_code":40401}`,
		"/subjects/hidden-value/versions/latest": forbidden,
	})
	r, err := newRESTRegistry(Config{URLs: []string{serve(t, nil), working}}, &http.Transport{DisableKeepAlives: true}, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		topic string
		id    int32
		want  string
	}{
		{"orders", 1, "passes"}, {"alias", 1, "passes"},
		{"new", 1, "not registered"}, {"orders", 2, "not registered"}, {"orders", 3, "cannot parse"},
		{"hidden", 2, "fails"}, {"orders", 4, "fails"},
	} {
		got := "passes"
		a, err := r.ask(t.Context(), question{tc.topic, valuePart, schema.Tag{ID: tc.id}, schema.ValidPayload})
		if err != nil {
			got = "fails: " + err.Error()
		} else if a.reason != "" {
			got = a.reason
		}
		if !strings.Contains(got, tc.want) {
			t.Errorf("id %d in topic %s: %s; want %q", tc.id, tc.topic, got, tc.want)
		}
	}
}
