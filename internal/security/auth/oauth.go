package auth

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/moldau/moldau/internal/security/auth/scram"
)

// OAuthConfig says which tokens OAUTHBEARER (RFC 7628) accepts.
type OAuthConfig struct {
	JWKS         *url.URL // http, https or file; nil without OAUTHBEARER
	Issuer       string
	Audiences    []string // a token must name one of them
	SubjectClaim string
	ClockSkew    time.Duration

	Refresh time.Duration // keys of this age are loaded again
	Backoff time.Duration // the least time between two loads
}

// algorithms has no "none", and no HMAC, for which a public key would pass as the secret.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

type oauthLogin struct{ *Listener }

func (o oauthLogin) Step(ctx context.Context, message []byte) (Result, *Failure) {
	id, token, ok := parseBearer(string(message))
	if !ok {
		return Result{}, &Failure{Cause: "malformed OAUTHBEARER message"}
	}
	user, expires, err := o.validate(ctx, token)
	if err != nil {
		return Result{}, &Failure{User: user, Cause: err.Error(), Message: `{"status":"invalid_token"}`, Challenge: true}
	}
	if f := checkAuthorizationID(user, id); f != nil {
		return Result{}, f
	}
	return Result{User: user, Expires: expires}, nil
}

// parseBearer parses "n,[a=ID],^Aauth=Bearer TOKEN^A[KEY=VALUE^A...]^A". Extensions are ignored.
func parseBearer(message string) (authorizationID, token string, ok bool) {
	rest, begins := strings.CutPrefix(message, "n,")
	rest, ends := strings.CutSuffix(rest, "\x01\x01")
	field, pairs, found := strings.Cut(rest, ",\x01")
	authorizationID, named := scram.Name(field, "a=")
	if !begins || !ends || !found || !named && field != "" {
		return "", "", false
	}
	for pair := range strings.SplitSeq(pairs, "\x01") {
		if value, ok := strings.CutPrefix(pair, "auth="); ok {
			scheme, token, _ := strings.Cut(value, " ")
			return authorizationID, strings.TrimSpace(token), strings.EqualFold(scheme, "bearer")
		}
	}
	return "", "", false
}

// validate returns a token's user and the end of its session. With an error, user is set only if
// the signature is good. Errors of go-jose are not passed on, because they may quote the token.
func (o oauthLogin) validate(ctx context.Context, token string) (user string, expires time.Time, err error) {
	parsed, err := jwt.ParseSigned(token, algorithms)
	if _, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok {
		return "", expires, errors.New("the token is not signed with RSA, ECDSA or EdDSA")
	} else if err != nil {
		return "", expires, errors.New("the token is not a signed JWT")
	}
	if err := o.keys.verify(ctx, parsed); err != nil {
		return "", expires, err
	}
	var claims jwt.Claims
	var all map[string]any
	if parsed.UnsafeClaimsWithoutVerification(&claims, &all) != nil { // verified above
		return "", expires, errors.New("the token's claims are malformed")
	}
	user, _ = all[o.OAuth.SubjectClaim].(string)
	if user = strings.TrimSpace(user); user == "" {
		return "", expires, fmt.Errorf("the token has no %s claim", o.OAuth.SubjectClaim)
	}
	expires, err = o.OAuth.checkClaims(&claims, time.Now())
	return user, expires, err
}

// checkClaims returns when the session ends: with the token, or, if that is accepted only thanks to
// the clock skew, with the skew.
func (c *OAuthConfig) checkClaims(claims *jwt.Claims, now time.Time) (time.Time, error) {
	expires := claims.Expiry.Time()
	switch {
	case claims.Issuer != c.Issuer:
		return expires, fmt.Errorf("the token's issuer is %.200q, not %q", claims.Issuer, c.Issuer)
	case !slices.ContainsFunc(c.Audiences, claims.Audience.Contains):
		return expires, fmt.Errorf("the token's audience is %.200q, not one of %q", strings.Join(claims.Audience, ","), c.Audiences)
	case claims.Expiry == nil:
		return expires, errors.New("the token has no exp claim")
	case !now.Before(expires.Add(c.ClockSkew)):
		return expires, fmt.Errorf("the token expired at %s", expires.UTC().Format(time.RFC3339))
	case now.Add(c.ClockSkew).Before(claims.NotBefore.Time()):
		return expires, fmt.Errorf("the token is not valid before %s", claims.NotBefore.Time().UTC().Format(time.RFC3339))
	case !now.Before(expires):
		return expires.Add(c.ClockSkew), nil
	}
	return expires, nil
}
