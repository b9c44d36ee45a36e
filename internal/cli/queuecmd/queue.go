package queuecmd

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
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/groupcmd"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// NewCommand returns the command moldau queue.
func NewCommand(env *command.Env) *cobra.Command {
	return command.Group("queue", "Work off, inspect and configure queues (share groups)",
		queueList(env), queueDescribe(env), queueConfig(env), queueConsume(env), queueReset(env), queueRemove(env))
}

// showQueuesCommand completes cmd as one that shows the queues that its arguments name, or all.
func showQueuesCommand(env *command.Env, show func([]*admin.Queue) error, cmd *cobra.Command) *cobra.Command {
	client, output := remote.Brokers{Env: env}, command.OutputFlag{}
	cmd.RunE = command.Run(func(cmd *cobra.Command, names []string) error {
		return client.WithClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
			queues, err := admin.DescribeQueues(ctx, client, names...)
			switch {
			case len(queues) == 0 && err != nil:
				return err
			case output.JSON():
				return errors.Join(display.PrintJSON(env.Stdout, queues), err)
			}
			return errors.Join(show(queues), err)
		})
	})
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.CompleteQueues
	return cmd
}

func queueList(env *command.Env) *cobra.Command {
	show := func(queues []*admin.Queue) error { return printQueues(env, queues) }
	return showQueuesCommand(env, show, &cobra.Command{
		Use:     "ls [QUEUE...]",
		Aliases: []string{"list"},
		Short:   "List queues with their members, lag and dead-letter topic",
	})
}

func printQueues(env *command.Env, queues []*admin.Queue) error {
	tab := display.NewTable(env.Stdout, "QUEUE", "STATE", "MEMBERS", "TOPICS", "LAG", "DEAD LETTERS")
	for _, q := range queues {
		var topics []string
		for _, part := range q.Partitions {
			topics = append(topics, part.Topic)
		}
		tab.Row(q.Name, q.State, len(q.Members), cmp.Or(strings.Join(slices.Compact(topics), ","), "-"), display.NumberText(q.Lag), deadLetterText(q))
	}
	return tab.Flush()
}

func deadLetterText(q *admin.Queue) string {
	switch {
	case q.Configs == nil:
		return "-"
	case q.DeadLetterTopicMissing:
		return q.DeadLetterTopic + " (missing)"
	}
	return cmp.Or(q.DeadLetterTopic, "none")
}

func queueDescribe(env *command.Env) *cobra.Command {
	show := func(queues []*admin.Queue) error {
		for i, q := range queues {
			if i > 0 {
				fmt.Fprintln(env.Stdout)
			}
			printQueueSettings(env, q)
			if err := errors.Join(printQueueMembers(env, q), printQueuePartitions(env, q)); err != nil {
				return err
			}
			if !q.DeadLetterTopicMissing { // that is among its problems
				env.Warn(q.Warning())
			}
			for _, found := range slices.Concat(q.Problems, q.Warnings) {
				env.Warn(found.What + "; " + found.Do)
			}
		}
		return nil
	}
	return showQueuesCommand(env, show, &cobra.Command{
		Use:   "describe QUEUE...",
		Short: "Show the members, lag, and retry and dead-letter settings of queues",
		Long: `Show the members of queues, their retry and dead-letter settings, and their lag in each partition.
LAG is the number of offsets that are not finished, and FIRST UNFINISHED the lowest of them. Warnings say
what a queue waits for, and which records it has missed in the last day.`,
		Args: command.Args(1, -1, "at least one queue"),
	})
}

func printQueueSettings(env *command.Env, q *admin.Queue) {
	setting := func(name, unit, unset string) string {
		if value := q.Configs[name]; value != "" {
			return display.SafeText(value) + unit
		} else if q.Configs == nil {
			return "-"
		}
		return unset
	}
	fmt.Fprintf(env.Stdout, "Queue %s\nState %s, coordinator %d, lag %s\n", display.SafeText(q.Name), q.State, q.Coordinator, display.NumberText(q.Lag))
	fmt.Fprintf(env.Stdout, "Delivery limit %s, lock %s, retry backoff %s, dead-letter topic %s\n", setting("share.delivery.count.limit", "", "-"),
		setting("share.record.lock.duration.ms", " ms", "-"), setting("share.retry.backoff", "", "none"), display.SafeText(deadLetterText(q)))
	fmt.Fprintf(env.Stdout, "Order by key %s, delayed delivery %s\n", setting("share.key.order.enable", "", "false"), setting("share.delay.enable", "", "false"))
}

func printQueueMembers(env *command.Env, q *admin.Queue) error {
	if len(q.Members) == 0 {
		return nil
	}
	fmt.Fprintln(env.Stdout)
	tab := display.NewTable(env.Stdout, "MEMBER", "CLIENT", "HOST", "PARTITIONS")
	for _, m := range q.Members {
		tab.Row(m.ID, m.ClientID, m.Host, len(m.Assigned))
	}
	return tab.Flush()
}

func printQueuePartitions(env *command.Env, q *admin.Queue) error {
	if len(q.Partitions) == 0 {
		return nil
	}
	members := make(map[admin.TopicPartition]int)
	for _, m := range q.Members {
		for _, at := range m.Assigned {
			members[at]++
		}
	}
	fmt.Fprintln(env.Stdout)
	tab := display.NewTable(env.Stdout, "TOPIC", "PARTITION", "FIRST UNFINISHED", "END", "LAG", "MEMBERS")
	for _, l := range q.Partitions {
		tab.Row(l.Topic, l.Partition, display.NumberText(l.Committed), display.NumberText(l.End), display.NumberText(l.Lag), members[l.TopicPartition])
	}
	return tab.Flush()
}

const queueResetHelp = `Change where a queue that has no members goes on. Every record from the new offset on is delivered, with a
delivery count that begins anew, and every record before it is skipped. Without --yes this is a dry run. With it,
the command that restores the previous offsets is printed; it cannot restore which later records were finished.

--to and --shift apply to the named topics and partitions, or else to all that the queue reads. An offset before
the start or past the end of a partition becomes the start or the end. TOPIC:PARTITION=none deletes an offset,
and needs the other partitions of the topic to be named too.`

func queueReset(env *command.Env) *cobra.Command {
	return groupcmd.ResetCommand(env, groupcmd.ResetFlags{Queue: true}, &cobra.Command{
		Use:   "reset QUEUE [TOPIC[:PARTITION[=OFFSET]]...]",
		Short: "Move a queue to the start, the end, a time or an offset, or by a shift",
		Long:  queueResetHelp,
		Example: `  moldau queue reset mailer --to @-2h
  moldau queue reset mailer emails --to start --create --yes`,
	})
}

func queueRemove(env *command.Env) *cobra.Command {
	client := &remote.Brokers{Env: env}
	return groupcmd.RemoveCommand(env, client, deleteQueues, &cobra.Command{
		Use:               "rm QUEUE...",
		Aliases:           []string{"delete"},
		Short:             "Delete queues that have no members; their topics and configs stay",
		Args:              command.Args(1, -1, "at least one queue"),
		ValidArgsFunction: client.CompleteQueues,
	})
}

// deleteQueues is admin.DeleteGroups, but leaves groups of other kinds alone.
func deleteQueues(ctx context.Context, client *kgo.Client, names []string, ifExists bool) ([]admin.DeletedGroup, error) {
	list := []admin.DeletedGroup{}
	var errs []error
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		var deleted []admin.DeletedGroup
		_, err := admin.DescribeShareGroups(ctx, client, name)
		if err == nil {
			deleted, err = admin.DeleteGroups(ctx, client, []string{name}, ifExists)
		} else if ifExists && admin.IsUnknownGroup(err) {
			deleted, err = []admin.DeletedGroup{{Name: name}}, nil
		}
		list, errs = append(list, deleted...), append(errs, err)
	}
	return list, errors.Join(errs...)
}
