// Package idp is an OpenID Connect provider for tests. It has the authorization code flow with PKCE,
// refresh tokens that rotate, and access tokens that a broker accepts with BrokerSettings.
//
// It has no passwords: its login page has a field labelled User and the buttons Sign in and Deny. A test
// without a browser adds user=NAME to the query of that page instead.
package idp

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"html/template"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/moldau/moldau/test/harness/virtual"
)

// The one client that a Provider knows, and the audience of its access tokens.
const (
	ClientID     = "console"
	ClientSecret = "console-secret"
	Audience     = "kafka"
)

// Behaviour is what a test can change while a Provider runs.
type Behaviour struct {
	Lifetime time.Duration // of tokens; 0 is an hour
	// DefaultAudience replaces Audience for a login without the audience parameter.
	DefaultAudience string
	// IDClaims and AccessClaims replace claims of those tokens.
	IDClaims, AccessClaims map[string]any
	// Revoked rejects refresh tokens, and Down fails every request with status 503.
	Revoked, Down bool
}

// A Provider serves on a port of loopback until its test ends.
type Provider struct {
	*httptest.Server // its URL is the issuer
	key              jose.JSONWebKey

	mu        sync.Mutex
	behaviour Behaviour
	grants    map[string]url.Values // the authorization request of each unused code and refresh token
	refreshes int
}

// Start starts a provider with a new key.
func Start(t testing.TB) *Provider {
	_, key, _ := ed25519.GenerateKey(nil) // the system's randomness does not fail
	p := &Provider{key: jose.JSONWebKey{KeyID: "k", Key: key}, grants: map[string]url.Values{}}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, http.StatusOK, map[string]any{
			"issuer": p.URL, "authorization_endpoint": p.URL + "/authorize", "token_endpoint": p.URL + "/token", "jwks_uri": p.URL + "/keys",
			"id_token_signing_alg_values_supported": []string{"EdDSA"},
		})
	})
	mux.HandleFunc("GET /keys", func(w http.ResponseWriter, _ *http.Request) {
		// Padding and a thumbprint in hex are against the standard, and common.
		x := base64.URLEncoding.EncodeToString(key.Public().(ed25519.PublicKey))
		respond(w, http.StatusOK, map[string]any{"keys": []any{map[string]string{"kty": "OKP", "crv": "Ed25519", "kid": "k", "x": x, "x5t": "0a0b"}}})
	})
	mux.HandleFunc("GET /authorize", p.authorize)
	mux.HandleFunc("POST /token", p.token)
	p.Server = virtual.UnstartedServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.mu.Lock() // handlers run one at a time
		defer p.mu.Unlock()
		if p.behaviour.Down {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		mux.ServeHTTP(w, r)
	}))
	p.Server.Start()
	return p
}

// BrokerSettings make a listener with OAUTHBEARER accept the provider's access tokens.
func (p *Provider) BrokerSettings() map[string]string {
	return map[string]string{
		"sasl.oauthbearer.jwks.endpoint.url": p.URL + "/keys",
		"sasl.oauthbearer.expected.issuer":   p.URL,
		"sasl.oauthbearer.expected.audience": Audience,
	}
}

// ConsoleSettings make a broker's console offer a login with the provider.
func (p *Provider) ConsoleSettings() map[string]string {
	return map[string]string{"console.oidc.issuer.url": p.URL, "console.oidc.client.id": ClientID, "console.oidc.client.secret": ClientSecret}
}

// Behave applies b to all later requests.
func (p *Provider) Behave(b Behaviour) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.behaviour = b
}

// Refreshes returns how many refresh tokens were redeemed.
func (p *Provider) Refreshes() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refreshes
}

const loginPage = `<!doctype html><html lang="en"><title>Test provider</title><form>
{{range $name, $values := .}}<input type="hidden" name="{{$name}}" value="{{index $values 0}}">{{end}}
<label>User <input name="user"></label> <button>Sign in</button> <button name="deny" value="true">Deny</button></form></html>`

func (p *Provider) authorize(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	back := url.Values{"state": {query.Get("state")}}
	switch {
	case query.Get("client_id") != ClientID || query.Get("response_type") != "code" || query.Get("code_challenge_method") != "S256":
		http.Error(w, "only the code flow with PKCE is supported, for the client "+ClientID, http.StatusBadRequest)
		return
	case query.Has("deny"):
		back.Set("error", "access_denied")
	case query.Get("user") == "":
		query.Del("user")
		_ = template.Must(template.New("").Parse(loginPage)).Execute(w, query) // fails only if the client has gone
		return
	default:
		back.Set("code", p.grant(query))
	}
	http.Redirect(w, r, query.Get("redirect_uri")+"?"+back.Encode(), http.StatusFound)
}

func (p *Provider) grant(request url.Values) string {
	secret := rand.Text()
	p.grants[secret] = request
	return secret
}

func (p *Provider) token(w http.ResponseWriter, r *http.Request) {
	if id, secret, _ := r.BasicAuth(); id != ClientID || secret != ClientSecret {
		respond(w, http.StatusUnauthorized, map[string]string{"error": "invalid_client"})
		return
	}
	secret := r.FormValue("code") + r.FormValue("refresh_token")
	request, valid := p.grants[secret]
	delete(p.grants, secret)
	if r.FormValue("grant_type") != "refresh_token" {
		challenge := sha256.Sum256([]byte(r.FormValue("code_verifier")))
		valid = valid && request.Get("code_challenge") == base64.RawURLEncoding.EncodeToString(challenge[:]) &&
			request.Get("redirect_uri") == r.FormValue("redirect_uri")
	} else if valid = valid && !p.behaviour.Revoked; valid {
		p.refreshes++
	}
	if !valid {
		respond(w, http.StatusBadRequest, map[string]string{"error": "invalid_grant"})
		return
	}
	user, lifetime := request.Get("user"), p.behaviour.Lifetime
	if lifetime == 0 {
		lifetime = time.Hour
	}
	respond(w, http.StatusOK, map[string]any{
		"token_type": "Bearer", "expires_in": int(lifetime.Seconds()), "refresh_token": p.grant(request),
		"access_token": p.sign(user, lifetime, map[string]any{"aud": cmp.Or(request.Get("audience"), p.behaviour.DefaultAudience, Audience)}, p.behaviour.AccessClaims),
		"id_token":     p.sign(user, lifetime, map[string]any{"aud": ClientID, "nonce": request.Get("nonce")}, p.behaviour.IDClaims),
	})
}

func (p *Provider) sign(user string, lifetime time.Duration, own, changes map[string]any) string {
	claims := map[string]any{"iss": p.URL, "sub": user, "jti": rand.Text(), "iat": time.Now().Unix(), "exp": time.Now().Add(lifetime).Unix()}
	maps.Copy(claims, own)
	maps.Copy(claims, changes)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: p.key}, nil)
	if err != nil {
		panic(err)
	}
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	if err != nil {
		panic(err)
	}
	return token
}

func respond(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has gone
}
