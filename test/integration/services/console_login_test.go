package services

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/console"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

const (
	sessionPath = "/api/v1/session"
	// topicsPath lists what the brokers show the request's caller, and streamPath lasts until it is cancelled.
	// Unlike the API's routes, they keep no client, and streamPath never asks the brokers.
	topicsPath = "/api/v1/test/topics"
	streamPath = "/api/v1/test/stream"
	tailPath   = "/api/v1/topics/anns/tail"
)

// A site is a console with a login, in front of a broker on which ann and bob each see one topic.
type site struct {
	t       *testing.T
	url     string
	cluster *testcluster.Cluster
	console *console.Console
}

// oftenRechecked is for a test that waits for the console to check a login again.
var oftenRechecked = console.Config{RecheckInterval: 200 * time.Millisecond}

// startSite adds the cluster and a logger to cfg.
func startSite(t *testing.T, cfg console.Config, opts ...embedded.Option) *site {
	t.Helper()
	cluster := testcluster.Start(t, append(opts,
		embedded.User("ann", "ann-secret"), embedded.User("bob", "bob-secret"), embedded.User("root", "root-secret"), embedded.Config("super.users", "User:root"),
		embedded.Topic("anns", 1), embedded.Topic("bobs", 1), embedded.Allow("ann", "topic:anns", "read"), embedded.Allow("bob", "topic:bobs", "read"),
		embedded.Config("connection.failed.authentication.delay.ms", "0"))...)
	cfg.Logger, cfg.Cluster = slog.New(slog.NewTextHandler(t.Output(), nil)), withLogin("", cluster).Cluster
	c, err := console.New(cfg)
	cluster.Must(err)
	s := &site{t: t, url: virtual.Server(t, c).URL, cluster: cluster, console: c}
	t.Cleanup(c.Close) // before the server, which waits for the streams
	s.addRoute(topicsPath, listTopics)
	s.addRoute(streamPath, func(ctx context.Context, w http.ResponseWriter) {
		w.(http.Flusher).Flush()
		<-ctx.Done()
	})
	return s
}

// addRoute serves GET path with the context that the API's routes get.
func (s *site) addRoute(path string, handle func(context.Context, http.ResponseWriter)) {
	s.console.API().Huma().Adapter().Handle(&huma.Operation{Method: http.MethodGet, Path: path}, func(ctx huma.Context) {
		handle(ctx.Context(), ctx.BodyWriter().(http.ResponseWriter))
	})
}

func listTopics(ctx context.Context, w http.ResponseWriter) {
	client, err := kgo.NewClient(api.CallerOf(ctx).Kafka...)
	if err != nil {
		panic(err)
	}
	defer client.Close()
	found, err := kadm.NewClient(client).ListTopics(ctx)
	fmt.Fprint(w, found.Names(), err)
}

// A browser keeps cookies, and follows no redirects.
type browser struct {
	*site
	client *http.Client
}

func (s *site) browser() *browser {
	jar, _ := cookiejar.New(nil)
	return &browser{s, &http.Client{
		Jar: jar, Timeout: time.Minute,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// open sends a request to a URL, or to a path of the console.
func (b *browser) open(method, url, body string, change ...func(*http.Request)) *http.Response {
	b.t.Helper()
	if strings.HasPrefix(url, "/") {
		url = b.url + url
	}
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		b.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	for _, f := range change {
		f(req)
	}
	resp, err := b.client.Do(req)
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { resp.Body.Close() })
	return resp
}

// expect reads a response to its end. Its status and body, separated by a space, must contain want.
func (b *browser) expect(resp *http.Response, want string) {
	b.t.Helper()
	body, err := io.ReadAll(resp.Body)
	if got := fmt.Sprint(resp.StatusCode, " ", string(body)); err != nil || !strings.Contains(got, want) {
		b.t.Fatalf("%s %s: %s, %v; want %s", resp.Request.Method, resp.Request.URL.Path, got, err, want)
	}
}

func (b *browser) get(path, want string, change ...func(*http.Request)) {
	b.t.Helper()
	b.expect(b.open(http.MethodGet, path, "", change...), want)
}

func (b *browser) logIn(user, password, want string) *browser {
	b.t.Helper()
	b.expect(b.open(http.MethodPost, sessionPath, fmt.Sprintf(`{"user":%q,"password":%q}`, user, password)), want)
	return b
}

func basic(user, password string) func(*http.Request) {
	return func(r *http.Request) { r.SetBasicAuth(user, password) }
}

func TestVisitorsHaveTheirOwnRights(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := startSite(t, oftenRechecked)
		ann, bob, script := s.browser(), s.browser(), s.browser()
		ann.get(sessionPath, `"login_required":true,"login_methods":["password"],"user":null,"read_only":false,"registry":false,"connect":false}`)
		ann.get(topicsPath, "401 ")
		ann.logIn("ann", "bob-secret", `401 {"error_code":401,"message":"wrong user name or password"}`)
		ann.logIn("", "ann-secret", "422 ")
		ann.expect(ann.open(http.MethodPost, sessionPath, `{"user":`), "400 ")
		ann.logIn("ann", "ann-secret", `"brokers":"`+s.cluster.Addrs()[0])
		bob.logIn("bob", "bob-secret", `"user":"bob"`)
		ann.get(topicsPath, "200 [anns]")
		ann.get(topicsPath, "200 [anns]", basic("proxy", "secret"))
		bob.get(topicsPath, "200 [bobs]")
		script.get(topicsPath, "200 [bobs]", basic("bob", "bob-secret"))
		script.get(topicsPath, "401 ", basic("bob", "ann-secret"))
		script.get(topicsPath, "401 ")
	})
}

func TestLogoutEndsTheSessionAndItsStreams(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := startSite(t, oftenRechecked)
		ann, other := s.browser().logIn("ann", "ann-secret", "200 "), s.browser().logIn("ann", "ann-secret", "200 ")
		running, otherRunning := ann.open(http.MethodGet, tailPath, ""), other.open(http.MethodGet, tailPath, "")
		copied := running.Request.Cookies()[0]
		ann.expect(ann.open(http.MethodDelete, sessionPath, ""), "204 ")
		ann.expect(running, "200 ")
		s.browser().get(topicsPath, "401 ", func(r *http.Request) { r.AddCookie(copied) })
		other.get(topicsPath, "200 [anns]")

		s.console.Close()
		other.expect(otherRunning, "200 ")
	})
}

func TestChangedCredentialsEndLogins(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := startSite(t, oftenRechecked)
		ann, bob := s.browser().logIn("ann", "ann-secret", "200 "), s.browser().logIn("bob", "bob-secret", "200 ")
		streams := []*http.Response{ann.open(http.MethodGet, streamPath, ""), s.browser().open(http.MethodGet, streamPath, "", basic("bob", "bob-secret"))}
		altered, err := s.cluster.As("root").Admin.AlterUserSCRAMs(t.Context(),
			[]kadm.DeleteSCRAM{{User: "bob", Mechanism: kadm.ScramSha256}},
			[]kadm.UpsertSCRAM{{User: "ann", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "new-secret"}})
		if err != nil || altered.Error() != nil {
			t.Fatal(err, altered.Error())
		}
		for _, running := range streams {
			ann.expect(running, "200 ")
		}
		ann.get(topicsPath, "401 ")
		wait.Until(t, "the end of bob's session", func() bool { return bob.open(http.MethodGet, topicsPath, "").StatusCode == http.StatusUnauthorized })
	})
}

func TestSessionOutlastsAnOutage(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := startSite(t, oftenRechecked)
		ann := s.browser().logIn("ann", "ann-secret", "200 ")
		s.cluster.Must(s.cluster.Stop(1))
		for range 2 {
			time.Sleep(oftenRechecked.RecheckInterval) // so that each request checks
			ann.get(sessionPath, `"user":"ann"`)
		}
		s.browser().logIn("bob", "bob-secret", "503 ")
	})
}

func TestFormAndBasicShareTheLimitOnFailures(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := startSite(t, oftenRechecked)
		before, guesser := s.browser().logIn("ann", "ann-secret", "200 "), s.browser()
		guesses := 0
		// The window of the limit may turn over at any moment, so this does not count on one guess.
		wait.Until(t, "a guess to be refused on both ways", func() bool {
			guesses++
			form := guesser.open(http.MethodPost, sessionPath, fmt.Sprintf(`{"user":"ann","password":"guess-%d"}`, guesses))
			return form.StatusCode == http.StatusTooManyRequests && form.Header.Get("Retry-After") != "" &&
				guesser.open(http.MethodGet, topicsPath, "", basic("ann", "ann-secret")).StatusCode == http.StatusTooManyRequests
		})
		before.get(topicsPath, "200 [anns]")
	})
}
