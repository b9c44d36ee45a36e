package settings

import (
	"errors"
	"net/url"
)

// The names of the console's settings that validation errors and log messages refer to.
const (
	ConsoleAllowedHosts         = "console.allowed.hosts"
	ConsolePlaintextCredentials = "console.allow.plaintext.credentials"
	ConsoleConnectURL           = "console.connect.url"
	OIDCIssuer                  = "console.oidc.issuer.url"
	OIDCClientID                = "console.oidc.client.id"
	OIDCRedirect                = "console.oidc.redirect.url"
	OIDCAudience                = "console.oidc.audience"
)

// OIDCCallbackPath is the path to which an identity provider redirects the browser.
const OIDCCallbackPath = "/auth/oidc/callback"

// OIDCScopes is the default of console.oidc.scopes.
const OIDCScopes = "openid,profile,email"

// ConsoleOptions are the console.* settings of a broker that are also flags of moldau console.
type ConsoleOptions struct {
	ReadOnly             bool
	AllowedHosts         []string
	ConnectURL           string
	PlaintextCredentials bool
	OIDC                 OIDC
}

// OIDC configures a login by OpenID Connect. There is none if IssuerURL is "".
type OIDC struct {
	IssuerURL, ClientID, ClientSecret, RedirectURL string
	Audience                                       string
	Scopes                                         []string
}

// String keeps the secret out of logs.
func (o OIDC) String() string { return o.IssuerURL }

// Check validates the options. It calls problem to build the error for an invalid setting, because
// a broker and moldau console name the settings differently.
func (o *ConsoleOptions) Check(problem func(setting, format string, args ...any) error) error {
	for _, host := range o.AllowedHosts {
		if host == "" || CheckHost(host) != nil {
			return problem(ConsoleAllowedHosts, "%q is not a host name; write it without scheme, port or wildcard, for example console.example.com", host)
		}
	}
	for _, s := range [][2]string{{ConsoleConnectURL, o.ConnectURL}, {OIDCIssuer, o.OIDC.IssuerURL}, {OIDCRedirect, o.OIDC.RedirectURL}} {
		setting, text := s[0], s[1]
		switch u, err := ParseServiceURL(text); {
		case text == "":
		case err != nil:
			return problem(setting, "%v", err)
		case setting == OIDCIssuer && !IsConfidential(u):
			return problem(setting, "tokens would cross the network unencrypted; use an https URL")
		case setting == OIDCRedirect && u.Path != OIDCCallbackPath:
			return problem(setting, "its path must be %s", OIDCCallbackPath)
		}
	}
	switch oidc := o.OIDC; {
	case oidc.IssuerURL != "" && oidc.ClientID == "":
		return problem(OIDCClientID, "a login by OpenID Connect needs it; register the console with the provider, and give its client ID")
	case oidc.IssuerURL == "" && oidc.ClientID+oidc.ClientSecret+oidc.RedirectURL != "":
		return problem(OIDCIssuer, "a login by OpenID Connect needs it; give the provider's issuer, or remove the other OIDC settings")
	}
	return nil
}

// ParseServiceURL parses the URL of an HTTP service. Its errors do not quote the text, which may
// contain a password.
func ParseServiceURL(text string) (*url.URL, error) {
	switch u, err := url.Parse(text); {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.RawQuery != "" || u.Fragment != "":
		return nil, errors.New("write it as https://HOST:PORT or http://HOST:PORT, optionally with a path")
	case u.User != nil:
		return nil, errors.New("it must not contain credentials, because every visitor would act with them")
	default:
		return u, nil
	}
}

// IsConfidential reports whether requests to u are encrypted or stay on this machine.
func IsConfidential(u *url.URL) bool {
	return u.Scheme == "https" || IsLoopback(u.Hostname())
}
