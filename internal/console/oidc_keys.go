package console

import (
	"context"
	"fmt"
	"net/http"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/moldau/moldau/internal/security/auth/jwks"
)

// verifyIDToken checks an ID token against the provider's current keys, which it reads as the brokers
// do. Logins are rare and need a code from the provider, so the keys are not cached.
func (o *oidcLogin) verifyIDToken(ctx context.Context, provider *oidc.Provider, raw string) (*oidc.IDToken, error) {
	var document struct {
		KeysURL    string   `json:"jwks_uri"`
		Algorithms []string `json:"id_token_signing_alg_values_supported"`
	}
	if err := provider.Claims(&document); err != nil {
		return nil, err
	}
	set, err := o.readKeys(ctx, document.KeysURL)
	if err != nil {
		return nil, fmt.Errorf("cannot read the provider's keys: %w", err)
	}
	var keys oidc.StaticKeySet // which takes no signature but those of public keys
	for _, key := range set.Keys {
		keys.PublicKeys = append(keys.PublicKeys, key.Key)
	}
	config := &oidc.Config{ClientID: o.cfg.ClientID, SupportedSigningAlgs: document.Algorithms}
	id, err := oidc.NewVerifier(o.cfg.IssuerURL, &keys, config).Verify(ctx, raw)
	if err != nil && len(set.Skipped) > 0 {
		return nil, fmt.Errorf("%w; of the provider's keys, %s", err, set.Skipped)
	}
	return id, err
}

func (o *oidcLogin) readKeys(ctx context.Context, url string) (jwks.Set, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return jwks.Set{}, err
	}
	resp, err := o.client.Do(req)
	if err != nil {
		return jwks.Set{}, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return jwks.Set{}, fmt.Errorf("status %d", resp.StatusCode)
	}
	return jwks.Read(resp.Body)
}
