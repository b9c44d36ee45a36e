package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// checkInterval is how often, at most, new connections cause the files to be read again.
const checkInterval = time.Second

// Source hands out TLS configurations with the current content of the stores. It compares content
// and not modification times, so it follows files that are rewritten, renamed over or reached
// through a swapped symbolic link. Open connections are not affected by a reload.
//
// A Source is safe for concurrent use and needs no closing.
type Source struct {
	settings Settings
	policy   policy
	onReload func(error)
	material atomic.Pointer[material]
	failing  atomic.Bool

	mu struct {
		sync.Mutex
		checked time.Time
		err     error // of the last check
	}
}

// Open loads the stores. onReload, which may be nil, is called with nil after changed files were
// loaded, and once with each new reason why they cannot be. Of the Source it may call only Warnings.
func Open(settings Settings, onReload func(error)) (*Source, error) {
	policy, err := settings.policy()
	if err = errors.Join(settings.check(), err); err != nil {
		return nil, err
	}
	in, err := settings.read()
	if err != nil {
		return nil, err
	}
	m, err := settings.load(in)
	if err != nil {
		return nil, err
	}
	s := &Source{settings: settings, policy: policy, onReload: onReload}
	s.material.Store(m)
	s.mu.checked = time.Now()
	return s, nil
}

// Reload checks the files now. After an error the Source keeps what it had.
func (s *Source) Reload() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reloadLocked()
}

func (s *Source) reloadLocked() error {
	changed, err := s.replace()
	newError := err != nil && (s.mu.err == nil || s.mu.err.Error() != err.Error())
	s.mu.checked, s.mu.err = time.Now(), err
	s.failing.Store(err != nil)
	if s.onReload != nil && (changed || newError) {
		s.onReload(err)
	}
	return err
}

func (s *Source) replace() (changed bool, err error) {
	old := s.material.Load()
	in, err := s.settings.read()
	if err != nil || in.equal(old.from) {
		return false, err
	}
	m, err := s.settings.load(in)
	if err != nil {
		return false, err
	}
	if len(m.chain) > 0 && CheckValidity(old.chain[0]) == nil {
		if err := CheckValidity(m.chain[0]); err != nil {
			return false, err
		}
	}
	s.material.Store(m)
	return true, nil
}

// CheckValidity returns an error if a certificate has expired or is not valid yet.
func CheckValidity(cert *x509.Certificate) error {
	if now := time.Now(); now.Before(cert.NotBefore) || now.After(cert.NotAfter) {
		return fmt.Errorf("the certificate of %q is valid only from %s to %s", cert.Subject,
			cert.NotBefore.UTC().Format(time.RFC3339), cert.NotAfter.UTC().Format(time.RFC3339))
	}
	return nil
}

// current returns the material, after checking the files if that is due and nobody else is at it.
func (s *Source) current() *material {
	if s.mu.TryLock() {
		if time.Since(s.mu.checked) >= checkInterval {
			_ = s.reloadLocked() // reported to onReload
		}
		s.mu.Unlock()
	}
	return s.material.Load()
}

// Certificates returns the loaded certificate chain, leaf first, and the trusted certificates.
// The caller must not change them.
func (s *Source) Certificates() (chain, trusted []*x509.Certificate) {
	m := s.material.Load()
	return m.chain, m.trusted
}

// Failing reports whether the last check found files that cannot be used.
func (s *Source) Failing() bool { return s.failing.Load() }

func (s *Source) config(m *material) *tls.Config {
	return &tls.Config{
		Certificates: m.pair,
		MinVersion:   s.policy.minVersion,
		MaxVersion:   s.policy.maxVersion,
		CipherSuites: s.policy.suites12,
		// Connections are long-lived, and a resumed session would outlive a change of the stores.
		SessionTicketsDisabled: true,
		// Small first records help a browser to render early, and only cost throughput here.
		DynamicRecordSizingDisabled: true,
	}
}

// Server returns the configuration of a listener. It stays valid across reloads.
func (s *Source) Server(clientAuth tls.ClientAuthType) *tls.Config {
	return &tls.Config{
		SessionTicketsDisabled: true,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			m := s.current()
			c := s.config(m)
			c.ClientAuth, c.ClientCAs, c.VerifyConnection = clientAuth, m.roots, s.policy.verify
			return c, nil
		},
	}
}

// Client returns the configuration for one connection to host, with the stores as they are now.
func (s *Source) Client(host string) *tls.Config {
	m := s.current()
	c := s.config(m)
	c.ServerName = host
	// crypto/tls can neither skip only the name nor match a common name, so verifyServer replaces
	// its verification.
	c.InsecureSkipVerify = true
	c.VerifyConnection = func(state tls.ConnectionState) error {
		if err := s.verifyServer(state.PeerCertificates, m.roots, host); err != nil {
			if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown && len(m.skipped) > 0 {
				err = fmt.Errorf("%w (%s)", err, strings.Join(m.skipped, "; "))
			}
			return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
		}
		return s.policy.verify(state)
	}
	return c
}

// AnonymousClient is Client for a connection from a node to its own listener, or to that of a peer,
// on behalf of somebody else. It presents no certificate. A node need not trust its own authority, so
// it also accepts the node's own certificate, and one for host from an issuer in the node's chain.
func (s *Source) AnonymousClient(host string) *tls.Config {
	c, own := s.Client(host), s.current().chain
	c.Certificates = nil
	verify := c.VerifyConnection
	c.VerifyConnection = func(state tls.ConnectionState) error {
		err := verify(state)
		if err == nil || len(own) == 0 || len(state.PeerCertificates) == 0 {
			return err
		}
		issuers := x509.NewCertPool()
		for _, cert := range own[1:] {
			issuers.AddCert(cert)
		}
		leaf := state.PeerCertificates[0]
		if _, foreign := leaf.Verify(x509.VerifyOptions{Roots: issuers, DNSName: host}); foreign != nil && !leaf.Equal(own[0]) {
			return err
		}
		return s.policy.verify(state)
	}
	return c
}

func (s *Source) verifyServer(chain []*x509.Certificate, roots *x509.CertPool, host string) error {
	if len(chain) == 0 {
		return errors.New("the server sent no certificate")
	}
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, cert := range chain[1:] {
		options.Intermediates.AddCert(cert)
	}
	verified, err := chain[0].Verify(options)
	if err != nil || s.settings.SkipHostnameCheck || matchesCommonName(verified[0], host) {
		return err
	}
	return chain[0].VerifyHostname(host)
}

// matchesCommonName implements Java's rule that a certificate without DNS names is for the host in
// its common name; keytool makes such certificates by default. Name constraints do not cover the
// common name, so the rule does not apply under an authority that has them.
func matchesCommonName(chain []*x509.Certificate, host string) bool {
	leaf := chain[0]
	if _, err := netip.ParseAddr(host); err == nil || len(leaf.DNSNames) > 0 || strings.TrimSpace(leaf.Subject.CommonName) == "" {
		return false
	}
	for _, cert := range chain {
		if len(cert.PermittedDNSDomains)+len(cert.ExcludedDNSDomains) > 0 {
			return false
		}
	}
	named := x509.Certificate{DNSNames: []string{leaf.Subject.CommonName}}
	return named.VerifyHostname(host) == nil
}

// Handshake runs the client's side of TLS on a connection to address, which is HOST:PORT. It
// closes conn if it fails.
func (s *Source) Handshake(ctx context.Context, conn net.Conn, address string) (*tls.Conn, error) {
	host, _, err := net.SplitHostPort(address)
	if err == nil {
		secured := tls.Client(conn, s.Client(host))
		if err = secured.HandshakeContext(ctx); err == nil {
			return secured, nil
		}
	}
	conn.Close()
	return nil, fmt.Errorf("TLS handshake with %s: %w", address, err)
}
