package cli

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// completionTimeout bounds the wait for a broker while a shell waits for completions.
const completionTimeout = time.Second

// completeWith offers the names that list returns, except those that are typed already. A name that a
// terminal would act on is left out, because the shell inserts it as it is.
func (f *clientFlags) completeWith(list func(context.Context, *kgo.Client) ([]string, error)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		f.timeout, f.secFlags.noPrompt = completionTimeout, true
		ctx, cancel := context.WithTimeout(cmd.Context(), f.timeout)
		defer cancel()
		var names []string
		_ = f.answering(ctx, func(ctx context.Context, client *kgo.Client, _ kmsg.Requestor) (err error) {
			names, err = list(ctx, client)
			return err
		})
		names = slices.DeleteFunc(names, func(n string) bool { return slices.Contains(args, n) || safeText(n) != n })
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

// complete is completeWith for a list that kadm can make.
func (f *clientFlags) complete(list func(context.Context, *kadm.Client) ([]string, error)) cobra.CompletionFunc {
	return f.completeWith(func(ctx context.Context, client *kgo.Client) ([]string, error) {
		return list(ctx, kadm.NewClient(client))
	})
}

func (f *clientFlags) completeTopics(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	return f.complete(func(ctx context.Context, admin *kadm.Client) ([]string, error) {
		topics, err := admin.ListTopics(ctx)
		return topics.Names(), err
	})(cmd, args, typed)
}

func (f *clientFlags) completeGroups(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	return f.complete(func(ctx context.Context, admin *kadm.Client) ([]string, error) {
		groups, err := admin.ListGroups(ctx)
		return groups.Groups(), err
	})(cmd, args, typed)
}
