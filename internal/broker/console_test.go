package broker

import (
	"crypto/x509/pkix"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/security/certs"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

var withConsole = []string{"http.listener", "127.0.0.1:0", "console.enable", "true"}

// consoleGet returns the status and the body of a response. login is USER:PASSWORD or "", and host
// replaces that of the URL unless it is "".
func consoleGet(t *testing.T, url, host, login string) string {
	t.Helper()
	req, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Host, req.Close = host, true
	if user, password, ok := strings.Cut(login, ":"); ok {
		req.SetBasicAuth(user, password)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return fmt.Sprint(resp.StatusCode, " ", string(body))
}

func TestConsoleIsOffByDefault(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		h := newHarness(t, anyHTTPPort...)
		n := h.AddNode(1, inproc.Combined)
		h.StartNodes(n)
		b, _ := n.Broker()
		for _, path := range []string{"/", "/api/v1/session"} {
			if got := consoleGet(t, b.HTTPURL()+path, "", ""); !strings.HasPrefix(got, "404 ") || !strings.Contains(got, "console.enable=true") {
				t.Errorf("%s: %s", path, got)
			}
		}
	})
}

// The node has no trust store, and an advertised address that only its certificate knows.
func TestRealConsoleWithTLSAndSASL(t *testing.T) {
	t.Parallel()
	authority, err := certs.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := authority.Issue(certs.Request{Subject: pkix.Name{CommonName: "node"}, Hosts: []string{"kafka.invalid"}})
	if err != nil {
		t.Fatal(err)
	}
	h := newHarness(t, withConsole...)
	n := h.AddNode(1, inproc.Combined)
	n.Settings = inproc.Settings("listeners", "SASL_SSL://"+n.Addr, "advertised.listeners", "SASL_SSL://kafka.invalid:9092",
		"ssl.keystore.key", string(pair.Key), "ssl.keystore.certificate.chain", string(pair.Certificate),
		"sasl.enabled.mechanisms", "PLAIN", "listener.name.sasl_ssl.plain.sasl.jaas.config",
		`org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="secret";`)
	h.StartNodes(n)
	b, _ := n.Broker()
	for _, test := range []struct{ path, host, login, want string }{
		{"/", "kafka.invalid:8080", "", "200 <"},
		{"/", "other.invalid", "", "403 "},
		{"/metrics", "other.invalid", "", "200 # HELP"},
		{"/livez", "other.invalid", "", "200 "},
		{"/readyz", "other.invalid", "", "200 "},
		{"/other", "", "", `404 {"error_code":404`},
		{"/api/v1/cluster/health", "", "", "401 "},
		{"/api/v1/cluster/health", "", "ann:wrong", "401 "},
		{"/api/v1/cluster/health", "", "ann:secret", "200 "},
	} {
		if got := consoleGet(t, b.HTTPURL()+test.path, test.host, test.login); !strings.HasPrefix(got, test.want) {
			t.Errorf("%+v: %.200s", test, got)
		}
	}
}

func TestConsoleUsesOtherBrokersWhileItsOwnIsFenced(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSplit(t, 1, withConsole...)
		s.start(1, 11, 12)
		own := s.nodes[11].Broker
		wait.Until(t, "both brokers are seeds", func() bool {
			return strings.Contains(consoleGet(t, own.HTTPURL()+"/api/v1/session", "", ""), `"brokers":"`+s.node(11).Addr+","+s.node(12).Addr+`"`)
		})
		own.brokerRole.lifecycle.stop()
		wait.Until(t, "the console has dropped its own broker", func() bool {
			return strings.Contains(consoleGet(t, own.HTTPURL()+"/api/v1/session", "", ""), `"brokers":"`+s.node(12).Addr+`"`)
		})
		if got := consoleGet(t, own.HTTPURL()+"/api/v1/cluster/health", "", ""); !strings.HasPrefix(got, "200 ") {
			t.Errorf("health: %s", got)
		}
		if got := consoleGet(t, s.nodes[1].Broker.HTTPURL()+"/api/v1/session", "", ""); !strings.HasPrefix(got, "404 ") {
			t.Errorf("a controller-only node: %s", got)
		}
	})
}
