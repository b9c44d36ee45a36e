package clientsec

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/security/certs"
)

// defaultDialTimeout is franz-go's limit on opening a connection.
const defaultDialTimeout = 10 * time.Second

// Security is how a client protects its connections and who it is. It is safe for concurrent use,
// and the clients that share it share their tokens. The zero value is PLAINTEXT.
type Security struct {
	tls   *certs.Source // nil without TLS
	login *login        // nil without SASL
}

// New checks the settings and reads the files that they name.
func New(settings Settings) (*Security, error) {
	protocol, err := ParseProtocol(settings.get(Protocol))
	if err != nil {
		return nil, err
	}
	var s Security
	var tlsErr, saslErr error
	if strings.HasSuffix(protocol, "SSL") {
		s.tls, tlsErr = newTLS(settings)
	}
	if strings.HasPrefix(protocol, "SASL") {
		s.login, saslErr = newLogin(settings)
	}
	if err := errors.Join(tlsErr, saslErr); err != nil {
		return nil, err
	}
	return &s, nil
}

// ParseProtocol returns a value of security.protocol as Protocols spells it. The default is PLAINTEXT.
func ParseProtocol(value string) (string, error) {
	protocol := strings.ToUpper(cmp.Or(strings.TrimSpace(value), "PLAINTEXT"))
	if !slices.Contains(Protocols, protocol) {
		return "", settingError(Protocol, "%q is not one of %s", value, strings.Join(Protocols, ", "))
	}
	return protocol, nil
}

// ProtocolOf returns the value of security.protocol for a listener.
func ProtocolOf(useTLS, useSASL bool) string {
	switch {
	case useTLS && useSASL:
		return "SASL_SSL"
	case useTLS:
		return "SSL"
	case useSASL:
		return "SASL_PLAINTEXT"
	}
	return "PLAINTEXT"
}

// TLS reports whether connections are encrypted.
func (s *Security) TLS() bool { return s.tls != nil }

// Warnings returns a sentence for each cipher suite and trusted certificate that has no effect.
func (s *Security) Warnings() []string {
	if s.tls == nil {
		return nil
	}
	return s.tls.Warnings()
}

// SASL reports whether the client logs in.
func (s *Security) SASL() bool { return s.login != nil }

// Mechanisms returns the SASL mechanisms in order of preference. The client uses the first that the
// broker has enabled.
func (s *Security) Mechanisms() []string {
	if s.login == nil {
		return nil
	}
	return s.login.mechanisms
}

// User returns the name that the client logs in with, or "" if it has no password.
func (s *Security) User() string {
	if s.login == nil {
		return ""
	}
	return s.login.user
}

// TLSConfig returns the config for a connection to host, or nil without TLS.
func (s *Security) TLSConfig(host string) *tls.Config {
	if s.tls == nil {
		return nil
	}
	return s.tls.Client(host)
}

// A DialFunc opens a connection.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Options returns the options of a client that dials with package sockets.
func (s *Security) Options() []kgo.Opt { return s.OptionsWith(nil, defaultDialTimeout) }

// OptionsWith returns the options of a client that dials with dial, unless that is nil. With TLS,
// timeout bounds dialing and the handshake together, in place of kgo.DialTimeout.
func (s *Security) OptionsWith(dial DialFunc, timeout time.Duration) (opts []kgo.Opt) {
	if dial == nil && sockets.Simulated() != nil {
		dial = sockets.Dial // otherwise franz-go's own, which callers can still configure
	}
	if s.tls != nil {
		dial = s.DialTLS(dial, timeout)
	}
	if dial != nil {
		opts = append(opts, kgo.Dialer(dial))
	}
	if s.login != nil {
		opts = append(opts, kgo.SASL(s.login.franz()...))
	}
	return opts
}

// DialTLS returns dial, or sockets.Dial if that is nil, followed by a handshake. s must have TLS.
func (s *Security) DialTLS(dial DialFunc, timeout time.Duration) DialFunc {
	if dial == nil {
		dial = sockets.Dial
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		raw, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return s.tls.Handshake(ctx, raw, address)
	}
}

// WithoutLogin returns s without SASL.
func (s *Security) WithoutLogin() *Security { return &Security{tls: s.tls} }

// WithoutTLS returns s for a client whose dialer takes care of TLS.
func (s *Security) WithoutTLS() *Security { return &Security{login: s.login} }

// AsUser returns the security of a client that reaches the brokers as s does and logs in with a
// password. The broker names such a client by its login, whatever certificate it presents.
func (s *Security) AsUser(mechanism, user, password string) *Security {
	return &Security{s.tls, &login{mechanisms: []string{mechanism}, user: user, secret: fixed(password)}}
}

// AsBearer is AsUser for a token.
func (s *Security) AsBearer(token string) *Security { return s.AsBearerOf(fixed(token)) }

// AsBearerOf is AsBearer for a token that is renewed. Each login calls token.
func (s *Security) AsBearerOf(token func(context.Context) (string, error)) *Security {
	return &Security{s.tls, &login{mechanisms: []string{OAuthBearer}, secret: token}}
}
