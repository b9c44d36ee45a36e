package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/security/clientsec"
)

const (
	oidcLoginPath    = "/auth/oidc/login"
	oidcCallbackPath = settings.OIDCCallbackPath
	providerTimeout  = 10 * time.Second
	// nextBytesMax keeps the login's cookie below the 4 KiB that browsers store.
	nextBytesMax = 1024
)

// The values of login_error, with which a failed login returns to the page.
const (
	failedProvider = "provider_unavailable"
	failedState    = "expired"
	failedDenied   = "denied"
	failedToken    = "invalid_token"
	failedRejected = "rejected"
	failedBrokers  = "brokers_unavailable"
	failedLimit    = "too_many"
)

// oidcLogin is the client of an OpenID Connect provider, for the authorization code flow with PKCE.
// A login in progress is kept in the browser's cookie, so strangers cannot fill the console's memory.
type oidcLogin struct {
	cfg      settings.OIDC
	client   *http.Client
	provider atomic.Pointer[oidc.Provider] // nil until discovery has succeeded
}

func newOIDCLogin(cfg settings.OIDC, cluster *Cluster) *oidcLogin {
	return &oidcLogin{cfg: cfg, client: &http.Client{
		Timeout:   providerTimeout,
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, DialContext: cluster.dialPlain, DialTLSContext: cluster.httpsDialer(nil)},
		// The client's secret and the codes go only where the provider's document says.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

func (o *oidcLogin) discover(ctx context.Context) (*oidc.Provider, error) {
	if known := o.provider.Load(); known != nil {
		return known, nil
	}
	provider, err := oidc.NewProvider(oidc.ClientContext(ctx, o.client), o.cfg.IssuerURL)
	if err != nil {
		return nil, fmt.Errorf("cannot read the configuration of %s: %.300v", o.cfg.IssuerURL, err)
	}
	o.provider.Store(provider)
	return provider, nil
}

// oauthClient returns the client whose redirect leads back to where the browser of r found the console.
func (c *Console) oauthClient(r *http.Request, provider *oidc.Provider) *oauth2.Config {
	cfg, scheme := c.oidc.cfg, "http://"
	if c.usesHTTPS(r) {
		scheme = "https://"
	}
	client := &oauth2.Config{
		ClientID: cfg.ClientID, ClientSecret: cfg.ClientSecret, Endpoint: provider.Endpoint(), Scopes: cfg.Scopes,
		RedirectURL: cmp.Or(cfg.RedirectURL, scheme+r.Host+oidcCallbackPath),
	}
	if !slices.Contains(cfg.Scopes, oidc.ScopeOpenID) {
		client.Scopes = append([]string{oidc.ScopeOpenID}, cfg.Scopes...)
	}
	if cfg.ClientSecret == "" {
		client.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return client
}

func (c *Console) startOIDC(w http.ResponseWriter, r *http.Request) {
	provider, err := c.oidc.discover(r.Context())
	if err != nil {
		c.failOIDC(w, r, failedProvider, err)
		return
	}
	state, nonce, verifier := rand.Text(), rand.Text(), oauth2.GenerateVerifier()
	if c.cfg.Name != "" {
		state = c.cfg.Name + stateSeparator + state
	}
	flow := url.Values{"state": {state}, "nonce": {nonce}, "verifier": {verifier}, "next": {localPath(r.URL.Query().Get("next"))}}
	c.setCookie(w, r, oidcCookie, flow.Encode())
	parameters := []oauth2.AuthCodeOption{oidc.Nonce(nonce), oauth2.S256ChallengeOption(verifier)}
	if audience := c.oidc.cfg.Audience; audience != "" {
		parameters = append(parameters, oauth2.SetAuthURLParam("audience", audience))
	}
	redirect(w, c.oauthClient(r, provider).AuthCodeURL(state, parameters...))
}

func (c *Console) finishOIDC(w http.ResponseWriter, r *http.Request) {
	flow, _ := url.ParseQuery(c.cookie(r, oidcCookie)) // a damaged one has no state that matches
	query := r.URL.Query()
	if !sameSecret(flow.Get("state"), query.Get("state")) {
		redirect(w, "/?login_error="+failedState) // not logged, because anybody can cause it
		return
	}
	c.setCookie(w, r, oidcCookie, "")
	if refusal := query.Get("error"); refusal != "" {
		c.failOIDC(w, r, failedDenied, fmt.Errorf("the provider responded with %.100q", refusal))
		return
	}
	v, code, err := c.redeem(r, flow)
	if err == nil {
		code, err = failedLimit, c.startSession(w, r, v)
	}
	if err != nil {
		c.failOIDC(w, r, code, err)
		return
	}
	redirect(w, localPath(flow.Get("next")))
}

// redeem exchanges the callback's code for tokens, and has the brokers judge the access token. With
// an error it returns a value of login_error.
func (c *Console) redeem(r *http.Request, flow url.Values) (_ *visitor, failure string, _ error) {
	ctx := oidc.ClientContext(r.Context(), c.oidc.client)
	provider, err := c.oidc.discover(ctx)
	if err != nil {
		return nil, failedProvider, err
	}
	client := c.oauthClient(r, provider)
	token, err := client.Exchange(ctx, r.URL.Query().Get("code"), oauth2.VerifierOption(flow.Get("verifier")))
	if final, err := tokenError(err); final {
		return nil, failedDenied, err
	} else if err != nil {
		return nil, failedProvider, err
	}
	name, subject, err := c.oidc.userOf(ctx, provider, token, flow.Get("nonce"))
	if err != nil {
		return nil, failedToken, err
	}
	caller, err := c.auth.LogIn(r, "", token.AccessToken)
	switch {
	case errors.Is(err, httpserver.ErrRejected):
		return nil, failedRejected, errors.New("the brokers rejected the access token; check its issuer and audience against their sasl.oauthbearer settings, and whether the provider needs " + c.cfg.NameOf(settings.OIDCAudience))
	case errors.Is(err, httpserver.ErrBlocked):
		return nil, failedLimit, err
	case err != nil:
		return nil, failedBrokers, err
	}
	v := newVisitor(name, rand.Text(), nil)
	v.tokens = newTokenSource(oidc.ClientContext(c.ctx, c.oidc.client), client, token, v.end)
	v.login = new(clientsec.Security).AsBearerOf(v.tokens.access)
	if caller.Name != httpserver.OpaqueToken {
		subject = caller.Name // as when the same user sends the access token itself
	}
	v.principal = c.auth.Principal(subject, v.login)
	return v, "", nil
}

// userOf verifies the ID token, and returns the name that the page shows and the subject. A user may be
// able to choose the name. The brokers take the principal from the access token.
func (o *oidcLogin) userOf(ctx context.Context, provider *oidc.Provider, token *oauth2.Token, nonce string) (name, subject string, _ error) {
	raw, _ := token.Extra("id_token").(string)
	id, err := o.verifyIDToken(ctx, provider, raw)
	if err != nil {
		return "", "", fmt.Errorf("invalid ID token: %.1000v", err)
	}
	if !sameSecret(nonce, id.Nonce) {
		return "", "", errors.New("the ID token has the nonce of another login")
	}
	var claims struct {
		Username string `json:"preferred_username"`
		Email    string `json:"email"`
	}
	_ = id.Claims(&claims) // the subject will do
	return cmp.Or(claims.Username, claims.Email, id.Subject), id.Subject, nil
}

func (c *Console) failOIDC(w http.ResponseWriter, r *http.Request, code string, cause error) {
	c.cfg.Logger.Warn("OIDC login failed", "address", r.RemoteAddr, "err", cause)
	redirect(w, "/?login_error="+code)
}

// redirect differs from http.Redirect in leaving the path as it is.
func redirect(w http.ResponseWriter, to string) {
	w.Header().Set("Location", to)
	w.WriteHeader(http.StatusSeeOther)
}

func sameSecret(want, got string) bool {
	return want != "" && subtle.ConstantTimeCompare([]byte(want), []byte(got)) == 1
}

// localPath returns next if it is a link into the page, and else "/". Browsers read a backslash as a
// slash, and url.Parse rejects the control characters that they would drop.
func localPath(next string) string {
	u, err := url.Parse(next)
	if err != nil || len(next) > nextBytesMax || !strings.HasPrefix(next, "/") || strings.HasPrefix(next, "//") || strings.Contains(next, `\`) {
		return "/"
	}
	if slices.Contains(strings.Split(u.Path, "/"), "..") { // it would leave a cluster of a Fleet
		return "/"
	}
	if clean := path.Clean(u.Path); within(clean, "/api") || within(clean, "/auth") {
		return "/"
	}
	return next
}
