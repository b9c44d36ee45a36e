package remote

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/client/admin"
)

// CompletionTimeout bounds the wait for a server while a shell waits for completions: a second,
// unless the line being completed has a --timeout.
func CompletionTimeout(cmd *cobra.Command) time.Duration {
	timeout, err := cmd.Flags().GetDuration("timeout")
	if err != nil || !cmd.Flags().Changed("timeout") {
		return time.Second
	}
	return timeout
}

// CompleteWith offers the names that list returns, except those that are already typed. Names with
// characters that a terminal would act on are left out, because the shell inserts them unescaped.
func (f *Brokers) CompleteWith(list func(context.Context, *kgo.Client) ([]string, error)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		f.Timeout, f.SecurityFlags.NoPrompt = CompletionTimeout(cmd), true
		ctx, cancel := context.WithTimeout(cmd.Context(), f.Timeout)
		defer cancel()
		var names []string
		_ = f.WithSeed(ctx, func(ctx context.Context, client *kgo.Client, _ kmsg.Requestor) (err error) {
			names, err = list(ctx, client)
			return err
		})
		names = slices.DeleteFunc(names, func(n string) bool { return slices.Contains(args, n) || display.SafeText(n) != n })
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

// Complete is like CompleteWith, for a list that needs an admin client.
func (f *Brokers) Complete(list func(context.Context, *kadm.Client) ([]string, error)) cobra.CompletionFunc {
	return f.CompleteWith(func(ctx context.Context, client *kgo.Client) ([]string, error) {
		return list(ctx, kadm.NewClient(client))
	})
}

// CompleteTopics offers the names of topics.
func (f *Brokers) CompleteTopics(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	return f.Complete(func(ctx context.Context, admin *kadm.Client) ([]string, error) {
		topics, err := admin.ListTopics(ctx)
		return topics.Names(), err
	})(cmd, args, typed)
}

// CompleteGroups offers the names of groups.
func (f *Brokers) CompleteGroups(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	return f.Complete(func(ctx context.Context, admin *kadm.Client) ([]string, error) {
		groups, err := admin.ListGroups(ctx)
		return groups.Groups(), err
	})(cmd, args, typed)
}

// CompleteQueues offers the names of share groups.
func (f *Brokers) CompleteQueues(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	return f.Complete(func(ctx context.Context, adm *kadm.Client) ([]string, error) {
		groups, err := adm.ListGroupsByType(ctx, []string{"share"})
		return groups.Groups(), err
	})(cmd, args, typed)
}

// CompleteBrokers offers the ids of the registered brokers.
func (f *Brokers) CompleteBrokers(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	f.Timeout, f.SecurityFlags.NoPrompt = CompletionTimeout(cmd), true
	ctx, cancel := context.WithTimeout(cmd.Context(), f.Timeout)
	defer cancel()
	var offered []string
	_ = f.WithSeed(ctx, func(ctx context.Context, _ *kgo.Client, broker kmsg.Requestor) error {
		members, err := admin.DescribeMembers(ctx, broker)
		if err != nil {
			return err
		}
		for _, b := range members.Brokers {
			if id := strconv.Itoa(int(b.NodeID)); !slices.Contains(args, id) {
				offered = append(offered, id)
			}
		}
		return nil
	})
	return offered, cobra.ShellCompDirectiveNoFileComp
}
