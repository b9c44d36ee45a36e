package console

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"time"
)

// dialTimeout includes the TLS handshake. It is short, so that a page can say what is down.
const dialTimeout = 3 * time.Second

func (c *Cluster) dialBroker(ctx context.Context, network, address string) (net.Conn, error) {
	if c.UseTLS {
		return c.dialTLS(ctx, network, address, c.TLS)
	}
	return c.dialPlain(ctx, network, address)
}

func (c *Cluster) dialHTTPS(ctx context.Context, network, address string) (net.Conn, error) {
	return c.dialTLS(ctx, network, address, c.serviceTLS)
}

func (c *Cluster) dialPlain(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return c.Dial(ctx, network, address)
}

func (c *Cluster) dialTLS(ctx context.Context, network, address string, configure func(host string) *tls.Config) (net.Conn, error) {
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

// serviceTLS accepts a certificate for host from the cluster's authorities or from the system's.
func (c *Cluster) serviceTLS(host string) *tls.Config {
	if c.TLS == nil {
		return &tls.Config{ServerName: host}
	}
	return &tls.Config{
		ServerName:         host,
		InsecureSkipVerify: true, // VerifyConnection replaces the check
		VerifyConnection: func(state tls.ConnectionState) error {
			leaf := state.PeerCertificates[0]
			if own := c.TLS(host).VerifyConnection; own != nil && own(state) == nil {
				return leaf.VerifyHostname(host) // even if that is skipped for brokers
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
