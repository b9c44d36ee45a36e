package topiccmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/configcmd"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/reassign"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/balance"
)

// alterFlags holds the flags of topic alter.
type alterFlags struct {
	reassign.Flags
	factor     int16
	partitions int32 // 0 leaves them alone
	configs    []string
	yes        bool
}

// alteredTopic is one element of topic alter -o json, with --config or --partitions.
type alteredTopic struct {
	Name           string             `json:"name"`
	DryRun         bool               `json:"dry_run"`
	PartitionsFrom int32              `json:"partitions_from"`
	PartitionsTo   int32              `json:"partitions_to"`
	Configs        []configcmd.Change `json:"configs"`
}

func topicAlter(env *command.Env) *cobra.Command {
	flags := alterFlags{Flags: reassign.Flags{Client: remote.Brokers{Env: env}}}
	cmd := &cobra.Command{
		Use:   "alter NAME...",
		Short: "Change the configs, the partition count or the replication factor of topics",
		Long: `Change topics while they are in use. --config and --partitions are validated for all topics before any is changed.
Partitions can only be added, and that changes which partition a key is written to.

--replicas needs a command of its own. The balancer chooses the brokers, and the controller runs the moves, so
they go on if this command is interrupted.`,
		Example: "  moldau topic alter orders -c retention.ms=1d -p 12\n  moldau topic alter orders payments -r 3",
		Args:    command.Args(1, -1, "at least one topic"),
		RunE: command.Run(func(cmd *cobra.Command, topics []string) error {
			moves, grows := flags.Cancel || cmd.Flags().Changed("replicas"), cmd.Flags().Changed("partitions")
			switch {
			case moves && (grows || len(flags.configs) > 0):
				return command.Usagef("--replicas and --cancel cannot be combined with --config or --partitions; run two commands")
			case moves:
				return flags.changeFactor(cmd.Context(), topics)
			case grows && flags.partitions < 1:
				return command.Usagef("--partitions must be 1 or more")
			case !grows && len(flags.configs) == 0:
				return command.Usagef("nothing to change; give --replicas, --partitions or --config")
			}
			return flags.alter(cmd.Context(), slices.Compact(slices.Sorted(slices.Values(topics))))
		}),
	}
	flags.Add(cmd, "cancel the moves that the balancer has planned for these topics")
	cmd.ValidArgsFunction = flags.Client.CompleteTopics
	cmd.Flags().Lookup("dry-run").Usage = "show the changes or moves without making them"
	cmd.Flags().Int16VarP(&flags.factor, "replicas", "r", 0, "the new replication factor")
	cmd.Flags().Int32VarP(&flags.partitions, "partitions", "p", 0, "the new number of partitions")
	cmd.Flags().StringArrayVarP(&flags.configs, "config", "c", nil, "topic config to set, NAME=VALUE; may be repeated")
	cmd.Flags().BoolVarP(&flags.yes, "yes", "y", false, configcmd.YesUsage)
	return cmd
}

// alter validates the change of every topic, and only then makes it.
func (f *alterFlags) alter(ctx context.Context, topics []string) error {
	values, err := configcmd.ParseValues("--config", f.configs)
	if err != nil {
		return err
	}
	var resources []admin.Resource
	for _, topic := range topics {
		resources = append(resources, admin.Resource{Kind: admin.TopicResource, Name: topic})
	}
	if err := configcmd.ConfirmTiering(ctx, &f.Client, resources, values, !f.yes && !f.DryRun); err != nil {
		return err
	}
	return f.Client.WithClient(ctx, func(ctx context.Context, client *kgo.Client) error {
		altered, err := f.alterEach(ctx, client, topics, values, true)
		if err != nil {
			return err
		}
		if !f.DryRun {
			if altered, err = f.alterEach(ctx, client, topics, values, false); len(altered) == 0 {
				return err
			}
		}
		return errors.Join(f.printAltered(altered), err)
	})
}

// alterEach stops at the first error, and returns the topics before it.
func (f *alterFlags) alterEach(ctx context.Context, client *kgo.Client, topics []string, values map[string]*string, dryRun bool) ([]alteredTopic, error) {
	bar := f.Client.Env.NewProgressBar()
	defer bar.Clear()
	var altered []alteredTopic
	for i, name := range topics {
		bar.Set(int64(i), int64(len(topics)), name)
		partitions, err := admin.SelectPartitions(ctx, client, []admin.TopicPartition{{Topic: name, Partition: admin.AllPartitions}})
		if err != nil {
			return altered, err
		}
		count := int32(len(partitions))
		t := alteredTopic{name, dryRun, count, cmp.Or(f.partitions, count), []configcmd.Change{}}
		if len(values) > 0 {
			t.Configs, err = configcmd.Alter(ctx, client, admin.Resource{Kind: admin.TopicResource, Name: name}, values, dryRun)
		}
		if err == nil {
			err = admin.AddPartitions(ctx, client, name, t.PartitionsFrom, t.PartitionsTo, dryRun)
		}
		if err != nil {
			return altered, err
		}
		altered = append(altered, t)
	}
	return altered, nil
}

func (f *alterFlags) printAltered(topics []alteredTopic) error {
	env := f.Client.Env
	if f.Output.JSON() {
		return display.PrintJSON(env.Stdout, topics)
	}
	tab := display.NewTable(env.Stdout, "TOPIC", "SETTING", "FROM", "TO")
	for _, t := range topics {
		if f.partitions > 0 {
			tab.Row(t.Name, "partitions", t.PartitionsFrom, t.PartitionsTo)
		}
		for _, c := range t.Configs {
			tab.Row(t.Name, c.Name, c.FromText, c.ToText)
		}
	}
	if err := tab.Flush(); err != nil {
		return err
	}
	if slices.ContainsFunc(topics, func(t alteredTopic) bool { return t.PartitionsTo > t.PartitionsFrom }) {
		fmt.Fprintln(env.Stderr, "warning: with more partitions, new records of a key can go to another partition than its earlier records")
	}
	return configcmd.NoteDryRun(env, f.DryRun)
}

// changeFactor sets the replication factor of topics, or cancels that.
func (f *alterFlags) changeFactor(ctx context.Context, topics []string) error {
	job := reassign.Job{
		InScope: func(m admin.Move) bool { return m.Planned && slices.Contains(topics, m.Topic) },
		Reached: func(topic string, _ int32, replicas []int32) bool {
			return len(replicas) == int(f.factor) || !slices.Contains(topics, topic)
		},
		CancelWith: "moldau topic alter " + strings.Join(topics, " ") + " --cancel",
	}
	switch {
	case f.Cancel:
		return f.Plan(ctx, balance.Command{Action: balance.Cancel, Topics: topics}, job)
	case f.factor < 1:
		return command.Usagef("--replicas must be 1 or more")
	}
	return f.Plan(ctx, balance.Command{Action: balance.SetFactor, Topics: topics, Factor: int(f.factor)}, job)
}
