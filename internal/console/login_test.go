package console_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/console"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/internal/security/clientsec"
	"github.com/moldau/moldau/test/harness/wait"
)

const (
	session = "/api/v1/session"
	// topics lists what the brokers show the request's caller, and stream lasts until it is cancelled.
	// Unlike the API's routes, they keep no client, and stream never asks the brokers.
	topics = "/api/v1/test/topics"
	stream = "/api/v1/test/stream"
	tail   = "/api/v1/topics/anns/tail"
)

// A site is a console with a login, in front of a broker on which ann and bob each see one topic.
type site struct {
	t       *testing.T
	url     string
	cluster *embedded.Cluster
	console *console.Console
}

func startSite(t *testing.T, oidc settings.OIDC, opts ...embedded.Option) *site {
	t.Helper()
	cluster := embedded.Start(t, append(opts,
		embedded.User("ann", "ann-secret"), embedded.User("bob", "bob-secret"), embedded.User("root", "root-secret"), embedded.Config("super.users", "User:root"),
		embedded.Topic("anns", 1), embedded.Topic("bobs", 1), embedded.Allow("ann", "topic:anns", "read"), embedded.Allow("bob", "topic:bobs", "read"),
		embedded.Config("connection.failed.authentication.delay.ms", "0"))...)
	c, err := console.New(console.Config{
		ConsoleOptions: settings.ConsoleOptions{OIDC: oidc}, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		Cluster: console.Cluster{Brokers: cluster.Addrs, Login: true, PasswordMechanisms: []string{clientsec.Scram256}},
	})
	if err != nil {
		t.Fatal(err)
	}
	c.SetRecheckInterval(200 * time.Millisecond)
	c.AddRoute("/test/topics", listTopics)
	c.AddRoute("/test/stream", func(ctx context.Context, w http.ResponseWriter) {
		w.(http.Flusher).Flush()
		<-ctx.Done()
	})
	server := httptest.NewServer(c)
	t.Cleanup(func() { c.Close(); server.Close() })
	return &site{t, server.URL, cluster, c}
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
		Jar: jar, Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true},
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
	b.expect(b.open(http.MethodPost, session, fmt.Sprintf(`{"user":%q,"password":%q}`, user, password)), want)
	return b
}

func basic(user, password string) func(*http.Request) {
	return func(r *http.Request) { r.SetBasicAuth(user, password) }
}

func TestVisitorsHaveTheirOwnRights(t *testing.T) {
	t.Parallel()
	s := startSite(t, settings.OIDC{})
	ann, bob, script := s.browser(), s.browser(), s.browser()
	ann.get(session, `"login_required":true,"login_methods":["password"],"user":null,"read_only":false,"registry":false,"connect":false}`)
	ann.get(topics, "401 ")
	ann.logIn("ann", "bob-secret", `401 {"error_code":401,"message":"wrong user name or password"}`)
	ann.logIn("", "ann-secret", "422 ")
	ann.expect(ann.open(http.MethodPost, session, `{"user":`), "400 ")
	ann.logIn("ann", "ann-secret", `"brokers":"`+s.cluster.Addrs()[0])
	bob.logIn("bob", "bob-secret", `"user":"bob"`)
	ann.get(topics, "200 [anns]")
	ann.get(topics, "200 [anns]", basic("proxy", "secret"))
	bob.get(topics, "200 [bobs]")
	script.get(topics, "200 [bobs]", basic("bob", "bob-secret"))
	script.get(topics, "401 ", basic("bob", "ann-secret"))
	script.get(topics, "401 ")
}

func TestLogoutEndsTheSessionAndItsStreams(t *testing.T) {
	t.Parallel()
	s := startSite(t, settings.OIDC{})
	ann, other := s.browser().logIn("ann", "ann-secret", "200 "), s.browser().logIn("ann", "ann-secret", "200 ")
	running, otherRunning := ann.open(http.MethodGet, tail, ""), other.open(http.MethodGet, tail, "")
	copied := running.Request.Cookies()[0]
	ann.expect(ann.open(http.MethodDelete, session, ""), "204 ")
	ann.expect(running, "200 ")
	s.browser().get(topics, "401 ", func(r *http.Request) { r.AddCookie(copied) })
	other.get(topics, "200 [anns]")

	s.console.Close()
	other.expect(otherRunning, "200 ")
}

func TestChangedCredentialsEndLogins(t *testing.T) {
	t.Parallel()
	s := startSite(t, settings.OIDC{})
	ann, bob := s.browser().logIn("ann", "ann-secret", "200 "), s.browser().logIn("bob", "bob-secret", "200 ")
	streams := []*http.Response{ann.open(http.MethodGet, stream, ""), s.browser().open(http.MethodGet, stream, "", basic("bob", "bob-secret"))}
	root, err := kgo.NewClient(s.cluster.ClientOptions("root")...)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	altered, err := kadm.NewClient(root).AlterUserSCRAMs(t.Context(),
		[]kadm.DeleteSCRAM{{User: "bob", Mechanism: kadm.ScramSha256}},
		[]kadm.UpsertSCRAM{{User: "ann", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "new-secret"}})
	if err != nil || altered.Error() != nil {
		t.Fatal(err, altered.Error())
	}
	for _, running := range streams {
		ann.expect(running, "200 ")
	}
	ann.get(topics, "401 ")
	wait.Until(t, "the end of bob's session", func() bool { return bob.open(http.MethodGet, topics, "").StatusCode == http.StatusUnauthorized })
}

func TestSessionOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	s := startSite(t, settings.OIDC{})
	s.console.SetRecheckInterval(4) // nanoseconds, so that each request checks
	ann := s.browser().logIn("ann", "ann-secret", "200 ")
	if err := s.cluster.Stop(1); err != nil {
		t.Fatal(err)
	}
	ann.get(session, `"user":"ann"`)
	ann.get(session, `"user":"ann"`)
	s.browser().logIn("bob", "bob-secret", "503 ")
}

func TestFormAndBasicShareTheLimitOnFailures(t *testing.T) {
	t.Parallel()
	s := startSite(t, settings.OIDC{})
	before, guesser := s.browser().logIn("ann", "ann-secret", "200 "), s.browser()
	guesses := 0
	// The window of the limit may turn over at any moment, so this does not count on one guess.
	wait.Until(t, "a guess to be refused on both ways", func() bool {
		guesses++
		form := guesser.open(http.MethodPost, session, fmt.Sprintf(`{"user":"ann","password":"guess-%d"}`, guesses))
		return form.StatusCode == http.StatusTooManyRequests && form.Header.Get("Retry-After") != "" &&
			guesser.open(http.MethodGet, topics, "", basic("ann", "ann-secret")).StatusCode == http.StatusTooManyRequests
	})
	before.get(topics, "200 [anns]")
}
