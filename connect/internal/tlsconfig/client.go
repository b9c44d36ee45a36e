package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
)

// A Mode says whether a database client uses TLS, and how it verifies the server. The modes are those
// of libpq's sslmode.
type Mode int

const (
	// Prefer uses TLS if the server offers it, and verifies nothing.
	Prefer Mode = iota
	// Disable does not use TLS.
	Disable
	// Require is VerifyCA if authorities are configured. Otherwise it verifies nothing.
	Require
	// VerifyCA accepts a certificate for any host, if a trusted authority has signed it.
	VerifyCA
	// VerifyFull also verifies the host name.
	VerifyFull
)

// Client returns the config for a connection to host, or nil for Disable. If roots is nil, the
// system's authorities are trusted.
func Client(mode Mode, host string, roots *x509.CertPool, certificates []tls.Certificate) *tls.Config {
	if mode == Disable {
		return nil
	}
	cfg := &tls.Config{
		ServerName:         host,
		RootCAs:            roots,
		Certificates:       certificates,
		InsecureSkipVerify: mode != VerifyFull,
	}
	if mode == VerifyCA || mode == Require && roots != nil {
		cfg.VerifyConnection = func(state tls.ConnectionState) error { return verifyChain(state.PeerCertificates, roots) }
	}
	return cfg
}

func verifyChain(chain []*x509.Certificate, roots *x509.CertPool) error {
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, certificate := range chain[1:] {
		options.Intermediates.AddCert(certificate)
	}
	_, err := chain[0].Verify(options)
	return err
}
