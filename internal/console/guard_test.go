package console

import (
	"bytes"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/base/settings"
)

// offline returns a console for requests that need no broker.
func offline(t *testing.T, cfg Config) *Console {
	t.Helper()
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	cfg.Cluster.Brokers = func() []string { return []string{"unused.invalid:9092"} }
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// request parses "METHOD URL", and headers as "NAME: VALUE".
func request(line string, headers ...string) *http.Request {
	method, url, _ := strings.Cut(line, " ")
	r := httptest.NewRequest(method, url, nil)
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
	}
	return r
}

func serve(h http.Handler, line string, headers ...string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, request(line, headers...))
	return w
}

func TestForeignHostsAreRejected(t *testing.T) {
	c := offline(t, Config{ConsoleOptions: settings.ConsoleOptions{AllowedHosts: []string{"console.example"}}, OwnHosts: []string{"kafka-1"}})
	for host, want := range map[string]int{
		"localhost:8080": 200, "127.0.0.1": 200, "[::1]:8080": 200, "192.0.2.7:8080": 200, "Console.Example": 200, "kafka-1:8080": 200,
		"other.example:8080": 403, "localhost.other.example": 403, "127.0.0.1.other.example": 403, "a.console.example": 403,
	} {
		for _, path := range []string{"/", "/api/v1/session"} {
			w := serve(c, "GET http://"+host+path, "Sec-Fetch-Site: same-origin")
			if w.Code != want || want == 403 && !strings.Contains(w.Body.String(), "console.allowed.hosts") {
				t.Errorf("%s%s: %d %s; want %d", host, path, w.Code, w.Body, want)
			}
		}
	}
}

func TestOtherSitesAreRejected(t *testing.T) {
	c := offline(t, Config{})
	const (
		read, change, link = "GET /api/v1/session", "DELETE /api/v1/session", "GET /topics/orders"
		html               = "Accept: text/html"
	)
	fetch := func(site, mode, dest string) []string {
		return []string{"Sec-Fetch-Site: " + site, "Sec-Fetch-Mode: " + mode, "Sec-Fetch-Dest: " + dest, html}
	}
	for _, test := range []struct {
		line    string
		headers []string
		want    int
	}{
		{read, nil, 200},
		{read, fetch("same-origin", "cors", "empty"), 200},
		{read, fetch("none", "navigate", "document"), 200},
		{read, fetch("cross-site", "no-cors", "script"), 403},
		{read, fetch("same-site", "cors", "empty"), 403},
		{read, fetch("cross-site", "navigate", "document"), 403},
		{read, []string{"Origin: http://localhost:8080"}, 200},
		{read, []string{"Origin: http://localhost:3000"}, 403},
		{read, []string{"Origin: null"}, 403},
		{read, []string{"Referer: http://localhost:8080/topics"}, 200},
		{read, []string{"Referer: http://other.example/", html}, 403},
		{change, fetch("same-origin", "cors", "empty"), 204},
		{change, fetch("same-site", "cors", "empty"), 403},
		{change, []string{"Origin: http://other.example"}, 403},
		{"OPTIONS /api/v1/session", []string{"Origin: http://other.example"}, 403},
		{link, fetch("cross-site", "navigate", "document"), 200},
		{link, []string{"Referer: http://other.example/", html}, 200},
		{link, fetch("cross-site", "navigate", "iframe"), 403},
		{link, []string{"Origin: http://other.example", html}, 403},
		{"POST /topics/orders", fetch("cross-site", "navigate", "document"), 403},
	} {
		if w := serve(c, strings.Replace(test.line, " ", " http://localhost:8080", 1), test.headers...); w.Code != test.want {
			t.Errorf("%s %q: %d %s; want %d", test.line, test.headers, w.Code, w.Body, test.want)
		}
	}
}

func TestEveryResponseHasTheSecurityHeaders(t *testing.T) {
	c := offline(t, Config{})
	for _, url := range []string{"localhost/", "localhost/api/v1/session", "localhost/api/v1/none", "localhost/none", "other.example/"} {
		got := serve(c, "GET http://"+url).Header()
		for name, want := range map[string]string{
			"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; font-src 'self'; " +
				"img-src 'self' data:; frame-ancestors 'none'; base-uri 'none'; form-action 'self'",
			"X-Content-Type-Options": "nosniff", "Referrer-Policy": "same-origin", "Cache-Control": "no-store",
			"Cross-Origin-Resource-Policy": "same-origin", "Cross-Origin-Opener-Policy": "same-origin", "Access-Control-Allow-Origin": "",
		} {
			if got.Get(name) != want {
				t.Errorf("%s: %s is %q, want %q", url, name, got.Get(name), want)
			}
		}
	}
}

func TestAPIIsBuiltByItsFirstRequest(t *testing.T) {
	c := offline(t, Config{})
	if serve(c, "GET http://localhost/"); c.api != nil {
		t.Error("the page alone has built the API")
	}
	if w := serve(c, "GET http://localhost/api/v1/openapi.json"); !strings.Contains(w.Body.String(), `"/api/v1/session"`) {
		t.Errorf("the document lacks the session: %d %.200s", w.Code, w.Body)
	}
}

func TestOnlyScriptsGetABasicChallenge(t *testing.T) {
	c := offline(t, Config{Cluster: Cluster{Login: true}})
	for header, want := range map[string]bool{"User-Agent: curl/8": true, "User-Agent: Mozilla/5.0": false, "Sec-Fetch-Site: same-origin": false} {
		w := serve(c, "GET http://localhost/api/v1/cluster/health", header)
		if got := strings.Join(w.Header().Values("Www-Authenticate"), ","); w.Code != 401 || strings.Contains(got, "Basic") != want {
			t.Errorf("%s: status %d with challenge %s", header, w.Code, got)
		}
	}
}

func TestWarningsOfExposure(t *testing.T) {
	for _, test := range []struct {
		ip           net.IP
		login, https bool
		want         string
	}{
		{net.IPv6loopback, false, false, ""},
		{net.IPv6unspecified, false, true, "has no login"},
		{net.IPv6unspecified, true, false, "has no TLS"},
		{net.IPv6unspecified, true, true, ""},
	} {
		var log bytes.Buffer
		c := offline(t, Config{Logger: slog.New(slog.NewTextHandler(&log, nil)), Cluster: Cluster{Login: test.login}})
		c.WarnIfExposed(&net.TCPAddr{IP: test.ip}, test.https)
		if !strings.Contains(log.String(), test.want) || test.want == "" && log.Len() > 0 {
			t.Errorf("%+v logs %q", test, log.String())
		}
	}
}

func TestNextIsALocalPath(t *testing.T) {
	for _, next := range []string{"/", "/topics/a%2Fb?filter=x%20%3E%201#top", "/apis"} {
		if got := localPath(next); got != next {
			t.Errorf("%q became %q", next, got)
		}
	}
	for _, next := range []string{
		"", "topics", "https://other.example", "//other.example", `/\other.example`, "/\t/other.example", "/a\r\nSet-Cookie: a=b",
		"/api/v1/topics", "/a/../api/v1/topics", "/auth/oidc/login", "/" + strings.Repeat("a", nextBytesMax),
	} {
		if got := localPath(next); got != "/" {
			t.Errorf("%q became %q", next, got)
		}
	}
}
