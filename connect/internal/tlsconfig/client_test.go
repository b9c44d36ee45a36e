package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestModesVerifyTheServer(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	trusted := x509.NewCertPool()
	trusted.AddCert(server.Certificate())
	const rightHost, wrongHost = "127.0.0.1", "db.invalid"

	for _, tt := range []struct {
		name     string
		mode     Mode
		host     string
		roots    *x509.CertPool
		accepted bool
	}{
		{"prefer ignores the authorities", Prefer, wrongHost, x509.NewCertPool(), true},
		{"require without authorities", Require, wrongHost, nil, true},
		{"require with other authorities", Require, rightHost, x509.NewCertPool(), false},
		{"verify-ca ignores the host", VerifyCA, wrongHost, trusted, true},
		{"verify-ca with the system's authorities", VerifyCA, rightHost, nil, false},
		{"verify-full", VerifyFull, rightHost, trusted, true},
		{"verify-full with another host", VerifyFull, wrongHost, trusted, false},
		{"verify-full with other authorities", VerifyFull, rightHost, x509.NewCertPool(), false},
	} {
		conn, err := tls.Dial("tcp", server.Listener.Addr().String(), Client(tt.mode, tt.host, tt.roots, nil))
		if err == nil {
			conn.Close()
		}
		if accepted := err == nil; accepted != tt.accepted {
			t.Errorf("%s: got error %v, want accepted = %v", tt.name, err, tt.accepted)
		}
	}
	if Client(Disable, rightHost, trusted, nil) != nil {
		t.Error("Disable returned a config")
	}
}
