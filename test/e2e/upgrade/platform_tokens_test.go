//go:build upgrade && linux

package upgrade

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// newTokens creates two delegation tokens, and revokes one. Those of all rounds must log in with
// their owner's rights, or stay revoked.
func newTokens() part {
	var valid, revoked []kadm.DelegationToken
	return func(r *round) {
		if r.number == 0 {
			r.createTopic("owned", 1)
			r.addUser("owner")
			r.mustRun(r.version.moldau, "acl", "grant", "owner", "--producer", "--topic", "owned")
		}
		valid = append(valid, r.createToken("owner"))
		revoked = append(revoked, r.createToken("owner"))
		r.revokeToken("owner", revoked[r.number])

		for _, token := range valid {
			r.await("a token has its owner's rights", func(ctx context.Context) error { return r.writeAs(ctx, tokenLogin(token), "owned") })
		}
		for _, token := range revoked {
			r.await("a revoked token cannot log in", func(ctx context.Context) error {
				client, _ := r.clientAs(tokenLogin(token))
				defer client.Close()
				if err := client.Ping(ctx); !errors.Is(err, kerr.SaslAuthenticationFailed) {
					return fmt.Errorf("its login: %v", err)
				}
				return nil
			})
		}
	}
}

func (c *cluster) createToken(owner string) (token kadm.DelegationToken) {
	c.t.Helper()
	client, admin := c.clientAs(passwordLogin(owner))
	defer client.Close()
	c.await("a token is created", func(ctx context.Context) (err error) {
		token, err = admin.CreateDelegationToken(ctx, kadm.CreateDelegationToken{})
		return err
	})
	return token
}

func (c *cluster) revokeToken(owner string, token kadm.DelegationToken) {
	c.t.Helper()
	client, admin := c.clientAs(passwordLogin(owner))
	defer client.Close()
	c.await("a token is revoked", func(ctx context.Context) error {
		_, err := admin.ExpireDelegationToken(ctx, token.HMAC, -time.Millisecond)
		return err
	})
}

func tokenLogin(token kadm.DelegationToken) scram.Auth {
	return scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}
}
