package confluent

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/connect/clients"
	"github.com/moldau/moldau/internal/security/clientsec"
	"github.com/moldau/moldau/serde"
)

const dialTimeout = 10 * time.Second

// OpenRegistry returns the registry that a converter with these settings would use, and a function
// that closes its connections.
func OpenRegistry(settings map[string]string) (_ *serde.Registry, closeIdle func(), _ error) {
	cfg, err := commonSettings.Parse(settings)
	if err != nil {
		return nil, nil, err
	}
	client, transport, err := newClient(cfg)
	if err != nil {
		return nil, nil, err
	}
	return serde.NewRegistry(client), transport.CloseIdleConnections, nil
}

// newClient returns the registry's client, and its transport for closing. It sends no request.
func newClient(cfg connect.Config) (*sr.Client, *http.Transport, error) {
	urls, inURL, err := parseURLs(cfg)
	if err != nil {
		return nil, nil, &connect.SettingError{Name: urlSetting, Err: err}
	}
	opts, loginErr := login(cfg, inURL)
	transport, err := newTransport(cfg)
	if err := errors.Join(loginErr, err); err != nil {
		return nil, nil, err
	}
	client, err := sr.NewClient(append(opts, sr.URLs(urls...), sr.UserAgent("moldau-connect"),
		sr.HTTPClient(&http.Client{Transport: transport, Timeout: cfg.Millis("http.read.timeout.ms")}))...)
	return client, transport, err
}

// parseURLs returns the URLs without logins, which errors would quote, and the first of those.
func parseURLs(cfg connect.Config) (urls []string, user *url.Userinfo, _ error) {
	for _, text := range cfg.List(urlSetting) {
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
			return nil, nil, errors.New("each entry must be a URL such as http://127.0.0.1:8081")
		}
		user, u.User = cmp.Or(user, u.User), nil
		urls = append(urls, strings.TrimSuffix(u.String(), "/"))
	}
	if urls == nil {
		return nil, nil, errors.New("it is required")
	}
	return urls, user, nil
}

func login(cfg connect.Config, inURL *url.Userinfo) (opts []sr.ClientOpt, _ error) {
	invalid := func(name, text string) error { return &connect.SettingError{Name: name, Err: errors.New(text)} }
	info := cmp.Or(cfg[userInfoSetting], cfg[ConnectionPrefix+userInfoSetting])
	switch source := cfg["basic.auth.credentials.source"]; {
	case source == "USER_INFO" || source == "" && info != "":
		user, password, ok := strings.Cut(info, ":")
		if !ok {
			return nil, invalid(userInfoSetting, "it must have the form user:password")
		}
		opts = append(opts, sr.BasicAuth(user, password))
	case inURL != nil:
		password, _ := inURL.Password()
		opts = append(opts, sr.BasicAuth(inURL.Username(), password))
	}
	switch token := cfg[tokenSetting]; {
	case token != "" && opts != nil:
		return nil, invalid(tokenSetting, "a user and password are set too; keep one of them")
	case token != "":
		opts = append(opts, sr.BearerToken(token))
	case cfg["bearer.auth.credentials.source"] != "" && opts == nil:
		return nil, invalid(tokenSetting, "it is required with bearer.auth.credentials.source")
	}
	return opts, nil
}

func newTransport(cfg connect.Config) (*http.Transport, error) {
	transport := &http.Transport{DialContext: sockets.DialWithin(dialTimeout), TLSHandshakeTimeout: dialTimeout, IdleConnTimeout: time.Minute}
	settings := clientsec.Select(cfg.Under(ConnectionPrefix))
	if !settings.Has(clientsec.IsTLS) {
		if _, set := settings["ssl.endpoint.identification.algorithm"]; !set { // which counts when empty
			return transport, nil
		}
	}
	settings[clientsec.Protocol] = "SSL"
	security, err := clients.Security(ConnectionPrefix, settings)
	transport.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		return security.DialTLS(nil, dialTimeout)(ctx, network, address)
	}
	return transport, err
}

// IsLogin reports whether a setting says who the converter is.
func IsLogin(name, value string) bool {
	tlsName, ok := strings.CutPrefix(name, ConnectionPrefix)
	return strings.Contains(name, "basic.auth.") || strings.HasPrefix(name, "bearer.auth.") ||
		name == urlSetting && strings.Contains(value, "@") ||
		ok && clientsec.IsTLS(tlsName) && clientsec.IsCredential(tlsName)
}

// classify marks the errors of a registry that say nothing about the record, so that no record is
// skipped for them: an outage, a rejected login, a wrong URL, or a read-only mode.
func classify(err error) error {
	const operationNotPermitted = 42205
	response, responded := errors.AsType[*sr.ResponseError](err)
	aboutSchema := errors.Is(err, serde.ErrNotFound) || responded && response.ErrorCode != operationNotPermitted &&
		(response.StatusCode == http.StatusConflict || response.StatusCode == http.StatusUnprocessableEntity)
	if responded && !aboutSchema || errors.Is(err, serde.ErrUnavailable) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return connect.Retriable(err)
	}
	return err
}
