package embedded_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestSchemaRegistryWithTLSAndUsers(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := embedded.Start(t, embedded.SchemaRegistry(), embedded.TLS(), embedded.User("ann", "a"), embedded.Allow("ann", "topic:orders", "Write"))
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(c.ClientProperties("")["ssl.truststore.certificates"]))
		register := func(password, subject string) (int, error) {
			transport := sockets.ForHTTP(&http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true})
			client, err := sr.NewClient(sr.URLs(c.SchemaRegistryURL()), sr.HTTPClient(&http.Client{Transport: transport}), sr.BasicAuth("ann", password))
			if err != nil {
				t.Fatal(err)
			}
			return client.RegisterSchema(t.Context(), subject, sr.Schema{Schema: `"string"`}, -1, -1)
		}
		if id, err := register("a", "orders-value"); id != 1 || err != nil {
			t.Errorf("id %d, %v; want 1", id, err)
		}
		for password, want := range map[string]int{"a": http.StatusForbidden, "wrong": http.StatusUnauthorized} {
			_, err := register(password, "payments-value")
			if e, ok := errors.AsType[*sr.ResponseError](err); !ok || e.StatusCode != want {
				t.Errorf("password %q: %v; want status %d", password, err, want)
			}
		}
	})
}
