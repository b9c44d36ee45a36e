package broker

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/security/auth/delegation"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// tokenCluster has a controller and a broker, so every change is forwarded.
type tokenCluster struct {
	harness
	broker *testNode
	admin  *kgo.Client
}

func startTokenCluster(t *testing.T) *tokenCluster {
	c := &tokenCluster{harness: newHarness(t, saslSettings(append(stores{t, t.TempDir()}.secret(),
		"delegation.token.secret.key", "key", "authorizer.class.name", config.StandardAuthorizer,
		"super.users", "User:admin", "allow.everyone.if.no.acl.found", "true")...)...)}
	c.AddNode(1, config.Roles{Controller: true})
	c.broker = c.AddNode(2, config.Roles{Broker: true})
	c.StartNodes(c.Nodes...)
	c.admin = c.clientAt(c.broker.Addr, kgo.SASL(scram512("admin", "first")))
	return c
}

func (c *tokenCluster) newUser(name string) *kgo.Client {
	c.setPassword(c.admin, name, kadm.ScramSha256, "secret")
	wait.Until(c.t, "the user to exist", func() bool { return c.logsIn(c.broker.Addr, scram256(name, "secret")) })
	return c.clientAt(c.broker.Addr, kgo.SASL(scram256(name, "secret")), kgo.ConnIdleTimeout(10*time.Minute))
}

func (c *tokenCluster) create(cl *kgo.Client) kadm.DelegationToken {
	c.t.Helper()
	token, err := kadm.NewClient(cl).CreateDelegationToken(c.t.Context(), kadm.CreateDelegationToken{})
	if err != nil {
		c.t.Fatal(err)
	}
	wait.Until(c.t, "the token to work", func() bool { return c.logsIn(c.broker.Addr, tokenAuth(token).AsSha512Mechanism()) })
	return token
}

func (c *tokenCluster) connections(user string) (n int) {
	b, _ := c.broker.Broker()
	for identity, count := range b.brokerRole.server.Load().Connections() {
		if identity.Principal.Name == user {
			n += count
		}
	}
	return n
}

func (c *tokenCluster) wantLoginError(token kadm.DelegationToken, text string) {
	c.t.Helper()
	err := c.clientAt(c.broker.Addr, kgo.SASL(tokenAuth(token).AsSha256Mechanism())).Ping(c.t.Context())
	if !errors.Is(err, kerr.SaslAuthenticationFailed) || !strings.Contains(err.Error(), text) {
		c.t.Fatalf("the login ends with %v, want %q", err, text)
	}
}

func tokenAuth(token kadm.DelegationToken) scram.Auth {
	return scram.Auth{User: token.TokenID, Pass: delegation.Password(token.HMAC), IsToken: true}
}

func wantKafkaError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

func TestTokenGrantsNoOtherTokens(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, ctx := startTokenCluster(t), t.Context()
		token := c.create(c.admin)
		job := kadm.NewClient(c.clientAt(c.broker.Addr, kgo.SASL(tokenAuth(token).AsSha256Mechanism())))
		_, err := job.CreateDelegationToken(ctx, kadm.CreateDelegationToken{})
		wantKafkaError(t, "a token creates one", err, kerr.DelegationTokenRequestNotAllowed)
		_, err = job.RenewDelegationToken(ctx, token.HMAC, time.Hour)
		wantKafkaError(t, "a token renews itself", err, kerr.DelegationTokenRequestNotAllowed)
		_, err = job.DescribeDelegationTokens(ctx)
		wantKafkaError(t, "a token reads others", err, kerr.DelegationTokenRequestNotAllowed)

		bob := kadm.NewClient(c.newUser("bob"))
		_, err = bob.CreateDelegationToken(ctx, kadm.CreateDelegationToken{Owner: &token.Owner})
		wantKafkaError(t, "a token for another user without a rule", err, kerr.DelegationTokenAuthorizationFailed)
		_, err = bob.ExpireDelegationToken(ctx, token.HMAC, -time.Second)
		wantKafkaError(t, "revoking another user's token", err, kerr.DelegationTokenOwnerMismatch)
		if seen, err := bob.DescribeDelegationTokens(ctx); err != nil || len(seen) > 0 {
			t.Fatalf("without a rule, bob sees %d tokens (%v)", len(seen), err)
		}
		if c.logsIn(c.broker.Addr, scram256(token.TokenID, tokenAuth(token).Pass)) {
			t.Fatal("a token has logged in without tokenauth")
		}
		token.HMAC[0]++
		c.wantLoginError(token, "invalid credentials")
	})
}

func TestTokenSessionEndsWithItsToken(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, ctx := startTokenCluster(t), t.Context()
		tokens := map[string]kadm.DelegationToken{}
		for _, user := range []string{"expired", "revoked", "deleted"} {
			owner := c.newUser(user)
			token := c.create(owner)
			job := c.clientAt(c.broker.Addr, kgo.SASL(tokenAuth(token).AsSha256Mechanism()), kgo.ConnIdleTimeout(10*time.Minute), kgo.DisableClientMetrics())
			if err := job.Ping(ctx); err != nil {
				t.Fatal(err)
			}
			var err error
			switch user {
			case "expired":
				_, err = kadm.NewClient(owner).ExpireDelegationToken(ctx, token.HMAC, time.Millisecond)
			case "revoked":
				_, err = kadm.NewClient(c.admin).ExpireDelegationToken(ctx, token.HMAC, -time.Second)
			case "deleted":
				c.setPassword(c.admin, user, kadm.ScramSha256, "")
			}
			if err != nil {
				t.Fatal(err)
			}
			owner.Close()
			tokens[user] = token
		}
		for user, cause := range map[string]string{"expired": "expired at", "revoked": "no delegation token", "deleted": "no delegation token"} {
			wait.Until(t, "the idle connection of "+user+" to be closed", func() bool { return c.connections(user) == 0 })
			c.wantLoginError(tokens[user], cause)
		}
	})
}

func TestDeletedUsersSessionGetsNoToken(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startTokenCluster(t)
		session := c.newUser("alice").SeedBrokers()[0]
		create := func() error {
			resp, err := kmsg.NewPtrCreateDelegationTokenRequest().RequestWith(t.Context(), session)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		}
		wantKafkaError(t, "before the deletion", create(), nil)
		c.setPassword(c.admin, "alice", kadm.ScramSha256, "")
		wait.Until(t, "the user to be gone", func() bool { return !c.logsIn(c.broker.Addr, scram256("alice", "secret")) })
		wantKafkaError(t, "after the deletion", create(), kerr.DelegationTokenRequestNotAllowed)
	})
}

func TestTokenKeysThatDifferAreReported(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startTokenCluster(t)
		token := c.create(c.admin)
		c.StopNodes(c.broker)
		c.broker.Settings = inproc.Settings("delegation.token.secret.key", "another")
		c.StartNodes(c.broker)
		c.wantLoginError(token, "another delegation.token.secret.key")
		admin := kadm.NewClient(c.clientAt(c.broker.Addr, kgo.SASL(scram512("admin", "first"))))
		_, err := admin.CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{})
		wantKafkaError(t, "a token that would not work on its broker", err, kerr.DelegationTokenAuthDisabled)
		wait.Until(t, "only the first token to be listed, without an HMAC", func() bool {
			seen, _ := admin.DescribeDelegationTokens(t.Context())
			return len(seen) == 1 && len(seen[0].HMAC) == 0
		})
	})
}
