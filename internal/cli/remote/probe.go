package remote

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
)

const (
	// probeAfter is how long an address may stay silent before it is probed. An HTTP server does not
	// respond to a Kafka request, because it waits for the end of the line.
	probeAfter   = 3 * time.Second
	probeTimeout = 5 * time.Second
)

// A wrongPortError reports that the server at a broker's address speaks another protocol.
type wrongPortError struct{ address, protocol string }

func (e *wrongPortError) Error() string {
	if e.protocol == "TLS" {
		return fmt.Sprintf("%s expects TLS, and this client connects without it; add --tls or --tls-ca, or name a PLAINTEXT Kafka listener with --brokers", e.address)
	}
	return fmt.Sprintf("%s speaks HTTP, not the Kafka protocol; name the Kafka port, usually %s, with --brokers", e.address, defaultPort)
}

// greet pings the bootstrap broker of a new client. If seed fails or stays silent, it checks
// whether that is an HTTP or TLS port. A broker that responds in time is never probed.
func (f *Brokers) greet(ctx context.Context, client *kgo.Client, seed string) error {
	if f.security.TLS() {
		err := f.Ping(ctx, client)
		if header, ok := errors.AsType[tls.RecordHeaderError](err); ok && string(header.RecordHeader[:]) == "HTTP/" {
			return &wrongPortError{seed, "HTTP"}
		}
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(probeAfter, func() {
		if wrong := probe(ctx, f.Env, seed); wrong != nil {
			cancel(wrong)
		}
	})
	defer silence.Stop()
	err := f.Ping(ctx, client)
	_, responded := errors.AsType[*kerr.Error](err)
	if err == nil || errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, context.DeadlineExceeded) || responded {
		return err
	}
	if wrong := probe(ctx, f.Env, seed); wrong != nil {
		cancel(wrong)
	}
	if wrong, ok := errors.AsType[*wrongPortError](context.Cause(ctx)); ok {
		return wrong
	}
	return err
}

// probe begins a TLS handshake, which distinguishes the two protocols: a TLS server takes part, and
// an HTTP server responds with "400 Bad Request". It returns nil for any other outcome.
func probe(ctx context.Context, env *command.Env, address string) *wrongPortError {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := env.DialTCP(ctx, address)
	if err != nil {
		return nil
	}
	defer conn.Close()
	host, _, _ := net.SplitHostPort(address)
	// No certificate is trusted, which spares loading the system's.
	err = tls.Client(conn, &tls.Config{ServerName: host, RootCAs: x509.NewCertPool()}).HandshakeContext(ctx)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	op, _ := errors.AsType[*net.OpError](err)
	if err == nil || untrusted || op != nil && op.Op == "remote error" { // the last is a TLS alert
		return &wrongPortError{address, "TLS"}
	}
	if header, ok := errors.AsType[tls.RecordHeaderError](err); ok && string(header.RecordHeader[:]) == "HTTP/" {
		return &wrongPortError{address, "HTTP"}
	}
	return nil
}
