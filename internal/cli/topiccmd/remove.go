package topiccmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/undelete"
)

// removeFlags holds the flags of topic rm.
type removeFlags struct {
	output          command.OutputFlag
	ifExists, purge bool
}

func topicRemove(env *command.Env) *cobra.Command {
	client, flags := remote.Brokers{Env: env}, removeFlags{}
	cmd := &cobra.Command{
		Use:     "rm NAME...",
		Aliases: []string{"delete"},
		Short:   "Delete topics and all their records",
		Long: `Delete topics. If the cluster has delete.topic.retention.ms set, moldau topic undelete can bring them back for that long.

With --purge nothing is kept. It erases the topic, every deleted topic of its name, and their records in the
cluster's backups. The topic may be deleted already.`,
		Example: "  moldau topic rm scratch\n  moldau topic rm customers --purge",
		Args:    command.Args(1, -1, "at least one topic"),
		RunE: command.Run(func(cmd *cobra.Command, names []string) error {
			return client.WithClient(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				linked := linkedBeforeDeletion(ctx, cl, names)
				deleted, err := admin.DeleteTopics(ctx, cl, names, flags.purge, client.Timeout)
				if err != nil {
					return fmt.Errorf("deleting topics: %w", err)
				}
				warnOfNewCopies(env, deleted, linked)
				return flags.print(env, deleted, awaitPurges(ctx, cl, deleted))
			})
		}),
	}
	client.Add(cmd)
	flags.output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.CompleteTopics
	cmd.Flags().BoolVar(&flags.ifExists, "if-exists", false, "do not fail if a topic does not exist")
	cmd.Flags().BoolVar(&flags.purge, "purge", false, "erase at once, with the deleted topics of the name, and from backups too")
	ask := env.AskFirst(cmd, flags.question).RunE
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		if env.Interactive() && !cmd.Flags().Changed("yes") {
			noteRemoteRecords(cmd.Context(), &client, names)
		}
		return ask(cmd, names)
	}
	return cmd
}

func (f *removeFlags) question(names []string) string {
	if f.purge {
		return command.DeleteQuestion("topic", names, "with all records, for good and from backups too")
	}
	return command.DeleteQuestion("topic", names, "with all records")
}

// awaitPurges returns the topics that the backups still have after half of the time.
func awaitPurges(ctx context.Context, client *kgo.Client, deleted []admin.DeletedTopic) []ids.TopicID {
	var purging []ids.TopicID
	for _, t := range deleted {
		if t.Outcome != nil {
			purging = append(purging, t.Outcome.Backups...)
		}
	}
	ctx, cancel := admin.HalfTime(ctx)
	defer cancel()
	return admin.AwaitPurge(ctx, client, purging)
}

// deletedTopic is one element of topic rm -o json.
type deletedTopic struct {
	Name    string    `json:"name"`
	Existed bool      `json:"existed"`
	Until   time.Time `json:"undelete_until,omitzero"`
	Purged  bool      `json:"purged,omitempty"`
	// These are what a purge has yet to erase.
	BackupsPending bool         `json:"backups_pending,omitempty"`
	TieredPending  bool         `json:"tiered_pending,omitempty"`
	BrokersPending []ids.NodeID `json:"brokers_pending,omitempty"`
}

func (t deletedTopic) result() string {
	switch {
	case !t.Existed:
		return "does not exist"
	case t.BackupsPending:
		return "purge pending: backups still have it; see moldau backup status"
	case t.TieredPending:
		return "purged; its objects in the bucket follow in the background"
	case t.Purged:
		return "purged"
	case !t.Until.IsZero():
		return "deleted; moldau topic undelete brings it back until " + display.TimeText(t.Until.UnixMilli())
	}
	return "deleted"
}

func warnOfPurge(env *command.Env, topic string, o *undelete.Outcome) {
	if len(o.Down) > 0 {
		env.Warn(fmt.Sprintf("topic %q stays on the disks of the brokers that are down until they return: %s", topic, prose.FirstNames(o.Down)))
	}
	for _, name := range o.Borrowers {
		env.Warn(fmt.Sprintf("the restore points from while topic %q was being restored from %q lose its records too; "+
			"moldau restore needs --exclude %[1]s for them", name, topic))
	}
}

func (f *removeFlags) print(env *command.Env, topics []admin.DeletedTopic, pending []ids.TopicID) error {
	var errs []error
	list := []deletedTopic{}
	for _, t := range topics {
		missing := errors.Is(t.Err, kerr.UnknownTopicOrPartition)
		if t.Err != nil && !(missing && f.ifExists) {
			errs = append(errs, t.Err)
			continue
		}
		d := deletedTopic{Name: t.Name, Existed: !missing}
		if o := t.Outcome; o != nil {
			d.Until = o.Until
			d.Purged = f.purge
			d.BackupsPending = slices.ContainsFunc(o.Backups, func(id ids.TopicID) bool { return slices.Contains(pending, id) })
			d.TieredPending = o.Tiered
			d.BrokersPending = o.Down
			warnOfPurge(env, t.Name, o)
		} else if f.purge && !missing {
			env.Warn(fmt.Sprintf("these brokers cannot purge, so topic %q was only deleted; any backups still have it", t.Name))
		}
		list = append(list, d)
	}
	if f.output.JSON() {
		errs = append(errs, display.PrintJSON(env.Stdout, list))
	} else if len(list) > 0 {
		tab := display.NewTable(env.Stdout, "NAME", "RESULT")
		for _, t := range list {
			tab.Row(t.Name, t.result())
		}
		errs = append(errs, tab.Flush())
	}
	return errors.Join(errs...)
}
