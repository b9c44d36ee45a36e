package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/admin"
)

func (p *Program) queue() *cobra.Command {
	return group("queue", "Work off, inspect and configure queues (share groups)",
		p.queueList(), p.queueDescribe(), p.queueConfig(), p.queueConsume(), p.queueReset(), p.queueRemove())
}

func (f *clientFlags) completeQueues(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	return f.complete(func(ctx context.Context, adm *kadm.Client) ([]string, error) {
		groups, err := adm.ListGroupsByType(ctx, []string{"share"})
		return groups.Groups(), err
	})(cmd, args, typed)
}

// warn prints a warning, unless text is empty.
func (p *Program) warn(text string) {
	if text != "" {
		fmt.Fprintf(p.Stderr, "warning: %s\n", safeText(text))
	}
}

// showQueuesCommand completes cmd as one that shows the queues that its arguments name, or all.
func (p *Program) showQueuesCommand(show func([]*admin.Queue) error, cmd *cobra.Command) *cobra.Command {
	client, output := clientFlags{p: p}, outputFlag{}
	cmd.RunE = run(func(cmd *cobra.Command, names []string) error {
		return client.withClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
			queues, err := admin.DescribeQueues(ctx, client, names...)
			switch {
			case len(queues) == 0 && err != nil:
				return err
			case output.json():
				return errors.Join(printJSON(p.Stdout, queues), err)
			}
			return errors.Join(show(queues), err)
		})
	})
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.completeQueues
	return cmd
}

func (p *Program) queueList() *cobra.Command {
	return p.showQueuesCommand(p.printQueues, &cobra.Command{
		Use:     "ls [QUEUE...]",
		Aliases: []string{"list"},
		Short:   "List queues with their members, lag and dead-letter topic",
	})
}

func (p *Program) printQueues(queues []*admin.Queue) error {
	tab := newTable(p.Stdout, "QUEUE", "STATE", "MEMBERS", "TOPICS", "LAG", "DEAD LETTERS")
	for _, q := range queues {
		var topics []string
		for _, part := range q.Partitions {
			topics = append(topics, part.Topic)
		}
		tab.row(q.Name, q.State, len(q.Members), cmp.Or(strings.Join(slices.Compact(topics), ","), "-"), numberText(q.Lag), deadLetterText(q))
	}
	return tab.flush()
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

func (p *Program) queueDescribe() *cobra.Command {
	show := func(queues []*admin.Queue) error {
		for i, q := range queues {
			if i > 0 {
				fmt.Fprintln(p.Stdout)
			}
			p.printQueueSettings(q)
			if err := errors.Join(p.printQueueMembers(q), p.printQueuePartitions(q)); err != nil {
				return err
			}
			if !q.DeadLetterTopicMissing { // that is among its problems
				p.warn(q.Warning())
			}
			for _, found := range slices.Concat(q.Problems, q.Warnings) {
				p.warn(found.What + "; " + found.Do)
			}
		}
		return nil
	}
	return p.showQueuesCommand(show, &cobra.Command{
		Use:   "describe QUEUE...",
		Short: "Show the members, lag, and retry and dead-letter settings of queues",
		Long: `Show the members of queues, their retry and dead-letter settings, and their lag in each partition.
LAG is the number of offsets that are not finished, and FIRST UNFINISHED the lowest of them. Warnings say
what a queue waits for, and which records it has missed in the last day.`,
		Args: names(1, -1, "at least one queue"),
	})
}

func (p *Program) printQueueSettings(q *admin.Queue) {
	setting := func(name, unit, unset string) string {
		if value := q.Configs[name]; value != "" {
			return safeText(value) + unit
		} else if q.Configs == nil {
			return "-"
		}
		return unset
	}
	fmt.Fprintf(p.Stdout, "Queue %s\nState %s, coordinator %d, lag %s\n", safeText(q.Name), q.State, q.Coordinator, numberText(q.Lag))
	fmt.Fprintf(p.Stdout, "Delivery limit %s, lock %s, retry backoff %s, dead-letter topic %s\n", setting("share.delivery.count.limit", "", "-"),
		setting("share.record.lock.duration.ms", " ms", "-"), setting("share.retry.backoff", "", "none"), safeText(deadLetterText(q)))
	fmt.Fprintf(p.Stdout, "Order by key %s, delayed delivery %s\n", setting("share.key.order.enable", "", "false"), setting("share.delay.enable", "", "false"))
}

func (p *Program) printQueueMembers(q *admin.Queue) error {
	if len(q.Members) == 0 {
		return nil
	}
	fmt.Fprintln(p.Stdout)
	tab := newTable(p.Stdout, "MEMBER", "CLIENT", "HOST", "PARTITIONS")
	for _, m := range q.Members {
		tab.row(m.ID, m.ClientID, m.Host, len(m.Assigned))
	}
	return tab.flush()
}

func (p *Program) printQueuePartitions(q *admin.Queue) error {
	if len(q.Partitions) == 0 {
		return nil
	}
	members := make(map[admin.TopicPartition]int)
	for _, m := range q.Members {
		for _, at := range m.Assigned {
			members[at]++
		}
	}
	fmt.Fprintln(p.Stdout)
	tab := newTable(p.Stdout, "TOPIC", "PARTITION", "FIRST UNFINISHED", "END", "LAG", "MEMBERS")
	for _, l := range q.Partitions {
		tab.row(l.Topic, l.Partition, numberText(l.Committed), numberText(l.End), numberText(l.Lag), members[l.TopicPartition])
	}
	return tab.flush()
}

const queueResetHelp = `Change where a queue that has no members goes on. Every record from the new offset on is delivered, with a
delivery count that begins anew, and every record before it is skipped. Without --yes this is a dry run. With it,
the command that restores the previous offsets is printed; it cannot restore which later records were finished.

--to and --shift apply to the named topics and partitions, or else to all that the queue reads. An offset before
the start or past the end of a partition becomes the start or the end. TOPIC:PARTITION=none deletes an offset,
and needs the other partitions of the topic to be named too.`

func (p *Program) queueReset() *cobra.Command {
	return p.resetCommand(resetFlags{queue: true}, &cobra.Command{
		Use:   "reset QUEUE [TOPIC[:PARTITION[=OFFSET]]...]",
		Short: "Move a queue to the start, the end, a time or an offset, or by a shift",
		Long:  queueResetHelp,
		Example: `  moldau queue reset mailer --to @-2h
  moldau queue reset mailer emails --to start --create --yes`,
	})
}

func (p *Program) queueRemove() *cobra.Command {
	client := &clientFlags{p: p}
	return p.removeCommand(client, deleteQueues, &cobra.Command{
		Use:               "rm QUEUE...",
		Aliases:           []string{"delete"},
		Short:             "Delete queues that have no members; their topics and configs stay",
		Args:              names(1, -1, "at least one queue"),
		ValidArgsFunction: client.completeQueues,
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
