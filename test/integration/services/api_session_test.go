package services

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

var externalBrokers = flag.String("brokers", "", "run the tests named TestAny* against this new cluster, such as Apache Kafka")

// A session sends requests as one caller, and checks every response against the OpenAPI document.
type session struct {
	*testclient.Clients
	t      *testing.T
	api    *api.API
	caller *api.Caller
	routes *http.ServeMux // has the pattern of each operation
}

func newSession(t *testing.T, cfg api.Config, user string, opts ...kgo.Opt) *session {
	s := &session{
		Clients: testclient.Connect(t, opts...),
		t:       t,
		api:     api.New(cfg),
		caller:  &api.Caller{Key: user, Name: user, Kafka: testclient.Options(opts...)},
		routes:  http.NewServeMux(),
	}
	t.Cleanup(s.api.Close)
	for path := range s.api.Huma().OpenAPI().Paths {
		s.routes.Handle(path, http.NotFoundHandler())
	}
	return s
}

// onAnyCluster runs a test with a single embedded node, or on the real clock with the cluster of -brokers.
func onAnyCluster(t *testing.T, test func(*testing.T, *session)) {
	t.Parallel()
	if *externalBrokers != "" {
		test(t, newSession(t, api.Config{}, "", kgo.SeedBrokers(*externalBrokers)))
		return
	}
	virtual.Test(t, func(t *testing.T) {
		test(t, newSession(t, api.Config{}, "", testcluster.Start(t, fewSharePartitions).ClientOptions("")...))
	})
}

var fewSharePartitions = embedded.Config("share.coordinator.state.topic.num.partitions", "1")

// A reply is the body of a response.
type reply struct {
	t    *testing.T
	text string
	json any
}

// send takes a request such as "GET /topics", and sends a body as curl -d does.
func (s *session) send(request, body string) (int, reply) {
	s.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r := httptest.NewRequestWithContext(api.WithCaller(s.t.Context(), s.caller), method, api.Prefix+path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Cookie", "session=private")
	w := httptest.NewRecorder()
	s.api.ServeHTTP(w, r)
	got := reply{t: s.t, text: w.Body.String()}
	if got.text != "" {
		if err := json.Unmarshal(w.Body.Bytes(), &got.json); err != nil || w.Header().Get("Content-Type") != "application/json" {
			s.t.Fatalf("%.200s: status %d with %s that is not JSON: %.300s", request, w.Code, w.Header().Get("Content-Type"), got.text)
		}
	}
	if len(w.Header().Values("Set-Cookie"))+len(w.Header().Values("Location")) > 0 {
		s.t.Errorf("%.200s: the response has the headers %v", request, w.Header())
	}
	s.checkAgainstDocument(r, w.Code, got)
	return w.Code, got
}

func (s *session) checkAgainstDocument(r *http.Request, status int, got reply) {
	s.t.Helper()
	doc := s.api.Huma().OpenAPI()
	_, pattern := s.routes.Handler(r)
	item := doc.Paths[pattern]
	if item == nil || status == http.StatusMethodNotAllowed {
		return
	}
	op := map[string]*huma.Operation{"GET": item.Get, "POST": item.Post, "PUT": item.Put, "PATCH": item.Patch, "DELETE": item.Delete}[r.Method]
	described := op.Responses[strconv.Itoa(status)]
	if described == nil && status >= http.StatusBadRequest {
		described = op.Responses["default"]
	}
	if described == nil || (described.Content == nil) != (got.text == "") {
		s.t.Fatalf("%s %s: the document does not describe status %d with %.300s", r.Method, pattern, status, got.text)
	}
	if got.text == "" {
		return
	}
	var result huma.ValidateResult
	huma.Validate(doc.Components.Schemas, described.Content["application/json"].Schema, huma.NewPathBuffer(nil, 0), huma.ModeReadFromServer, got.json, &result)
	for _, err := range result.Errors {
		s.t.Errorf("%s %s: the response differs from the document: %.300v", r.Method, pattern, err)
	}
}

func (s *session) want(status int, request, body string) reply {
	s.t.Helper()
	code, got := s.send(request, body)
	if code != status {
		s.t.Fatalf("%.200s %.200s: status %d, want %d: %.500s", request, body, code, status, got.text)
	}
	return got
}

func (s *session) get(path string) reply {
	s.t.Helper()
	return s.want(http.StatusOK, "GET "+path, "")
}

// until reads a path until the value at a place in its response is want.
func (s *session) until(path, place, want string) reply {
	s.t.Helper()
	var got reply
	wait.For(s.t, "GET "+path, func() error {
		var status int
		status, got = s.send("GET "+path, "")
		if status != http.StatusOK || got.at(place) != want {
			return fmt.Errorf("%s is not %s: %.1000s", place, want, got.text)
		}
		return nil
	})
	return got
}

// at returns the JSON at a place such as "topics/0/name". "name=x" selects an element by a field.
func (r reply) at(place string) string {
	v := r.json
	for step := range strings.SplitSeq(place, "/") {
		var found bool
		if v, found = child(v, step); !found {
			return "absent"
		}
	}
	text, _ := json.Marshal(v)
	return string(text)
}

func child(v any, step string) (any, bool) {
	if object, ok := v.(map[string]any); ok {
		value, found := object[step]
		return value, found
	}
	list, _ := v.([]any)
	field, want, byField := strings.Cut(step, "=")
	for i, element := range list {
		if value, _ := child(element, field); byField && fmt.Sprint(value) == want || step == strconv.Itoa(i) {
			return element, true
		}
	}
	return nil, false
}

// has takes pairs of a place and its JSON.
func (r reply) has(pairs ...string) reply {
	r.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if got := r.at(pairs[i]); got != pairs[i+1] {
			r.t.Errorf("%s is %.300s, want %s, in %.1000s", pairs[i], got, pairs[i+1], r.text)
		}
	}
	return r
}

func (r reply) says(text string) reply {
	r.t.Helper()
	if !strings.Contains(r.text, text) {
		r.t.Errorf("%q is missing from %.1000s", text, r.text)
	}
	return r
}

func (r reply) omits(text string) reply {
	r.t.Helper()
	if strings.Contains(r.text, text) {
		r.t.Errorf("%q is in %.1000s", text, r.text)
	}
	return r
}

// client returns a Kafka client of the caller, and a context for its requests.
func (s *session) client(opts ...kgo.Opt) (*kgo.Client, context.Context) {
	base := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchMaxWait(100 * time.Millisecond)}
	client := s.NewClient(append(base, opts...)...)
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	s.t.Cleanup(cancel)
	return client, ctx
}

// fill creates a topic with two partitions, and writes values that are an hour old to the first.
func (s *session) fill(topic string, values ...string) {
	s.t.Helper()
	s.want(http.StatusCreated, "POST /topics", fmt.Sprintf(`{"name": %q, "partitions": 2}`, topic))
	client, ctx := s.client()
	for _, v := range values {
		s.Must(client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(v), Timestamp: time.Now().Add(-time.Hour)}).FirstErr())
	}
}

func (s *session) commit(group, topic string, offset int64) {
	s.t.Helper()
	client, ctx := s.client()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	s.Must(kadm.NewClient(client).CommitAllOffsets(ctx, group, offsets))
}
