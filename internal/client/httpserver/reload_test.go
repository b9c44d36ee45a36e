package httpserver

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/security/certs"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func TestCertificateReloads(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		cfg := Config{CertFile: filepath.Join(t.TempDir(), "cert.pem"), KeyFile: filepath.Join(t.TempDir(), "key.pem")}
		issue := func() *tls.Config {
			ca, err := certs.NewAuthority("ca")
			if err != nil {
				t.Fatal(err)
			}
			pair, err := ca.Issue(certs.Request{Hosts: []string{"127.0.0.1"}})
			if err = errors.Join(err, os.WriteFile(cfg.CertFile, pair.Certificate, 0o600), os.WriteFile(cfg.KeyFile, pair.Key, 0o600)); err != nil {
				t.Fatal(err)
			}
			client := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
			client.RootCAs.AppendCertsFromPEM(ca.Pair().Certificate)
			return client
		}
		issue()
		address := strings.TrimPrefix(start(t, hello, cfg).URL(), "https://")
		second := issue()
		wait.NoError(t, func() error {
			conn, err := sockets.Dial(t.Context(), "tcp", address)
			if err != nil {
				return err
			}
			defer conn.Close()
			return tls.Client(conn, second).Handshake()
		})
	})
}
