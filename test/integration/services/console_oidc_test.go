package services

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/test/harness/idp"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func startOIDCSite(t *testing.T) (*site, *idp.Provider) {
	t.Helper()
	provider := idp.Start(t)
	opts := []embedded.Option{embedded.Config("sasl.enabled.mechanisms", "SCRAM-SHA-512,SCRAM-SHA-256,OAUTHBEARER")}
	for name, value := range provider.BrokerSettings() {
		opts = append(opts, embedded.Config(name, value))
	}
	cfg := oftenRechecked
	cfg.OIDC = settings.OIDC{IssuerURL: provider.URL, ClientID: idp.ClientID, ClientSecret: idp.ClientSecret, Audience: idp.Audience}
	return startSite(t, cfg, opts...), provider
}

// follow opens a link from another site, and returns where it redirects to.
func (b *browser) follow(link string) string {
	b.t.Helper()
	return b.open(http.MethodGet, link, "", func(r *http.Request) {
		r.Header = http.Header{"Sec-Fetch-Site": {"cross-site"}, "Sec-Fetch-Mode": {"navigate"}, "Sec-Fetch-Dest": {"document"}}
	}).Header.Get("Location")
}

// callback returns the link with which the provider sends the browser back after the given answer.
func (b *browser) callback(next, answer string) string {
	b.t.Helper()
	return b.follow(b.follow("/auth/oidc/login?next="+url.QueryEscape(next)) + "&" + answer)
}

func (b *browser) arrive(link, want string) {
	b.t.Helper()
	if got := b.follow(link); got != want {
		b.t.Fatalf("redirected to %q, want %q", got, want)
	}
}

func TestOIDCLogin(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s, provider := startOIDCSite(t)
		ann := s.browser()
		ann.get(sessionPath, `"login_methods":["password","oidc"]`)
		ann.get(ann.follow("/auth/oidc/login"), "Sign in")
		link := ann.callback("/topics/a%2Fb?x=1&y=2", "user=ann")
		ann.arrive(link, "/topics/a%2Fb?x=1&y=2")
		ann.get(sessionPath, `"user":"ann"`)
		ann.get(topicsPath, "200 [anns]")
		ann.arrive(link, "/?login_error=expired")

		provider.Behave(idp.Behaviour{DefaultAudience: "userinfo", IDClaims: map[string]any{"preferred_username": "Bob"}})
		bob := s.browser()
		bob.arrive(bob.callback("//other.example", "user=bob"), "/")
		bob.get(sessionPath, `"user":"Bob"`)
		bob.get(topicsPath, "200 [bobs]")
	})
}

// A user may be able to choose the name that the page shows.
func TestOIDCSessionsAreCountedBySubject(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		const userSessionsMax = 32
		s, provider := startOIDCSite(t)
		logIn := func(subject, name string) *browser {
			provider.Behave(idp.Behaviour{IDClaims: map[string]any{"preferred_username": name}})
			time.Sleep(time.Millisecond) // so that no two sessions are equally idle
			b := s.browser()
			b.arrive(b.callback("/", "user="+subject), "/")
			return b
		}
		ann := logIn("ann", "ann")
		idlest := logIn("bob", "bob")
		second := logIn("bob", "ann")
		for range userSessionsMax - 1 {
			logIn("bob", "ann")
		}
		ann.get(topicsPath, "200 [anns]")
		idlest.get(topicsPath, "401 ")
		second.get(topicsPath, "200 [bobs]")
	})
}

func TestOIDCLoginFails(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s, provider := startOIDCSite(t)
		b := s.browser()
		provider.Behave(idp.Behaviour{Down: true})
		b.arrive("/auth/oidc/login", "/?login_error=provider_unavailable")
		for _, test := range []struct {
			behaviour idp.Behaviour
			want      string
		}{
			{idp.Behaviour{IDClaims: map[string]any{"nonce": "other"}}, "invalid_token"},
			{idp.Behaviour{IDClaims: map[string]any{"aud": "other"}}, "invalid_token"},
			{idp.Behaviour{AccessClaims: map[string]any{"aud": "other"}}, "rejected"},
			{idp.Behaviour{Down: true}, "provider_unavailable"},
		} {
			provider.Behave(idp.Behaviour{})
			link := b.callback("/", "user=ann")
			provider.Behave(test.behaviour)
			b.arrive(link, "/?login_error="+test.want)
		}
		provider.Behave(idp.Behaviour{})
		b.arrive(b.callback("/", "deny=true"), "/?login_error=denied")

		// The callback of another browser is of no use, with no login in progress or with another.
		foreign := s.browser().callback("/", "user=bob")
		b.arrive(foreign, "/?login_error=expired")
		b.arrive("/auth/oidc/callback?code=a&state=", "/?login_error=expired")
		own := b.callback("/", "user=ann")
		b.arrive(foreign, "/?login_error=expired")
		// Nor is its code with this browser's state, because of PKCE.
		code, _, _ := strings.Cut(foreign, "&state=")
		_, state, _ := strings.Cut(own, "&state=")
		b.arrive(code+"&state="+state, "/?login_error=denied")
		b.get(topicsPath, "401 ")
	})
}

func TestOIDCSessionFollowsItsTokens(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s, provider := startOIDCSite(t)
		// The tokens are due for a refresh every second, and stay valid however slow this test is.
		brief := map[string]any{"exp": time.Now().Add(time.Hour).Unix()}
		short := idp.Behaviour{Lifetime: time.Second, IDClaims: brief, AccessClaims: brief}
		provider.Behave(short)
		ann := s.browser()
		ann.arrive(ann.callback("/", "user=ann"), "/")
		running := ann.open(http.MethodGet, streamPath, "")
		wait.Until(t, "two refreshes", func() bool { return provider.Refreshes() >= 2 })
		ann.get(topicsPath, "200 [anns]")

		short.Revoked = true
		provider.Behave(short)
		ann.expect(running, "200 ")
		ann.get(topicsPath, "401 ")
	})
}
