package remote

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/moldau/moldau/internal/security/clientsec"
)

// resolve determines the server's URL and its settings, once. A context that is not named by a flag
// supplies credentials only to its own server: either the one that it names, or a local one if all
// of its brokers are local too.
func (f *REST) resolve() error {
	if f.server != nil {
		return nil
	}
	fromEnv, _ := f.Env.Getenv(BrokersEnv)
	c, name, err := f.secFlags.Base(f.context, fromEnv == "" && (f.brokers == nil || !f.brokers.Flags.Changed("brokers")))
	if err != nil {
		return err
	}
	text, err := f.urlText(c)
	if err != nil {
		return err
	}
	server, err := f.service.ParseURL(text)
	if err != nil {
		return err
	}
	own, _ := f.service.ParseURL(f.service.ofContext(c))
	local := isLoopback(server.Hostname()) && !slices.ContainsFunc(c.Brokers, func(broker string) bool {
		host, _, _ := net.SplitHostPort(broker)
		return !isLoopback(host)
	})
	if name != "" && f.context == "" && !local && (own == nil || own.Host != server.Host) {
		c.Settings = nil
	}
	// Whether the credentials are encrypted is up to the URL, and checked when they are sent.
	if f.settings, err = f.secFlags.Settings(c.Settings, "SSL"); err == nil {
		f.server = server
	}
	return err
}

func isLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && addr.IsLoopback()
}

// tlsConfig returns the config for an https URL, and nil for another.
func (f *REST) tlsConfig() (*tls.Config, error) {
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
func (f *REST) logIn(ctx context.Context) error {
	server := f.server
	switch {
	case !HasLogin(f.settings):
		return fmt.Errorf("%s needs a login; %s, or name a context with --context", server.Redacted(), loginAdvice)
	case server.Scheme != "https" && !isLoopback(server.Hostname()):
		return fmt.Errorf("%s needs a login, which would be sent unencrypted; use its https:// URL, or confirm by giving --%s as http://USER:PASSWORD@HOST:PORT", server.Redacted(), f.service.flag)
	}
	if b := f.brokers; b != nil && b.Settings[clientsec.Password] != "" && b.Settings[clientsec.Username] == f.settings[clientsec.Username] {
		f.settings[clientsec.Password] = b.Settings[clientsec.Password] // it may have been asked for
	}
	security, err := f.secFlags.Security(f.settings.Override(clientsec.Settings{clientsec.Protocol: "SASL_PLAINTEXT"}))
	if err == nil {
		f.authorization, err = security.Authorization(ctx)
	}
	return err
}
