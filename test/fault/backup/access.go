//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// bankQuota is in bytes per second, and too high to throttle the load.
const bankQuota = 50_000_000

// auditor names the user who is added before a round's mark, and may only read legsTopic.
func auditor(round int) string { return fmt.Sprint("auditor-", round) }

// addUser adds a user, and runs moldau acl grant with each of grants.
func (t *site) addUser(ctx context.Context, user string, grants ...string) error {
	upsert := kadm.UpsertSCRAM{User: user, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password(user)}
	err := await(ctx, user+" is added", func(ctx context.Context) error {
		altered, err := t.admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{upsert})
		return errors.Join(err, altered.Error())
	})
	for _, grant := range grants {
		err = errors.Join(err, await(ctx, user+" has rights", func(ctx context.Context) error {
			return t.ask(ctx, nil, strings.Fields("acl grant "+user+" "+grant)...)
		}))
	}
	return err
}

// addLoadUsers gives each part of the load no more rights than it needs.
func (t *site) addLoadUsers(ctx context.Context) error {
	return errors.Join(
		t.addUser(ctx, bankUser, "--producer --topic legs --topic history --topic jobs --topic events --transactional-id teller-*"),
		t.addUser(ctx, application, "--streams books --source-topic legs --sink-topic balances"),
		t.addUser(ctx, queue, "--consumer --topic jobs --group workers", "--producer --topic receipts"),
		t.ask(ctx, nil, "quota", "set", "--user", bankUser, fmt.Sprint("produce=", bankQuota)),
	)
}

// checkAccess checks what must be refused, and the auditors. The other checks use the rights of the load's users.
func (d *drill) checkAccess(ctx context.Context) error {
	describe := func(cl *kgo.Client) error {
		listed, err := kadm.NewClient(cl).ListTopics(ctx, legsTopic)
		return errors.Join(err, listed.Error())
	}
	write := func(cl *kgo.Client) error { return cl.ProduceSync(ctx, &kgo.Record{Topic: legsTopic}).FirstErr() }
	// The cases that ping do so because it is not retried.
	ping := func(cl *kgo.Client) error { return cl.Ping(ctx) }
	present := auditor(d.mark.round)
	future := auditor(d.mark.round + 2) // was added after the next mark's point
	for _, c := range []struct {
		what, user, password string
		do                   func(*kgo.Client) error
		want                 error
	}{
		{what: "an allowed request", user: present, password: password(present), do: describe},
		{what: "a write without the right", user: present, password: password(present), do: write, want: kerr.TopicAuthorizationFailed},
		{what: "a wrong password", user: present, password: "wrong", do: ping, want: kerr.SaslAuthenticationFailed},
		{what: "a login from after the point", user: future, password: password(future), do: ping, want: kerr.SaslAuthenticationFailed},
	} {
		login := kgo.SASL(scram.Auth{User: c.user, Pass: c.password}.AsSha512Mechanism())
		cl, err := kgo.NewClient(kgo.SeedBrokers(d.Address(1)), kgo.DisableClientMetrics(), kgo.DisableIdempotentWrite(), login)
		if err != nil {
			return err
		}
		err = c.do(cl)
		cl.Close()
		if !errors.Is(err, c.want) {
			return fmt.Errorf("%s by %s: got %v, want %v", c.what, c.user, err, c.want)
		}
	}
	return nil
}

func (d *drill) checkQuota(ctx context.Context) error {
	quotas, err := d.admin.DescribeClientQuotas(ctx, true, []kadm.DescribeClientQuotaComponent{{Type: "user", MatchName: new(bankUser)}})
	if err != nil {
		return err
	}
	want := kadm.ClientQuotaValue{Key: "producer_byte_rate", Value: bankQuota}
	if len(quotas) != 1 || len(quotas[0].Values) != 1 || quotas[0].Values[0] != want {
		return fmt.Errorf("%s has the quotas %v, want %v", bankUser, quotas, want)
	}
	return nil
}
