package cli

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/security/clientsec"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// issuer returns the settings of a cluster that accepts the tokens that sign makes.
func issuer(t *testing.T) (opts []embedded.Option, sign func(subject, audience string) string) {
	public, private, _ := ed25519.GenerateKey(nil)
	encode := base64.RawURLEncoding.EncodeToString
	keys := writeTemp(t, "jwks.json", fmt.Sprintf(`{"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "k", "x": %q}]}`, encode(public)))
	opts = []embedded.Option{
		embedded.Config("sasl.enabled.mechanisms", "SCRAM-SHA-512,OAUTHBEARER"), embedded.Config("sasl.oauthbearer.jwks.endpoint.url", "file://"+keys),
		embedded.Config("sasl.oauthbearer.expected.issuer", "idp"), embedded.Config("sasl.oauthbearer.expected.audience", "kafka"),
	}
	return opts, func(subject, audience string) string {
		claims := fmt.Appendf(nil, `{"iss": "idp", "sub": %q, "aud": %q, "exp": %d}`, subject, audience, time.Now().Add(time.Hour).Unix())
		text := encode([]byte(`{"alg": "EdDSA", "kid": "k"}`)) + "." + encode(claims)
		return text + "." + encode(ed25519.Sign(private, []byte(text)))
	}
}

// describeCaller responds with the caller's name, rights and visible topics.
func describeCaller(w http.ResponseWriter, r *http.Request) {
	caller := httpserver.CallerOf(r.Context())
	client, _ := kgo.NewClient(caller.ClientOptions()...)
	defer client.Close()
	topics, _ := kadm.NewClient(client).ListTopics(r.Context())
	read, _ := caller.May(r.Context(), kmsg.ACLOperationRead, httpserver.Topic("a"))
	alter, _ := caller.May(r.Context(), kmsg.ACLOperationAlter, httpserver.Resource{})
	fmt.Fprintln(w, caller.Name, read, alter, topics.Names())
}

func TestCallers(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		oauth, sign := issuer(t)
		c := startSecured(t, oauth, []embedded.Option{embedded.Topic("a", 1), embedded.Topic("b", 1), sesameUser("ann"),
			embedded.Allow("ann", "topic:a", "Read"), embedded.Allow("robot", "topic:b", "Read"), embedded.Allow("robot", "cluster", "Alter")})
		security, err := clientsec.New(c.ClientProperties("admin"))
		if err != nil {
			t.Fatal(err)
		}
		auth, err := httpserver.NewAuthenticator(httpserver.AuthConfig{Client: []kgo.Opt{kgo.SeedBrokers(c.Addrs()...)}, Security: security, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		server := virtual.Server(t, auth.Require(http.HandlerFunc(describeCaller)))
		api := restAPI{t, server.URL}
		for login, want := range map[string]string{"ann": "ann true false [a]\n", "Bearer " + sign("robot", "kafka"): "robot false true [b]\n"} {
			if got := api.do(200, login, "GET", "/", nil); got != want {
				t.Errorf("%q, want %q", got, want)
			}
		}
		for _, login := range []string{"ann:wrong", "ann:", "nobody:sesame-ann", ":sesame-admin", "Bearer " + sign("robot", "other"), "Bearer sesame-ann"} {
			api.do(401, login, "GET", "/", nil)
		}
		wait.UntilState(t, "the limit on failed logins", func() (bool, any) {
			req := httptest.NewRequest("GET", "/", nil)
			req.SetBasicAuth("ann", "wrong")
			response := httptest.NewRecorder()
			server.Config.Handler.ServeHTTP(response, req)
			return response.Code == http.StatusTooManyRequests, response.Code
		})

		ca, brokers := writeTemp(t, "ca.pem", c.ClientProperties("")["ssl.truststore.certificates"]), c.Addrs()[0]
		runSecured(t, "", "topic describe b -b "+brokers+" --tls-ca "+ca, "MOLDAU_SASL_TOKEN="+sign("admin", "kafka"))
		runSecured(t, "rejected the token", "topic ls -b "+brokers+" --tls-ca "+ca+" --sasl-token-file "+writeTemp(t, "token", sign("robot", "other")))
		runSecured(t, "does not offer PLAIN; set --sasl-mechanism to one that it does: OAUTHBEARER, SCRAM-SHA-512",
			"topic ls -b "+brokers+" --tls-ca "+ca+" --sasl-user ann --sasl-mechanism plain", "MOLDAU_SASL_PASSWORD=sesame-ann")
	})
}
