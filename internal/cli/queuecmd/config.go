package queuecmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/configcmd"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

func queueConfig(env *command.Env) *cobra.Command {
	client, output, dryRun := remote.Brokers{Env: env}, command.OutputFlag{}, false
	var unset []string
	cmd := &cobra.Command{
		Use:   "config QUEUE [CONFIG=VALUE...]",
		Short: "Show or change the retry, dead-letter and other configs of a queue",
		Long: `Show the configs of a queue, or change them: all that are named, or none if one is invalid. A queue can be given
configs before it exists. moldau config explain CONFIG says what one does.`,
		Example: `  moldau queue config mailer
  moldau queue config mailer share.retry.backoff=1s,10s,1m errors.deadletterqueue.topic.name=emails-dead
  moldau queue config mailer --unset share.retry.backoff`,
		Args: command.Args(1, -1, "a queue, then configs"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			values, err := parseQueueConfigs(args, unset)
			if err != nil {
				return err
			}
			r := admin.Resource{Kind: admin.GroupResource, Name: args[0]}
			return client.WithClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				if len(values) > 0 {
					return alterQueue(ctx, env, client, r, values, dryRun, &output)
				}
				configs, err := admin.DescribeConfigs(ctx, client, r)
				if err != nil {
					return err
				}
				configs = slices.DeleteFunc(configs, func(c admin.Config) bool { return !admin.IsQueueConfig(c.Name) })
				return configcmd.Print(env, configcmd.Listing{Resource: r, Configs: configs}, &output)
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return client.CompleteQueues(cmd, args, typed)
		}
		return queueConfigNames(typed, "="), cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	}
	cmd.Flags().StringArrayVar(&unset, "unset", nil, "remove this config, so that its default applies; may be repeated")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "validate the change without making it")
	_ = cmd.RegisterFlagCompletionFunc("unset", func(_ *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return queueConfigNames(typed, ""), cobra.ShellCompDirectiveNoFileComp
	})
	return cmd
}

func queueConfigNames(prefix, suffix string) (names []string) {
	for _, name := range config.Names() {
		if strings.HasPrefix(name, prefix) && admin.IsQueueConfig(name) && configcmd.IsConfigOf(admin.GroupResource, name) {
			names = append(names, name+suffix)
		}
	}
	return names
}

// parseQueueConfigs returns the values that follow the queue in args, and nil for those to unset.
func parseQueueConfigs(args, unset []string) (map[string]*string, error) {
	if args[0] == "" {
		return nil, command.Usagef("the name of a queue cannot be empty")
	}
	values, err := configcmd.ParseValues("config", args[1:])
	if err != nil {
		return nil, err
	}
	for _, name := range unset {
		if values[name] != nil {
			return nil, command.Usagef("%s is both set and unset", name)
		}
		values[name] = nil
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !admin.IsQueueConfig(name) {
			return nil, command.Advisedf("%s is not a config of queues; moldau queue config QUEUE lists them", name)
		}
	}
	return values, nil
}

func alterQueue(ctx context.Context, env *command.Env, client *kgo.Client, r admin.Resource, values map[string]*string, dryRun bool, output *command.OutputFlag) error {
	changes, err := configcmd.Alter(ctx, client, r, values, dryRun)
	if err != nil {
		return err
	}
	if topic := values[admin.DeadLetterTopicConfig]; topic != nil && *topic != "" {
		if _, err := admin.SelectPartitions(ctx, client, []admin.TopicPartition{{Topic: strings.TrimSpace(*topic)}}); err != nil {
			env.Warn("dead-letter " + err.Error())
		}
	}
	for _, c := range changes {
		if c.Name == admin.DeadLetterTopicConfig && c.From != nil && *c.From != "" && (c.To == nil || *c.To != *c.From) {
			env.Warn(fmt.Sprintf("the letters in topic %q stay there, and moldau dlq sees them only while that is the dead-letter topic", *c.From))
		}
	}
	return configcmd.PrintAltered(env, configcmd.Altered{Resource: r, DryRun: dryRun, Changes: changes}, output)
}
