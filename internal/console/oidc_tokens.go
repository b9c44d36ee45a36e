package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/oauth2"

	"github.com/moldau/moldau/internal/base/chanlock"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// refreshPause is the time between attempts to refresh a token while the provider is down.
const refreshPause = 5 * time.Second

var errTokenExpired = errors.New("the access token has expired, and the identity provider has not renewed it")

// A tokenSource has the access token of a session. Unlike oauth2's, it refreshes a token well before
// it expires, because a broker then closes its connections, and it bridges an outage of the provider.
type tokenSource struct {
	// ctx is not that of a request: an interrupted refresh could lose a token that rotates.
	ctx    context.Context
	client *oauth2.Config
	end    func()                 // ends the session
	newest atomic.Pointer[string] // the access token

	mu        chanlock.Mutex // held during a refresh
	token     *oauth2.Token
	refreshAt time.Time
}

func newTokenSource(ctx context.Context, client *oauth2.Config, token *oauth2.Token, end func()) *tokenSource {
	s := &tokenSource{ctx: ctx, client: client, end: end}
	s.set(token)
	return s
}

func (s *tokenSource) set(token *oauth2.Token) {
	if token.Expiry.IsZero() {
		token.Expiry = clientsec.TokenExpiry(token.AccessToken)
	}
	s.token, s.refreshAt = token, time.Now().Add(time.Until(token.Expiry)/4*3)
	s.newest.Store(&token.AccessToken)
}

// latest returns the last access token, without waiting for a refresh.
func (s *tokenSource) latest() string { return *s.newest.Load() }

// access returns a token that has not expired.
func (s *tokenSource) access(context.Context) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.token.Expiry.IsZero() { // the brokers will tell when it has expired
		return s.token.AccessToken, nil
	}
	now := time.Now()
	if s.token.RefreshToken != "" && !now.Before(s.refreshAt) {
		fresh, err := s.client.TokenSource(s.ctx, &oauth2.Token{RefreshToken: s.token.RefreshToken}).Token()
		switch final, err := tokenError(err); {
		case final:
			s.end()
			return "", err
		case err != nil:
			now = time.Now()
			s.refreshAt = now.Add(refreshPause)
		default:
			s.set(fresh)
			return fresh.AccessToken, nil
		}
	}
	if now.Before(s.token.Expiry) {
		return s.token.AccessToken, nil
	}
	if s.token.RefreshToken == "" {
		s.end()
	}
	return "", errTokenExpired
}

// tokenError reports whether the provider has refused a token for good, and returns an error without
// the response's body, which may echo secrets.
func tokenError(err error) (final bool, _ error) {
	refusal, ok := errors.AsType[*oauth2.RetrieveError](err)
	if !ok {
		return false, err
	}
	status := refusal.Response.StatusCode
	return status < http.StatusInternalServerError && status != http.StatusTooManyRequests,
		fmt.Errorf("the provider's token endpoint responded with status %d and error %.100q", status, refusal.ErrorCode)
}
