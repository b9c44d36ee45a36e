package topiccmd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/configcmd"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/undelete"
)

// undeleteFlags holds the flags of topic undelete.
type undeleteFlags struct {
	admin.UndeleteOptions
	output command.OutputFlag
	id     ids.TopicID
	yes    bool
}

// undeletedTopic is topic undelete -o json.
type undeletedTopic struct {
	undelete.Topic
	DryRun  bool    `json:"dry_run"`
	Offline []int32 `json:"offline_partitions"`
}

func topicUndelete(env *command.Env) *cobra.Command {
	client, flags, id, configs := remote.Brokers{Env: env}, undeleteFlags{}, "", []string{}
	cmd := &cobra.Command{
		Use:   "undelete NAME",
		Short: "Bring a deleted topic back",
		Long: `Bring a deleted topic back with its records, its configs and the positions of its groups and queues. That is possible
for the delete.topic.retention.ms that the cluster had at the deletion. moldau topic ls --deleted lists such topics.`,
		Example: "  moldau topic undelete orders\n  moldau topic undelete orders -c retention.ms=30d --dry-run",
		Args:    command.Args(1, 1, "one topic"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) (err error) {
			if flags.Configs, err = configcmd.ParseValues("--config", configs); err != nil {
				return err
			}
			if cmd.Flags().Changed("id") {
				if flags.id, err = ids.ParseUUID(id); err != nil {
					return command.Usagef("--id: %v", err)
				}
			}
			return flags.run(cmd.Context(), &client, args[0])
		}),
	}
	client.Add(cmd)
	flags.output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = command.FirstArgument(client.CompleteWith(deletedNames))
	cmd.Flags().StringVar(&id, "id", "", "which of several deleted topics of the name; the default is the newest")
	cmd.Flags().StringArrayVarP(&configs, "config", "c", nil, "topic config to change, NAME=VALUE; may be repeated")
	cmd.Flags().BoolVar(&flags.Partial, "partial", false, "accept that partitions without a complete copy come back offline")
	cmd.Flags().BoolVar(&flags.DryRun, "dry-run", false, "check and warn without changing anything")
	cmd.Flags().BoolVarP(&flags.yes, "yes", "y", false, "do not ask for confirmation on a terminal after a warning")
	return cmd
}

func deletedNames(ctx context.Context, client *kgo.Client) (names []string, err error) {
	list, err := admin.ListDeleted(ctx, client)
	for _, t := range list.Topics {
		names = append(names, t.Name)
	}
	return slices.Compact(names), err
}

func (f *undeleteFlags) run(ctx context.Context, brokers *remote.Brokers, name string) error {
	env := brokers.Env
	result := undeletedTopic{DryRun: f.DryRun, Offline: []int32{}}
	var warnings []string
	err := brokers.WithClient(ctx, func(ctx context.Context, client *kgo.Client) (err error) {
		result.Topic, warnings, err = f.preview(ctx, client, name)
		return err
	})
	if err != nil {
		return err
	}
	for _, text := range warnings {
		env.Warn(text)
	}
	if f.DryRun {
		return f.print(env, result)
	}
	if len(warnings) > 0 && !f.yes {
		if err := env.Confirm(ctx, fmt.Sprintf("Undelete topic %s?", name)); err != nil {
			return err
		}
	}
	return brokers.WithClient(ctx, func(ctx context.Context, client *kgo.Client) error {
		if err := admin.Undelete(ctx, client, result.Topic, f.UndeleteOptions); err != nil {
			return err
		}
		ctx, cancel := admin.HalfTime(ctx)
		defer cancel()
		result.Offline = admin.AwaitLeaders(ctx, client, result.Topic)
		return f.print(env, result)
	})
}

// preview finds the topic, and checks that it can come back.
func (f *undeleteFlags) preview(ctx context.Context, client *kgo.Client, name string) (t undelete.Topic, warnings []string, err error) {
	t, others, err := admin.FindDeleted(ctx, client, name, f.id)
	if err != nil {
		return t, nil, err
	}
	check := f.UndeleteOptions
	check.DryRun = true
	if err := admin.Undelete(ctx, client, t, check); err != nil {
		return t, nil, err
	}
	if others > 0 && f.id.IsZero() {
		warnings = append(warnings, fmt.Sprintf("%d deleted topics are named %q, and this is the newest; choose another from moldau topic ls --deleted with --id", others+1, name))
	}
	if value := f.Configs["retention.ms"]; value != nil && t.RetentionMs >= 0 {
		t.RetentionMs, _ = strconv.ParseInt(*value, 10, 64) // the broker has accepted it
	}
	if text := admin.RetentionWarning(t, time.Now()); text != "" {
		warnings = append(warnings, text)
	}
	return t, warnings, nil
}

func (f *undeleteFlags) print(env *command.Env, t undeletedTopic) error {
	if len(t.Lost) > 0 {
		env.Warn(fmt.Sprintf("no complete copy is left of partitions %s, which stay offline; moldau partition leader --unclean starts one with what is left of it",
			prose.FirstNames(t.Lost)))
	}
	var err error
	if f.output.JSON() {
		err = display.PrintJSON(env.Stdout, t)
	} else {
		result := "undeleted"
		if t.DryRun {
			result = "would be undeleted"
		}
		tab := display.NewTable(env.Stdout, "NAME", "PARTITIONS", "DELETED", "RESULT")
		tab.Row(t.Name, t.Partitions, display.TimeText(t.Deleted.UnixMilli()), result)
		err = tab.Flush()
	}
	if late := slices.DeleteFunc(t.Offline, func(number int32) bool { return slices.Contains(t.Lost, number) }); len(late) > 0 {
		return fmt.Errorf("topic %q is back, but partitions %s have no leader yet: their brokers are down, are still opening them, or have just lost their copies; "+
			"run moldau cluster health", t.Name, prose.FirstNames(late))
	}
	return err
}

// printDeletedTopics is topic ls --deleted.
func printDeletedTopics(ctx context.Context, env *command.Env, client *kgo.Client, patterns []string, output *command.OutputFlag) error {
	list, err := admin.ListDeleted(ctx, client)
	if err != nil {
		return err
	}
	topics := slices.DeleteFunc(list.Topics, func(t undelete.Topic) bool { return !matchesAny(patterns, t.Name) })
	if output.JSON() {
		return display.PrintJSON(env.Stdout, append([]undelete.Topic{}, topics...))
	}
	tab := display.NewTable(env.Stdout, "NAME", "ID", "PARTITIONS", "DELETED", "KEPT UNTIL", "RECORDS")
	for _, t := range topics {
		records := "complete"
		if len(t.Lost) > 0 {
			records = fmt.Sprintf("%s lost to a short or missing disk", prose.Count(len(t.Lost), "partition"))
		}
		tab.Row(t.Name, t.ID.String(), t.Partitions, display.TimeText(t.Deleted.UnixMilli()), display.TimeText(t.Until.UnixMilli()), records)
	}
	return tab.Flush()
}
