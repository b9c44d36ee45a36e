package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/moldau/moldau/internal/security/auth/jwks"
)

const (
	skippedLoggedMax = 20
	jwksTimeout      = 5 * time.Second
)

var (
	errUnknownKey = errors.New("the token's key is not in the JWKS")
	errSignature  = errors.New("the token's signature is wrong")
)

// keySet caches the identity provider's public keys. They are loaded again when they are older
// than OAuthConfig.Refresh or do not verify a token, but only once in OAuthConfig.Backoff, because
// anybody can present such a token. If a load fails, the old keys stay.
type keySet struct {
	config *OAuthConfig
	logger *slog.Logger
	loaded atomic.Pointer[loadedKeys] // never nil

	loading chan struct{} // holds an element during a reload, and guards tried
	tried   time.Time     // the end of the last reload
}

type loadedKeys struct {
	jwks.Set
	at time.Time
}

func newKeySet(config *OAuthConfig, logger *slog.Logger) *keySet {
	s := &keySet{config: config, logger: logger, loading: make(chan struct{}, 1)}
	s.loaded.Store(new(loadedKeys))
	return s
}

// verify checks the signature of a token.
func (s *keySet) verify(ctx context.Context, token *jwt.JSONWebToken) error {
	had := s.loaded.Load()
	err := had.verify(token)
	switch {
	case err != nil:
		select {
		case s.loading <- struct{}{}:
			s.reload(ctx)
		case <-ctx.Done():
		}
	case time.Since(had.at) >= s.config.Refresh:
		select {
		case s.loading <- struct{}{}:
			s.reload(ctx)
		default: // only one login with a good token waits for the provider
		}
	}
	if now := s.loaded.Load(); now != had {
		return now.verify(token)
	}
	return err
}

// reload is called with the element of s.loading, and releases it.
func (s *keySet) reload(ctx context.Context) {
	defer func() { <-s.loading }()
	if time.Since(s.tried) < s.config.Backoff {
		return
	}
	if err := s.load(context.WithoutCancel(ctx)); err != nil { // others wait for the result too
		s.warn(err)
	}
	s.tried = time.Now()
}

func (s *keySet) warn(err error) {
	s.logger.Warn("cannot load the JWKS; only keys that were loaded before verify tokens", "err", err)
}

func (l *loadedKeys) verify(token *jwt.JSONWebToken) error {
	header, err := token.Headers[0], errUnknownKey
	for _, key := range l.Keys {
		if header.KeyID != "" && header.KeyID != key.KeyID || key.Algorithm != "" && key.Algorithm != header.Algorithm {
			continue
		}
		if token.Claims(key.Key) == nil {
			return nil
		}
		err = errSignature
	}
	for _, skipped := range l.Skipped {
		if err == errUnknownKey && skipped.KeyID == header.KeyID {
			return fmt.Errorf("the token's key is in the JWKS, but %s", skipped)
		}
	}
	return err
}

func (s *keySet) load(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, jwksTimeout)
	defer cancel()
	source, err := s.open(ctx)
	if err != nil {
		return err
	}
	defer source.Close()
	set, err := jwks.Read(source)
	if err != nil {
		return fmt.Errorf("%s: %w", s.config.JWKS.Redacted(), err)
	}
	before := s.loaded.Swap(&loadedKeys{Set: set, at: time.Now()})
	s.reportSkipped(before.Skipped, set.Skipped)
	return nil
}

func (s *keySet) open(ctx context.Context) (io.ReadCloser, error) {
	u := s.config.JWKS
	if u.Scheme == "file" {
		return os.Open(filepath.FromSlash(cmp.Or(u.Path, u.Opaque)))
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, err
	}
	req.Close = true
	// A redirect could lead from HTTPS to HTTP, or to a host that the operator has not named.
	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		resp.Body.Close()
		return nil, fmt.Errorf("%s responded with status %d", u.Redacted(), resp.StatusCode)
	}
	return resp.Body, nil
}

// reportSkipped logs the keys that are left out, unless the last load has done that.
func (s *keySet) reportSkipped(before, now []jwks.Skipped) {
	if fmt.Sprint(before) == fmt.Sprint(now) {
		return
	}
	for _, skipped := range now[:min(len(now), skippedLoggedMax)] {
		level := slog.LevelWarn
		if errors.Is(skipped.Cause, jwks.ErrNotForSigning) {
			level = slog.LevelInfo
		}
		s.logger.Log(context.Background(), level, "a key of the JWKS cannot verify tokens", "jwks", s.config.JWKS.Redacted(), "cause", skipped.String())
	}
}
