package catalog

import (
	"crypto/tls"
	"crypto/x509"

	"github.com/moldau/moldau/connect/internal/tlsconfig"
)

// verifyingModes has the values of sslmode that may verify the server. The others map to Prefer.
var verifyingModes = map[string]tlsconfig.Mode{
	"require":     tlsconfig.Require,
	"verify-ca":   tlsconfig.VerifyCA,
	"verify-full": tlsconfig.VerifyFull,
}

// TLS returns [Server.TLS] for one of libpq's values of sslmode. Nil roots are the system's.
func TLS(mode, host string, roots *x509.CertPool, client []tls.Certificate) []*tls.Config {
	cfg := tlsconfig.Client(verifyingModes[mode], host, roots, client)
	switch mode {
	case "disable":
		return []*tls.Config{nil}
	case "allow":
		return []*tls.Config{nil, cfg}
	case "prefer":
		return []*tls.Config{cfg, nil}
	}
	return []*tls.Config{cfg}
}
