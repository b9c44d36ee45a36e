package config

import (
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/security/auth"
	"github.com/moldau/moldau/internal/security/clientsec"
)

const (
	consoleEnable       = "console.enable"
	consoleListener     = "console.listener.name"
	consoleClientConfig = "console.client.config"
	consoleMaskingFile  = "console.masking.file"
)

var consoleSettings = []Setting{
	{Name: settings.ConsolePlaintextCredentials, Type: Boolean, Default: "false", Ours: true,
		Doc: "Whether the console sends a visitor's password or token to a schema registry or Connect on another machine over plain HTTP."},
	{Name: settings.ConsoleAllowedHosts, Type: List, Default: "", Ours: true,
		Doc: "The host names under which the console is served, besides IP addresses, localhost, and the hosts of advertised.listeners and http.listener."},
	{Name: consoleClientConfig, Type: String, NoValue: true, Ours: true,
		Doc: "A client properties file whose ssl.* settings the console connects with. Its SASL credentials are never used. By default the console trusts what the node trusts, and presents no certificate."},
	{Name: settings.ConsoleConnectURL, Type: String, NoValue: true, Ours: true,
		Doc: "The URL of the Connect worker whose connectors the console shows."},
	{Name: consoleEnable, Type: Boolean, Default: "false", Ours: true,
		Doc: "Whether a broker serves the web console at / of http.listener, and the HTTP API under /api/v1."},
	{Name: consoleListener, Type: String, NoValue: true, Ours: true,
		Doc: "The listener through which the console reaches the brokers. By default it is a SASL listener, with which visitors must log in, and else the inter-broker listener. Naming a listener without SASL gives every visitor its rights."},
	{Name: consoleMaskingFile, Type: String, NoValue: true, Ours: true,
		Doc: "A YAML file that says which fields of records the console and its API mask, and for whom. It is read at the start. Give every broker that serves the console the same."},
	{Name: settings.OIDCAudience, Type: String, NoValue: true, Ours: true,
		Doc: "The audience parameter of a login. Providers such as Auth0 need it to issue an access token that the brokers accept."},
	{Name: settings.OIDCClientID, Type: String, NoValue: true, Ours: true,
		Doc: "The console's client ID at the OpenID Connect provider."},
	{Name: "console.oidc.client.secret", Type: Password, NoValue: true, Ours: true,
		Doc: "The secret of console.oidc.client.id. A public client has none."},
	{Name: settings.OIDCIssuer, Type: String, NoValue: true, Ours: true,
		Doc: "The issuer of an OpenID Connect provider with which visitors can log in. The console's listener must accept its access tokens by OAUTHBEARER."},
	{Name: settings.OIDCRedirect, Type: String, NoValue: true, Ours: true,
		Doc: "The console's URL followed by " + settings.OIDCCallbackPath + ". By default it is derived from each request; set it behind a proxy that changes the Host header."},
	{Name: "console.oidc.scopes", Type: List, Default: settings.OIDCScopes, Ours: true,
		Doc: "The scopes that the console requests. Some providers issue a refresh token only with offline_access."},
	{Name: "console.read.only", Type: Boolean, Default: "false", Ours: true,
		Doc: "Whether the console and its API reject every change, whatever the visitor's rights."},
}

// Console configures the web console of a broker.
type Console struct {
	settings.ConsoleOptions
	// Listener is the name of the listener that the console connects to, or "" if there is no console.
	Listener string
	// Client has the TLS settings of console.client.config, and is nil without any.
	Client *clientsec.Security
	// MaskingFile has the masking rules, or is "".
	MaskingFile string
}

// ConsoleIsOpen reports whether there is a console that other machines can use without a login.
func (b *Broker) ConsoleIsOpen() bool {
	host, _, _ := net.SplitHostPort(b.HTTP.Address) // it has been checked
	return b.Console.Listener != "" && !settings.IsLoopback(host) && !b.Protocol(b.Console.Listener).SASL()
}

// resolveConsole needs the listeners, their security and HTTP to be resolved without errors.
func (b *Broker) resolveConsole() error {
	v := &b.values
	switch {
	case !v.flag(consoleEnable) || !b.Roles.Broker: // a file may be shared between roles
		return nil
	case b.HTTP.Address == "":
		b.Warnings = append(b.Warnings, b.problem(consoleEnable, "it has no effect without http.listener; set that to 127.0.0.1:8080, for example").Error())
		return nil
	}
	c := &b.Console
	c.MaskingFile = v.str(consoleMaskingFile)
	if _, set := v.get(consoleMaskingFile); set && c.MaskingFile == "" { // as from a template's unset variable
		return b.problem(consoleMaskingFile, "it is empty, so nothing would be masked; name a file, or remove the setting")
	}
	c.ConsoleOptions = settings.ConsoleOptions{
		ReadOnly: v.flag("console.read.only"), AllowedHosts: v.list(settings.ConsoleAllowedHosts),
		ConnectURL: v.str(settings.ConsoleConnectURL), PlaintextCredentials: v.flag(settings.ConsolePlaintextCredentials),
		OIDC: settings.OIDC{
			IssuerURL: v.str(settings.OIDCIssuer), ClientID: v.str(settings.OIDCClientID), ClientSecret: v.str("console.oidc.client.secret"),
			RedirectURL: v.str(settings.OIDCRedirect), Scopes: v.list("console.oidc.scopes"), Audience: v.str(settings.OIDCAudience),
		},
	}
	if err := errors.Join(c.Check(b.problem), b.resolveConsoleClient(), b.resolveConsoleListener()); err != nil {
		return err
	}
	switch {
	case b.clientAuthOf(c.Listener) == "required" && (c.Client == nil || len(c.Client.TLSConfig("").Certificates) == 0):
		return b.problem(consoleClientConfig, "the listener %s needs a client certificate, and the console never presents the node's; "+
			"name a client properties file with a certificate for the console", c.Listener)
	case c.OIDC.IssuerURL != "" && !slices.Contains(b.SASL[c.Listener].Mechanisms, auth.OAuthBearer):
		return b.problem(settings.OIDCIssuer, "the console's listener %s does not accept tokens; add OAUTHBEARER to its %s, or set %s", c.Listener, enabledMechanisms, consoleListener)
	}
	return nil
}

func (b *Broker) resolveConsoleClient() error {
	path := b.values.str(consoleClientConfig)
	if path == "" {
		return nil
	}
	all, err := settings.ReadClientProperties(path)
	if err != nil {
		return b.problem(consoleClientConfig, "%v", err)
	}
	tls := clientsec.Select(all).Without(func(name string) bool { return !clientsec.IsTLS(name) })
	if len(tls) == 0 {
		return nil
	}
	tls[clientsec.Protocol] = string(SSL)
	if b.Console.Client, err = clientsec.New(tls); err != nil {
		return b.problem(consoleClientConfig, "%s: %v", path, err)
	}
	return nil
}

// resolveConsoleListener never chooses a listener on which visitors would get around a check that
// Kafka clients must pass. The operator may.
func (b *Broker) resolveConsoleListener() error {
	var all, withLogin []string
	for _, l := range b.Advertised {
		if all = append(all, l.Name); b.Protocol(l.Name).SASL() {
			withLogin = append(withLogin, l.Name)
		}
	}
	if named := strings.ToUpper(b.values.str(consoleListener)); named != "" {
		if !slices.Contains(all, named) {
			return b.problem(consoleListener, "%s is not an advertised listener; choose one of %s", named, strings.Join(all, ", "))
		}
		b.Console.Listener = named
		return nil
	}
	name, checked := b.InterBrokerListener, all // without a login, any demand for certificates counts
	if len(withLogin) > 0 {
		// The inter-broker listener is the last choice, because it may admit only the nodes' own users.
		name = withLogin[max(0, slices.IndexFunc(withLogin, func(l string) bool { return l != b.InterBrokerListener }))]
		checked = []string{name}
	}
	const advice = "add a SASL listener, so that visitors log in, or accept this by naming a listener in " + consoleListener
	for _, l := range checked {
		if mode := b.clientAuthOf(l); mode == "required" || mode == "requested" && len(withLogin) == 0 {
			return b.problem(consoleEnable, "the listener %s asks clients for a certificate, which the console's visitors would not have to show; %s", l, advice)
		}
	}
	if len(withLogin) == 0 && b.Authorizer != nil && slices.Contains(b.Authorizer.SuperUsers, "User:ANONYMOUS") {
		return b.problem(consoleEnable, "every visitor would be User:ANONYMOUS, who is in %s; %s", superUsers, advice)
	}
	b.Console.Listener = name
	return nil
}

// clientAuthOf returns the effective ssl.client.auth of a listener.
func (b *Broker) clientAuthOf(listener string) string {
	if !b.Protocol(listener).TLS() {
		return "none"
	}
	mode, _ := b.clientAuth(listener)
	return mode
}
