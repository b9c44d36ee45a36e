package clientscmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/clientapi"
)

// subscription is the output of the commands.
type subscription struct {
	Name       string   `json:"name"`
	Metrics    []string `json:"metrics"`
	IntervalMs int      `json:"interval_ms"`
	Match      []string `json:"match"`
}

// newSubscription does not validate: Apache Kafka may have patterns that only Java reads.
func newSubscription(name string, configs map[string]string) subscription {
	interval, _ := strconv.Atoi(configs[clientapi.IntervalConfig]) // brokers always describe a number
	return subscription{
		Name:       name,
		Metrics:    append([]string{}, settings.SplitList(configs[clientapi.MetricsConfig])...),
		IntervalMs: interval,
		Match:      append([]string{}, settings.SplitList(configs[clientapi.MatchConfig])...),
	}
}

// setSubscription replaces all configs of a subscription. One without configs does not exist.
func setSubscription(ctx context.Context, client *kgo.Client, name string, configs map[string]string) error {
	values := map[string]*string{clientapi.MetricsConfig: nil, clientapi.IntervalConfig: nil, clientapi.MatchConfig: nil}
	for config, value := range configs {
		if value != "" {
			values[config] = &value
		}
	}
	return admin.AlterConfigs(ctx, client, admin.Resource{Kind: admin.SubscriptionResource, Name: name}, values, false)
}

func subscriptionNames(ctx context.Context, client *kgo.Client) ([]string, error) {
	return admin.ListConfigResources(ctx, client, admin.SubscriptionResource)
}

func readSubscriptions(ctx context.Context, client *kgo.Client) ([]subscription, error) {
	names, err := subscriptionNames(ctx, client)
	if err != nil {
		return nil, err
	}
	list := []subscription{}
	for _, name := range names {
		described, err := admin.DescribeConfigs(ctx, client, admin.Resource{Kind: admin.SubscriptionResource, Name: name})
		if err != nil {
			return nil, err
		}
		configs := make(map[string]string)
		for _, c := range described {
			if c.Value != nil {
				configs[c.Name] = *c.Value
			}
		}
		list = append(list, newSubscription(name, configs))
	}
	return list, nil
}

func newSubscriptions(env *command.Env) *cobra.Command {
	brokers, output := remote.Brokers{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:   "subscriptions",
		Short: "List the subscriptions to client metrics",
		Args:  command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			return brokers.WithClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				list, err := readSubscriptions(ctx, client)
				if err != nil {
					return err
				}
				return printSubscriptions(env, list, &output)
			})
		}),
	}
	brokers.Add(cmd)
	output.Add(cmd, "table", "json")
	return cmd
}

func printSubscriptions(env *command.Env, list []subscription, output *command.OutputFlag) error {
	if output.JSON() {
		return display.PrintJSON(env.Stdout, list)
	}
	tab := display.NewTable(env.Stdout, "NAME", "INTERVAL", "CLIENTS", "METRICS")
	for _, s := range list {
		metrics := cmp.Or(strings.Join(s.Metrics, ", "), "none")
		if slices.Equal(s.Metrics, clientapi.ViewSources()) {
			metrics = "those that moldau clients shows"
		}
		tab.Row(s.Name, time.Duration(s.IntervalMs)*time.Millisecond, cmp.Or(strings.Join(s.Match, ", "), "all"), metrics)
	}
	return tab.Flush()
}

func newUnsubscribe(env *command.Env) *cobra.Command {
	brokers, output := remote.Brokers{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:   "unsubscribe NAME",
		Short: "Remove a subscription to client metrics",
		Args:  command.Args(1, 1, "the name of a subscription"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			name := args[0]
			err := brokers.WithClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error { return unsubscribe(ctx, client, name) })
			if err != nil {
				return err
			}
			if output.JSON() {
				return display.PrintJSON(env.Stdout, map[string]string{"name": name})
			}
			_, err = fmt.Fprintf(env.Stdout, "Removed subscription %q.\n", name)
			return err
		}),
	}
	brokers.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = command.FirstArgument(brokers.CompleteWith(subscriptionNames))
	return cmd
}

func unsubscribe(ctx context.Context, client *kgo.Client, name string) error {
	names, err := subscriptionNames(ctx, client)
	if err != nil {
		return err
	}
	if !slices.Contains(names, name) {
		return fmt.Errorf("subscription %q does not exist; list them with moldau clients subscriptions", name)
	}
	return setSubscription(ctx, client, name, nil)
}
