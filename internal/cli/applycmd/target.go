package applycmd

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
)

// A target is the flags that name the servers and the scope.
type target struct {
	brokers  remote.Brokers
	services remote.ServiceFlags
	scopes   []string
}

func (t *target) add(env *command.Env, cmd *cobra.Command, scopeUsage string) {
	t.brokers.Env = env
	t.brokers.Add(cmd)
	t.services.Add(cmd)
	cmd.Flags().StringArrayVar(&t.scopes, "scope", nil, scopeUsage+": SECTION or SECTION:PATTERN, such as 'topics:shop.*'; may be repeated")
	command.CompleteChoices(cmd, "scope", apply.Names(sections)...)
}

func (t *target) scope() (apply.Scope, error) {
	scope, err := apply.ParseScope(sections, t.scopes)
	if err != nil {
		return nil, command.Advisedf("--scope: %v", err)
	}
	return scope, nil
}

// withCluster runs do with clients of all servers that are known.
func (t *target) withCluster(ctx context.Context, scope apply.Scope, do func(*apply.Cluster) error) error {
	client, err := t.brokers.Dial(ctx, kgo.RequestTimeoutOverhead(min(max(t.brokers.Timeout, time.Second), 15*time.Minute))) // franz-go's range
	if err != nil {
		return err
	}
	defer client.Close()
	c := &apply.Cluster{Client: client, Broker: retrying{client.SeedBrokers()[0]}, Timeout: t.brokers.Timeout, Secrets: new(apply.Secrets), Scope: scope}
	registry, err := t.services.Registry(ctx, &t.brokers)
	if err != nil {
		return err
	}
	if registry != nil {
		c.Registry = registry.CallRegistry
	}
	if worker := t.services.Worker(ctx, &t.brokers); worker != nil {
		c.Connect = worker.Call
	}
	if err := t.describeLogin(c); err != nil {
		return err
	}
	if err := do(c); err != nil {
		return errors.Join(err, t.brokers.DialErrors())
	}
	return nil
}

// retrying is a broker whose connection may have been closed while a question waited for its answer.
type retrying struct{ broker *kgo.Broker }

func (r retrying) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return r.broker.RetriableRequest(ctx, req)
}

func (t *target) describeLogin(c *apply.Cluster) error {
	_, security, err := t.brokers.Connection()
	switch {
	case err != nil:
		return err
	case !security.SASL() && !security.TLS():
		c.User = "ANONYMOUS"
	case !security.Delegated():
		c.User = security.User()
	}
	if !security.SASL() {
		return nil
	}
	seeds, _ := c.Client.OptValue(kgo.SeedBrokers).([]string) // the one that has responded
	c.LogIn = func(ctx context.Context, mechanism, user, password string) error {
		options := security.AsUser(mechanism, user, password).OptionsWith(t.brokers.Env.Dial, c.Timeout)
		client, err := kgo.NewClient(append(options, kgo.SeedBrokers(seeds...), kgo.ClientID("moldau-password-check"), kgo.DisableClientMetrics())...)
		if err != nil {
			return err
		}
		defer client.Close()
		return t.brokers.Ping(ctx, client)
	}
	return nil
}
