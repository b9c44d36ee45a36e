package cli

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/moldau/moldau/internal/security/clientsec"
)

// resolve finds the server's URL and the settings for it, once. A context that no flag names gives its
// credentials only to its own server: the one that it names or, if its brokers are on this machine,
// one that is too.
func (f *restFlags) resolve() error {
	if f.server != nil {
		return nil
	}
	fromEnv, _ := f.p.getenv(brokersEnv)
	c, name, err := f.secFlags.base(f.context, fromEnv == "" && (f.brokers == nil || !f.brokers.flags.Changed("brokers")))
	if err != nil {
		return err
	}
	text, err := f.urlText(c)
	if err != nil {
		return err
	}
	server, err := f.service.parseURL(text)
	if err != nil {
		return err
	}
	own, _ := f.service.parseURL(f.service.ofContext(c))
	local := isLoopback(server.Hostname()) && !slices.ContainsFunc(c.Brokers, func(broker string) bool {
		host, _, _ := net.SplitHostPort(broker)
		return !isLoopback(host)
	})
	if name != "" && f.context == "" && !local && (own == nil || own.Host != server.Host) {
		c.Settings = nil
	}
	// Whether the credentials are encrypted is up to the URL, and checked when they are sent.
	if f.settings, err = f.secFlags.settings(c.Settings, "SSL"); err == nil {
		f.server = server
	}
	return err
}

func isLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && addr.IsLoopback()
}

// tlsConfig returns the config for an https URL, and nil for another.
func (f *restFlags) tlsConfig() (*tls.Config, error) {
	if f.server.Scheme != "https" {
		return nil, nil
	}
	security, err := clientsec.New(f.settings.Override(clientsec.Settings{clientsec.Protocol: "SSL"}))
	if err != nil {
		return nil, err
	}
	return security.TLSConfig(f.server.Hostname()), nil
}

// logIn prepares the credentials for a server that has asked for them. A server that does not ask
// never gets them.
func (f *restFlags) logIn(ctx context.Context) error {
	server := f.server
	switch {
	case !hasLogin(f.settings):
		return fmt.Errorf("%s needs a login; %s, or name a context with --context", server.Redacted(), loginAdvice)
	case server.Scheme != "https" && !isLoopback(server.Hostname()):
		return fmt.Errorf("%s needs a login, which would be sent unencrypted; use its https:// URL, or confirm by giving --%s as http://USER:PASSWORD@HOST:PORT", server.Redacted(), f.service.flag)
	}
	if b := f.brokers; b != nil && b.settings[clientsec.Password] != "" && b.settings[clientsec.Username] == f.settings[clientsec.Username] {
		f.settings[clientsec.Password] = b.settings[clientsec.Password] // it may have been asked for
	}
	security, err := f.secFlags.security(f.settings.Override(clientsec.Settings{clientsec.Protocol: "SASL_PLAINTEXT"}))
	if err == nil {
		f.authorization, err = security.Authorization(ctx)
	}
	return err
}
