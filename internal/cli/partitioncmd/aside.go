package partitioncmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/aside"
)

func partitionAside(env *command.Env) *cobra.Command {
	return command.Group("aside", "List, restore and discard replicas that brokers have set aside", asideList(env), asideRestore(env), asideDiscard(env))
}

func asideList(env *command.Env) *cobra.Command {
	client, output := remote.Brokers{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List the replicas that brokers have set aside",
		Long: `List the set-aside replicas of the brokers that are up.

A broker deletes a replica only on metadata that is provably newer than it. Otherwise, as after a controller
was restored from a backup, it sets the replica aside: the records stay on its disk, and are not served.`,
		Example: "  moldau partition aside ls",
		Args:    command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			return client.WithSeed(cmd.Context(), func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error {
				all, err := listAside(ctx, client, broker)
				if len(all) > 0 || err == nil {
					err = errors.Join(err, printAside(env, all, &output))
				}
				return err
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	return cmd
}

func listAside(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) ([]admin.AsideReplica, error) {
	members, err := admin.DescribeMembers(ctx, broker)
	if err != nil {
		return nil, err
	}
	return admin.ListAside(ctx, client, members.Brokers)
}

func printAside(env *command.Env, all []admin.AsideReplica, output *command.OutputFlag) error {
	if output.JSON() {
		return display.PrintJSON(env.Stdout, all)
	}
	if len(all) == 0 {
		_, err := fmt.Fprintln(env.Stdout, "No replica is set aside on the brokers that are up.")
		return err
	}
	t := display.NewTable(env.Stdout, "BROKER", "NAME", "OFFSETS", "SIZE", "REASON")
	for _, r := range all {
		offsets := "-"
		if r.EndOffset > r.StartOffset {
			offsets = fmt.Sprintf("%d-%d", r.StartOffset, r.EndOffset-1)
		}
		t.Row(r.Broker, r.Name, offsets, prose.Bytes(r.Bytes), r.Reason)
	}
	return t.Flush()
}

func asideRestore(env *command.Env) *cobra.Command {
	return asideAction(env, aside.Restore, "Restored", "would replace the partition's records", &cobra.Command{
		Use:   "restore NAME...",
		Short: "Make set-aside replicas the leaders of their partitions",
		Long: `Make a set-aside replica the leader of its partition. NAME is from moldau partition aside ls. If several
brokers have set the partition aside, restore the replica with the highest offset, and discard the others.

The partition is offline for a moment, and then has this replica's records. Another replica that has
different records is set aside in turn, so nothing is erased. A topic or partition that the cluster does
not have is created again; its other partitions stay offline until they are restored too, or until
moldau partition leader --unclean starts them empty.

Without --yes, it shows what it would restore, and changes nothing.`,
		Example: "  moldau partition aside restore orders-0.5f1c0e3b9a7d4c21b8e6f0a2d4c6e8f0-stray --yes",
	})
}

func asideDiscard(env *command.Env) *cobra.Command {
	return asideAction(env, aside.Discard, "Discarded", "would be deleted for good", &cobra.Command{
		Use:   "discard NAME...",
		Short: "Delete set-aside replicas for good",
		Long: `Delete set-aside replicas for good. NAME is from moldau partition aside ls.

Without --yes, it shows what it would delete, and changes nothing.`,
		Example: "  moldau partition aside discard orders-0.5f1c0e3b9a7d4c21b8e6f0a2d4c6e8f0-stray --yes",
	})
}

// asideAction completes a command that carries out an action. done and effect are for its messages.
func asideAction(env *command.Env, action, done, effect string, cmd *cobra.Command) *cobra.Command {
	client, output, yes := remote.Brokers{Env: env}, command.OutputFlag{}, false
	cmd.Args = command.Args(1, -1, "the names of set-aside replicas")
	cmd.RunE = command.Run(func(cmd *cobra.Command, args []string) error {
		return client.WithSeed(cmd.Context(), func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error {
			chosen, err := chooseAside(ctx, client, broker, args)
			if err != nil {
				return err
			}
			if !yes {
				return errors.Join(printAside(env, chosen, &output), fmt.Errorf("nothing was changed; this %s, so run the command again with --yes", effect))
			}
			altered, err := alterAside(ctx, env, client, chosen, action, done, &output)
			if output.JSON() {
				err = errors.Join(err, display.PrintJSON(env.Stdout, altered))
			}
			return err
		})
	})
	client.Add(cmd)
	output.Add(cmd, "text", "json")
	cmd.ValidArgsFunction = completeAside(&client)
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "carry it out")
	return cmd
}

// completeAside offers the names of the set-aside replicas.
func completeAside(f *remote.Brokers) cobra.CompletionFunc {
	return f.CompleteWith(func(ctx context.Context, client *kgo.Client) (names []string, err error) {
		all, err := listAside(ctx, client, client.SeedBrokers()[0])
		for _, r := range all {
			names = append(names, r.Name)
		}
		return names, err
	})
}

// chooseAside finds set-aside replicas by their names.
func chooseAside(ctx context.Context, client *kgo.Client, broker kmsg.Requestor, names []string) (chosen []admin.AsideReplica, err error) {
	all, unlisted := listAside(ctx, client, broker)
	for _, name := range names {
		i := slices.IndexFunc(all, func(r admin.AsideReplica) bool { return r.Name == name })
		if i < 0 {
			return nil, errors.Join(unlisted, fmt.Errorf("no broker that is up has a set-aside replica %q; moldau partition aside ls lists them", name))
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

// alterAside stops at the first error, and returns the replicas that are done.
func alterAside(ctx context.Context, env *command.Env, client *kgo.Client, chosen []admin.AsideReplica, action, done string, output *command.OutputFlag) ([]admin.AsideReplica, error) {
	w := env.Stdout
	if output.JSON() {
		w = env.Stderr // the advice is still due
	}
	for i, r := range chosen {
		advice, err := admin.AlterAside(ctx, client, r, action)
		if err != nil {
			return chosen[:i], fmt.Errorf("cannot %s %s on broker %d: %w", action, r.Name, r.Broker, err)
		}
		fmt.Fprintf(w, "%s %s on broker %d.\n", done, display.SafeText(r.Name), r.Broker)
		if advice != "" {
			fmt.Fprintln(w, display.SafeText(advice))
		}
	}
	return chosen, nil
}
