package services

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/registry"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/wait"
)

const patience = time.Minute

// A registryClient sends requests to one instance, as user if that is set. Passwords equal the names.
type registryClient struct {
	t         *testing.T
	url, user string
	http      *http.Client
}

func clientOf(t *testing.T, url string) registryClient {
	transport := sockets.ForHTTP(new(http.Transport))
	t.Cleanup(transport.CloseIdleConnections)
	return registryClient{t: t, url: url, http: &http.Client{Transport: transport}}
}

func (c registryClient) as(user string) registryClient {
	c.user = user
	return c
}

func testLogger(t *testing.T) *slog.Logger {
	return slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// startInstance runs a registry until the test ends.
func startInstance(t *testing.T, cfg registry.Config) (*registry.Service, registryClient) {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	testclient.Must(t, err)
	// On a loaded machine a short session would expire, and another instance would become the writer.
	cfg.Logger, cfg.SessionTimeout = testLogger(t), cmp.Or(cfg.SessionTimeout, patience)
	s, err := registry.Start(l, cfg)
	testclient.Must(t, err)
	t.Cleanup(func() { _ = s.Stop(context.Background()) })
	return s, clientOf(t, s.URL())
}

func startPlain(t *testing.T, c *testcluster.Cluster, name string) (*registry.Service, registryClient) {
	return startInstance(t, registry.Config{Client: c.ClientOptions(""), Topic: name, Group: name})
}

// do sends a request such as `PUT /config {"normalize":true}`, and returns the status and the body.
func (c registryClient) do(request string) string {
	c.t.Helper()
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(rest, " ")
	req, err := http.NewRequestWithContext(c.t.Context(), method, c.url+path, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded") // as curl -d does
	if c.user != "" {
		req.SetBasicAuth(c.user, c.user)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		c.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	return fmt.Sprint(resp.StatusCode, " ", string(text))
}

// expect sends a request and checks that the status and body contain each of wants. One that starts with
// "!" must be absent, and one that starts with "=" is the whole body of a 200.
func (c registryClient) expect(request string, wants ...string) {
	c.t.Helper()
	got := c.do(request)
	for _, want := range wants {
		ok := strings.Contains(got, want)
		if absent, is := strings.CutPrefix(want, "!"); is {
			ok = !strings.Contains(got, absent)
		} else if body, is := strings.CutPrefix(want, "="); is {
			ok = got == "200 "+body
		}
		if !ok {
			c.t.Errorf("%.300s\n got: %.600s\nwant: %s", request, got, want)
		}
	}
}

func (c registryClient) await(request, want string) {
	c.t.Helper()
	wait.UntilState(c.t, request+" to return "+want, func() (bool, any) {
		got := c.do(request)
		return strings.Contains(got, want), got
	})
}

// schemaBody returns a request's JSON with a schema and further fields.
func schemaBody(text string, fields ...string) string {
	quoted, _ := json.Marshal(text)
	return "{" + strings.Join(append(fields, `"schema":`+string(quoted)), ",") + "}"
}

// avroRecord returns an Avro record with fields such as "id:int" or, with a default, "note:string?".
func avroRecord(name string, fields ...string) string {
	for i, f := range fields {
		field, kind, _ := strings.Cut(f, ":")
		if fields[i] = fmt.Sprintf(`{"name":%q,"type":%q}`, field, kind); strings.HasSuffix(kind, "?") {
			fields[i] = fmt.Sprintf(`{"name":%q,"type":["null",%q],"default":null}`, field, kind[:len(kind)-1])
		}
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

func errorCode(n int) string { return fmt.Sprintf(`%.3s {"error_code":%d,`, fmt.Sprint(n), n) }

func hasID(n int) string { return fmt.Sprintf(`"id":%d,`, n) }
