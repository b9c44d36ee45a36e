package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/admin"
)

// alterFlags are those of topic alter.
type alterFlags struct {
	moveFlags
	factor     int16
	partitions int32 // 0 leaves them alone
	configs    []string
}

// alteredTopic is one element of topic alter -o json, with --config or --partitions.
type alteredTopic struct {
	Name           string         `json:"name"`
	DryRun         bool           `json:"dry_run"`
	PartitionsFrom int32          `json:"partitions_from"`
	PartitionsTo   int32          `json:"partitions_to"`
	Configs        []configChange `json:"configs"`
}

func (p *Program) topicAlter() *cobra.Command {
	flags := alterFlags{moveFlags: moveFlags{client: clientFlags{p: p}}}
	cmd := &cobra.Command{
		Use:   "alter NAME...",
		Short: "Change the configs, the partition count or the replication factor of topics",
		Long: `Change topics while they are in use. --config and --partitions are validated for all topics before any is changed.
Partitions can only be added, and that changes which partition a key is written to.

--replicas needs a command of its own. The balancer chooses the brokers, and the controller runs the moves, so
they go on if this command is interrupted.`,
		Example: "  moldau topic alter orders -c retention.ms=1d -p 12\n  moldau topic alter orders payments -r 3",
		Args:    names(1, -1, "at least one topic"),
		RunE: run(func(cmd *cobra.Command, topics []string) error {
			moves, grows := flags.cancel || cmd.Flags().Changed("replicas"), cmd.Flags().Changed("partitions")
			switch {
			case moves && (grows || len(flags.configs) > 0):
				return usagef("--replicas and --cancel cannot be combined with --config or --partitions; run two commands")
			case moves:
				return flags.changeFactor(cmd.Context(), topics)
			case grows && flags.partitions < 1:
				return usagef("--partitions must be 1 or more")
			case !grows && len(flags.configs) == 0:
				return usagef("nothing to change; give --replicas, --partitions or --config")
			}
			return flags.alter(cmd.Context(), slices.Compact(slices.Sorted(slices.Values(topics))))
		}),
	}
	flags.add(cmd, "cancel the moves that the balancer has planned for these topics")
	cmd.ValidArgsFunction = flags.client.completeTopics
	cmd.Flags().Lookup("dry-run").Usage = "show the changes or moves without making them"
	cmd.Flags().Int16VarP(&flags.factor, "replicas", "r", 0, "the new replication factor")
	cmd.Flags().Int32VarP(&flags.partitions, "partitions", "p", 0, "the new number of partitions")
	cmd.Flags().StringArrayVarP(&flags.configs, "config", "c", nil, "topic config to set, NAME=VALUE; may be repeated")
	return cmd
}

// alter validates the change of every topic, and only then makes it.
func (f *alterFlags) alter(ctx context.Context, topics []string) error {
	values, err := keyValues("--config", f.configs)
	if err != nil {
		return err
	}
	return f.client.withClient(ctx, func(ctx context.Context, client *kgo.Client) error {
		altered, err := f.alterEach(ctx, client, topics, values, true)
		if err != nil {
			return err
		}
		if !f.dryRun {
			if altered, err = f.alterEach(ctx, client, topics, values, false); len(altered) == 0 {
				return err
			}
		}
		return errors.Join(f.printAltered(altered), err)
	})
}

// alterEach stops at the first error, and returns the topics before it.
func (f *alterFlags) alterEach(ctx context.Context, client *kgo.Client, topics []string, values map[string]*string, dryRun bool) ([]alteredTopic, error) {
	bar := f.client.p.newProgressBar()
	defer bar.clear()
	var altered []alteredTopic
	for i, name := range topics {
		bar.set(int64(i), int64(len(topics)), name)
		partitions, err := admin.SelectPartitions(ctx, client, []admin.TopicPartition{{Topic: name, Partition: admin.AllPartitions}})
		if err != nil {
			return altered, err
		}
		count := int32(len(partitions))
		t := alteredTopic{name, dryRun, count, cmp.Or(f.partitions, count), []configChange{}}
		if len(values) > 0 {
			t.Configs, err = alterConfigs(ctx, client, admin.Resource{Kind: admin.TopicResource, Name: name}, values, dryRun)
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
	p := f.client.p
	if f.output.json() {
		return printJSON(p.Stdout, topics)
	}
	tab := newTable(p.Stdout, "TOPIC", "SETTING", "FROM", "TO")
	for _, t := range topics {
		if f.partitions > 0 {
			tab.row(t.Name, "partitions", t.PartitionsFrom, t.PartitionsTo)
		}
		for _, c := range t.Configs {
			tab.row(t.Name, c.Name, c.fromText, c.toText)
		}
	}
	if err := tab.flush(); err != nil {
		return err
	}
	if slices.ContainsFunc(topics, func(t alteredTopic) bool { return t.PartitionsTo > t.PartitionsFrom }) {
		fmt.Fprintln(p.Stderr, "warning: with more partitions, new records of a key can go to another partition than its earlier records")
	}
	return p.noteDryRun(f.dryRun)
}
