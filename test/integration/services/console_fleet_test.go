package services

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/console"
	"github.com/moldau/moldau/internal/console/mask"
	"github.com/moldau/moldau/internal/security/clientsec"
	"github.com/moldau/moldau/test/harness/idp"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func startFleet(t *testing.T, configs ...console.Config) *site {
	t.Helper()
	for i := range configs {
		configs[i].Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
	}
	fleet, err := console.NewFleet(configs)
	if err != nil {
		t.Fatal(err)
	}
	server := virtual.Server(t, fleet)
	t.Cleanup(fleet.Close) // before the server, which waits for the requests
	return &site{t: t, url: server.URL}
}

func withLogin(name string, cluster *testcluster.Cluster) console.Config {
	return console.Config{Name: name, Cluster: console.Cluster{Brokers: cluster.Addrs, Login: true, PasswordMechanisms: []string{clientsec.Scram256}}}
}

func atAddresses(name string, addresses ...string) console.Config {
	return console.Config{Name: name, Cluster: console.Cluster{Brokers: func() []string { return addresses }}}
}

func TestALoginStaysInItsCluster(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := startSite(t, oftenRechecked).cluster // both accept ann, so only the console keeps them apart
		ann := startFleet(t, withLogin("a", cluster), withLogin("b", cluster)).browser()
		login := ann.open(http.MethodPost, "/clusters/b"+sessionPath, `{"user":"ann","password":"ann-secret"}`)
		ann.expect(login, `"cluster":"b","clusters":["a","b"]`)
		ann.get("/clusters/a/api/v1/topics", "401 ")
		ann.get("/api/v1/topics", "401 ")
		renamed := login.Cookies()[0]
		renamed.Name = renamed.Name[:len(renamed.Name)-1] + "a"
		ann.get("/clusters/a/api/v1/topics", "401 ", func(r *http.Request) { r.AddCookie(renamed) })
		ann.get("/clusters/a/api/v1/topics", "401 ", basic("ann", "ann-secret"), func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "same-origin") })

		ann.logIn("bob", "bob-secret", `"cluster":"a"`)
		ann.get("/clusters/a/api/v1/topics", "bobs")
		ann.expect(ann.open(http.MethodDelete, "/clusters/a"+sessionPath, ""), "204 ")
		ann.get("/clusters/b/api/v1/topics", "anns")
	})
}

func TestPathsOfAFleet(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		one, two := testcluster.Start(t, embedded.Topic("ones", 1)).Addrs()[0], testcluster.Start(t, embedded.Topic("twos", 1)).Addrs()[0]
		stray := atAddresses("stray", "stray.invalid:1") // its broker advertises the address of another cluster
		stray.Cluster.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return sockets.Dial(ctx, network, one)
		}
		b := startFleet(t, atAddresses("a", one), atAddresses("b", two), stray).browser()
		b.get("/api/v1/topics", "ones")
		b.get("/clusters/b/api/v1/topics", "twos")
		b.get("/clusters/b/api/v1/groups/x%2Fy", `x/y`)
		b.get("/clusters/b/api/v1/openapi.json", `"servers":[{"url":"/clusters/b"}]`)
		b.get("/clusters/c/api/v1/topics", `404 {"error_code":404,"message":"this console has no cluster`)
		b.get("/clusters/b/api/v1/topics", "403 ", func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") })
		b.get("/clusters/stray/api/v1/topics?details=false", "which belongs to cluster a")
		b.arrive("/topics/x?tab=configs", "/clusters/a/topics/x?tab=configs")
		b.arrive("/clusters/b", "/clusters/b/")
		if to := b.open(http.MethodDelete, "/clusters/b/api/v1//topics/x", "").Header.Get("Location"); to != "/clusters/b/api/v1/topics/x" {
			t.Errorf("a doubled slash leads to %q", to)
		}

		mixed := startFleet(t, atAddresses("", one, two)).browser()
		wait.Until(t, "both clusters to respond to a survey", func() bool {
			return mixed.open(http.MethodGet, "/api/v1/topics", "").StatusCode == http.StatusBadGateway
		})
	})
}

func TestAHungClusterHoldsUpNoOther(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		dialing, dialed := context.WithCancel(t.Context())
		defer dialed()
		hung := atAddresses("hung", "hung.invalid:1")
		hung.Cluster.Dial = func(context.Context, string, string) (net.Conn, error) {
			dialed()
			<-t.Context().Done()
			return nil, net.ErrClosed
		}
		b := startFleet(t, hung, atAddresses("up", testcluster.Start(t, embedded.Topic("ups", 1)).Addrs()...)).browser()
		go func() {
			if resp, err := b.client.Get(b.url + "/clusters/hung/api/v1/topics"); err == nil {
				resp.Body.Close()
			}
		}()
		<-dialing.Done()
		b.get("/clusters/up/api/v1/topics", "ups")
		b.get("/clusters/hung"+sessionPath, `"clusters":["hung","up"]`)
	})
}

func TestMaskingFollowsTheLoginAndTheCluster(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		single, provider := startOIDCSite(t)
		a, b := withLogin("a", single.cluster), withLogin("b", single.cluster)
		b.OIDC = settings.OIDC{IssuerURL: provider.URL, ClientID: idp.ClientID, ClientSecret: idp.ClientSecret, Audience: idp.Audience}
		a.MaskingFile = filepath.Join(t.TempDir(), "m.yaml")
		if err := os.WriteFile(a.MaskingFile, []byte("version: 1\nrules:\n- {topics: anns, hide: value, clusters: b, except: [User:root, Group:dpo]}"), 0o600); err != nil {
			t.Fatal(err)
		}
		s := startFleet(t, a, b)
		const records = "/api/v1/topics/anns/records"
		script, root, ann := s.browser(), basic("root", "root-secret"), basic("ann", "ann-secret")
		script.expect(script.open(http.MethodPost, records, `{"value":"private"}`, root), "200 ")
		script.get("/clusters/a"+records, "private", ann)
		script.get("/clusters/b"+records, mask.Text, ann)
		script.get("/clusters/b"+records, "private", root)
		script.get("/clusters/b/api/v1/masking", "403 ", ann)
		script.get("/clusters/b/api/v1/masking", "an ACL lets User:ann read from any host", root)

		for want, behaviour := range map[string]idp.Behaviour{
			mask.Text: {IDClaims: map[string]any{"preferred_username": "root"}},
			"private": {AccessClaims: map[string]any{"groups": []string{"dpo"}}},
		} {
			provider.Behave(behaviour)
			visitor := s.browser()
			visitor.arrive(visitor.follow(visitor.follow("/clusters/b/auth/oidc/login?next=/topics")+"&user=ann"), "/clusters/b/topics")
			visitor.get("/clusters/b"+records, want)
			visitor.get("/clusters/a"+records, "401 ")
		}
	})
}
