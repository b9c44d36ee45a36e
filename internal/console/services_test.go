package console

import (
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/security/certs"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// echoLogin responds with who a request is from. Only /open needs no login.
func echoLogin(w http.ResponseWriter, r *http.Request) {
	user, _, ok := r.BasicAuth()
	if !ok && r.URL.Path != "/open" {
		w.WriteHeader(http.StatusUnauthorized)
	}
	fmt.Fprintf(w, "user=%q cookies=%d certificate=%t", user, len(r.Cookies()), r.TLS != nil && len(r.TLS.PeerCertificates) > 0)
}

// askService requests url as ann, with foreign credentials in the request. Every host is server.
func askService(t *testing.T, server *httptest.Server, cfg Config, url string) string {
	cfg.Cluster.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, server.Listener.Addr().String())
	}
	req := request("GET "+url, "Cookie: session=secret")
	req.RequestURI = ""
	req.SetBasicAuth("other", "secret")
	resp, err := offline(t, cfg).services.as(new(clientsec.Security).AsUser(clientsec.Plain, "ann", "secret")).RoundTrip(req)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

func TestCredentialsGoOnlyToTheServices(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(echoLogin))
	defer server.Close()
	for _, test := range []struct {
		url       string
		plaintext bool
		want      string
	}{
		{"http://127.0.0.1:8083/", false, `user="ann" cookies=0`},
		{"http://127.0.0.1:8084/", true, "neither the schema registry nor Connect"},
		{"http://other.example:8081/", true, "neither the schema registry nor Connect"},
		{"http://registry.example:8081/open", false, `user="" cookies=0`},
		{"http://registry.example:8081/", false, "set console.allow.plaintext.credentials"},
		{"http://registry.example:8081/", true, `user="ann" cookies=0`},
	} {
		cfg := Config{
			ConsoleOptions: settings.ConsoleOptions{ConnectURL: "http://127.0.0.1:8083", PlaintextCredentials: test.plaintext},
			RegistryURLs:   []string{"http://registry.example:8081"},
		}
		if got := askService(t, server, cfg, test.url); !strings.Contains(got, test.want) {
			t.Errorf("%+v: %s", test, got)
		}
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestServicesOverHTTPS(t *testing.T) {
	authority := must(certs.NewAuthority("test"))
	pair := must(authority.Issue(certs.Request{Subject: pkix.Name{CommonName: "registry"}, Hosts: []string{"registry.example"}}))
	server := httptest.NewUnstartedServer(http.HandlerFunc(echoLogin))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{must(tls.X509KeyPair(pair.Certificate, pair.Key))}, ClientAuth: tls.RequestClientCert}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	caFile := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(caFile, authority.Pair().Certificate, 0o600); err != nil {
		t.Fatal(err)
	}
	ofCluster := must(certs.Open(certs.Settings{
		Truststore: certs.Store{Location: caFile}, Key: string(pair.Key), CertificateChain: string(pair.Certificate), SkipHostnameCheck: true,
	}, nil)).Client
	const accepted = `user="ann" cookies=0 certificate=false`
	for _, test := range []struct {
		cfg       Config
		url, want string
	}{
		{Config{}, "https://registry.example", "x509:"},
		{Config{RegistryCAFile: caFile}, "https://registry.example", accepted},
		{Config{Cluster: Cluster{TLS: ofCluster}}, "https://registry.example", accepted},
		{Config{Cluster: Cluster{TLS: ofCluster}}, "https://other.example", "not other.example"},
	} {
		test.cfg.RegistryURLs = []string{test.url}
		if got := askService(t, server, test.cfg, test.url); !strings.Contains(got, test.want) {
			t.Errorf("%s: %s; want %s", test.url, got, test.want)
		}
	}
}
