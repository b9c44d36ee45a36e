package httpserver

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strings"
)

// OpaqueToken is the Caller.Name for a token that does not show its subject.
const OpaqueToken = "(token)"

// credentials are a user with a password, or a token without a user.
type credentials struct{ user, secret string }

// credentialsOf returns the zero value if a request has none.
func credentialsOf(r *http.Request) credentials {
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		return credentials{secret: strings.TrimSpace(token)}
	}
	if user, password, _ := r.BasicAuth(); user != "" {
		return credentials{user, password}
	}
	return credentials{}
}

// valid rejects the bytes that separate the fields of SASL messages.
func (c credentials) valid() bool {
	return c.secret != "" && !strings.ContainsAny(c.user+c.secret, "\x00\x01")
}

// name returns the user, or the subject that a token claims.
func (c credentials) name() string {
	if c.user != "" {
		return c.user
	}
	var claims struct {
		Subject string `json:"sub"`
	}
	if parts := strings.Split(c.secret, "."); len(parts) == 3 {
		payload, _ := base64.RawURLEncoding.DecodeString(parts[1])
		_ = json.Unmarshal(payload, &claims) // a token need not be a JWT
	}
	return cmp.Or(claims.Subject, OpaqueToken)
}
