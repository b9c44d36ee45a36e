package console

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"time"

	"github.com/moldau/moldau/internal/security/clientsec"
)

// A TLSFunc returns the configuration for a connection to host. As with package certs, its
// VerifyConnection does all the checking.
type TLSFunc = func(host string) *tls.Config

// dialTimeout includes the TLS handshake. It is short, so that a page can say what is down.
const dialTimeout = 3 * time.Second

func (c *Cluster) dialBroker(ctx context.Context, network, address string) (net.Conn, error) {
	if c.UseTLS {
		return c.dialTLS(ctx, network, address, c.TLS)
	}
	return c.dialPlain(ctx, network, address)
}

// httpsDialer trusts the cluster's authorities, the system's, and those of also, which may be nil.
func (c *Cluster) httpsDialer(also TLSFunc) clientsec.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		return c.dialTLS(ctx, network, address, func(host string) *tls.Config { return serviceTLS(host, []TLSFunc{c.TLS, also}) })
	}
}

func (c *Cluster) dialPlain(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return c.Dial(ctx, network, address)
}

func (c *Cluster) dialTLS(ctx context.Context, network, address string, configure TLSFunc) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	raw, err := c.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(address) // it was dialed
	conn := tls.Client(raw, configure(host))
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, fmt.Errorf("TLS handshake with %s: %w", address, err)
	}
	return conn, nil
}

// serviceTLS accepts a certificate for host that one of trusts accepts, or the system's authorities.
func serviceTLS(host string, trusts []TLSFunc) *tls.Config {
	return &tls.Config{
		ServerName:         host,
		InsecureSkipVerify: true, // VerifyConnection replaces the check
		VerifyConnection: func(state tls.ConnectionState) error {
			leaf := state.PeerCertificates[0]
			for _, trust := range trusts {
				if trust != nil && trust(host).VerifyConnection(state) == nil {
					return leaf.VerifyHostname(host) // even if that is skipped for brokers
				}
			}
			options := x509.VerifyOptions{DNSName: host, Intermediates: x509.NewCertPool()}
			for _, cert := range state.PeerCertificates[1:] {
				options.Intermediates.AddCert(cert)
			}
			_, err := leaf.Verify(options)
			return err
		},
	}
}
