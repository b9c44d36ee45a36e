package clientsec

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/security/certs"
)

const (
	tokenTimeout = 20 * time.Second
	// tokenLifetimeDefault applies if neither an endpoint nor its token says when that expires.
	tokenLifetimeDefault = 30 * time.Second
)

func (l *login) setToken(s Settings, options map[string]string) error {
	l.extensions = extensions(s, options)
	for _, name := range s.names() {
		if strings.HasPrefix(name, "sasl.oauthbearer.assertion.") && s.get(name) != "" {
			return settingError(name, "assertions are not supported; use a client secret, or a token in a file")
		}
	}
	switch token, endpoint := s.get(Token), s.get(TokenURL); {
	case token != "" && endpoint != "":
		return settingError(Token, "%s is set too; keep one of them", TokenURL)
	case token != "":
		l.secret = fixed(token)
		return nil
	case endpoint == "":
		return settingError(TokenURL, "OAUTHBEARER needs a token; set this to a token endpoint or to file:PATH, or set %s (unsecured tokens are not supported)", Token)
	case s.File(TokenURL) != "":
		return l.setFile(TokenURL, s.File(TokenURL))
	}
	endpoint, err := newTokenEndpoint(s, options)
	if err == nil {
		l.secret = endpoint.token
	}
	return err
}

// extensions returns the SASL extensions (KIP-342) in the Java client's form and in librdkafka's.
func extensions(s Settings, options map[string]string) map[string]string {
	found := map[string]string{}
	for option, value := range options {
		if name, ok := strings.CutPrefix(option, "extension_"); ok {
			found[name] = value
		}
	}
	for pair := range strings.SplitSeq(s.get("sasl.oauthbearer.extensions"), ",") {
		if name, value, ok := strings.Cut(strings.TrimSpace(pair), "="); ok {
			found[name] = value
		}
	}
	return found
}

// fileOfURL returns the path in a file: URL, or "" for any other text.
func fileOfURL(text string) string {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "file" {
		return ""
	}
	path := u.Path
	if runtime.GOOS == "windows" && filepath.VolumeName(strings.TrimPrefix(path, "/")) != "" {
		path = strings.TrimPrefix(path, "/")
	}
	if u.Opaque != "" { // a relative path
		path, _ = url.PathUnescape(u.Opaque)
	}
	return filepath.FromSlash(path)
}

func urlOfFile(path string) string {
	return "file:" + (&url.URL{Path: filepath.ToSlash(path)}).EscapedPath()
}

// A tokenEndpoint gets tokens by OAuth's client credentials grant. Like Kafka's client, and unlike
// golang.org/x/oauth2, it URL-encodes the credentials only on request, and renews a token well
// before it expires: a broker ends the session when the token does.
type tokenEndpoint struct {
	url               *url.URL
	id, secret, scope string
	audience          string        // which some providers need in order to issue a JWT
	tls               *certs.Source // nil for the system's CAs

	turn            chan struct{} // a lock on what follows, which a context can give up on
	current         string
	renewAt, expiry time.Time
}

func newTokenEndpoint(s Settings, options map[string]string) (*tokenEndpoint, error) {
	const prefix = "sasl.oauthbearer."
	u, err := url.Parse(s.get(TokenURL))
	if err != nil || u.Host == "" || u.User != nil || u.Scheme != "https" && u.Scheme != "http" {
		return nil, settingError(TokenURL, "write it as https://HOST/PATH or file:PATH")
	}
	e := &tokenEndpoint{
		url: u, turn: make(chan struct{}, 1),
		id:       cmp.Or(s.get(prefix+"client.credentials.client.id", prefix+"client.id"), options["clientId"]),
		secret:   cmp.Or(s.get(prefix+"client.credentials.client.secret", prefix+"client.secret"), options["clientSecret"]),
		scope:    cmp.Or(s.get(prefix+"scope"), options["scope"]),
		audience: cmp.Or(s.get(prefix+"audience"), options["audience"]),
	}
	if e.id == "" || e.secret == "" {
		return nil, settingError(TokenURL, "a token endpoint needs %[1]sclient.credentials.client.id and %[1]sclient.credentials.client.secret", prefix)
	}
	if strings.EqualFold(s.get(prefix+"header.urlencode"), "true") {
		e.id, e.secret = url.QueryEscape(e.id), url.QueryEscape(e.secret)
	}
	// As in Kafka, the endpoint's TLS settings are options of the login module.
	if own := Select(options); own.Has(IsTLS) {
		if e.tls, err = newTLS(own); err != nil {
			return nil, settingError(JAASConfig, "%v", err)
		}
	}
	return e, nil
}

// token returns a token that is valid. If it cannot be renewed, the old one serves until it expires.
func (e *tokenEndpoint) token(ctx context.Context) (string, error) {
	select {
	case e.turn <- struct{}{}:
		defer func() { <-e.turn }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	now := time.Now()
	if now.Before(e.renewAt) {
		return e.current, nil
	}
	token, lifetime, err := e.request(ctx)
	switch {
	case err == nil:
		e.current, e.renewAt, e.expiry = token, now.Add(lifetime/5*4), now.Add(lifetime)
	case !time.Now().Before(e.expiry):
		return "", fmt.Errorf("cannot get a token from %s://%s%s: %w", e.url.Scheme, e.url.Host, e.url.Path, err)
	}
	return e.current, nil
}

func (e *tokenEndpoint) request(ctx context.Context) (token string, lifetime time.Duration, err error) {
	form := url.Values{"grant_type": {"client_credentials"}}
	if e.scope != "" {
		form.Set("scope", e.scope)
	}
	if e.audience != "" {
		form.Set("audience", e.audience)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url.String(), strings.NewReader(form.Encode()))
	if err != nil {
		return "", 0, err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Accept", "application/json")
	req.SetBasicAuth(e.id, e.secret)
	client := http.Client{
		Timeout:   tokenTimeout,
		Transport: sockets.ForHTTP(&http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, TLSClientConfig: (&Security{tls: e.tls}).TLSConfig(e.url.Hostname())}),
		// The secret goes only to the URL that the settings name.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Do(req)
	if err != nil {
		return "", 0, cmp.Or(errors.Unwrap(err), err) // without the URL's query
	}
	defer resp.Body.Close()
	return parseTokenResponse(resp)
}

// parseTokenResponse quotes nothing of the body, which may echo the secret.
func parseTokenResponse(resp *http.Response) (token string, lifetime time.Duration, err error) {
	var body struct {
		Token   string      `json:"access_token"`
		IDToken string      `json:"id_token"`   // Kafka's client takes it if there is no other
		Seconds json.Number `json:"expires_in"` // some servers send a string
	}
	switch status := resp.StatusCode; {
	case status >= http.StatusInternalServerError || status == http.StatusTooManyRequests:
		return "", 0, fmt.Errorf("status %d: %w", status, errUnavailable{})
	case status != http.StatusOK:
		return "", 0, fmt.Errorf("status %d; check the URL, the client's ID and secret, the scope and the audience", status)
	case json.NewDecoder(io.LimitReader(resp.Body, secretBytesMax)).Decode(&body) != nil || body.Token+body.IDToken == "":
		return "", 0, errors.New("the response has no access_token; check the URL")
	}
	token = cmp.Or(body.Token, body.IDToken)
	seconds, _ := body.Seconds.Float64()
	if seconds <= 0 {
		seconds = time.Until(TokenExpiry(token)).Seconds()
	}
	if seconds <= 0 {
		return token, tokenLifetimeDefault, nil
	}
	return token, time.Duration(min(seconds, 24*60*60) * float64(time.Second)), nil
}

// errUnavailable is a net.Error, so that callers retry it as they do a refused connection.
type errUnavailable struct{}

func (errUnavailable) Error() string   { return "the endpoint is unavailable" }
func (errUnavailable) Timeout() bool   { return false }
func (errUnavailable) Temporary() bool { return true }

// bearer is OAUTHBEARER with Kafka's error for a rejected token. The broker rejects one with a
// challenge (RFC 7628, section 3.2.2), which franz-go reports as unexpected data.
type bearer struct{ sasl.Mechanism }

func (b bearer) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	_, first, err := b.Mechanism.Authenticate(ctx, host)
	return b, first, err
}

func (bearer) Challenge(challenge []byte) (done bool, response []byte, err error) {
	if len(challenge) > 0 {
		return false, nil, fmt.Errorf("%w (the token was rejected: %.200s)", kerr.SaslAuthenticationFailed, challenge)
	}
	return true, nil, nil
}
