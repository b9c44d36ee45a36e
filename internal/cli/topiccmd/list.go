package topiccmd

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// listedTopic is one element of topic ls -o json.
type listedTopic struct {
	Name       string `json:"name"`
	ID         string `json:"id"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
	Internal   bool   `json:"internal"`
	SizeBytes  *int64 `json:"size_bytes,omitempty"` // of one copy; only with --size, and if all are known
}

// listFlags holds the flags of topic ls.
type listFlags struct {
	output                  command.OutputFlag
	internal, size, deleted bool
}

func topicList(env *command.Env) *cobra.Command {
	client, flags := remote.Brokers{Env: env}, listFlags{}
	cmd := &cobra.Command{
		Use:     "ls [PATTERN...]",
		Aliases: []string{"list"},
		Short:   "List topics",
		Long: `List all topics, or those that match any PATTERN. A pattern with *, ? or [...] must match the whole name, as in
a shell. Any other matches the names that contain it, in any letter case.`,
		Example: "  moldau topic ls order\n  moldau topic ls 'shop.*' --size -o json",
		RunE: command.Run(func(cmd *cobra.Command, patterns []string) error {
			if err := checkTopicPatterns(patterns); err != nil {
				return err
			}
			if !cmd.Flags().Changed("size") {
				flags.size = display.TerminalWidth(env.Stdout) > 0 && !flags.output.JSON()
			}
			return client.WithClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				if flags.deleted {
					return printDeletedTopics(ctx, env, client, patterns, &flags.output)
				}
				list, err := flags.list(ctx, client, patterns)
				if err != nil {
					return err
				}
				return printTopics(env, list, &flags)
			})
		}),
	}
	client.Add(cmd)
	flags.output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.CompleteTopics
	cmd.Flags().BoolVar(&flags.deleted, "deleted", false, "list the deleted topics that moldau topic undelete can bring back")
	cmd.Flags().BoolVar(&flags.internal, "internal", false, "include internal topics")
	cmd.Flags().BoolVarP(&flags.size, "size", "s", false, "show the size of one replica of each topic, with its records in the bucket; the default on a terminal")
	return cmd
}

// checkTopicPatterns rejects a regular expression, which would match nothing.
func checkTopicPatterns(patterns []string) error {
	for _, pattern := range patterns {
		if _, err := path.Match(pattern, ""); err != nil || strings.ContainsAny(pattern, "$|()+") || strings.HasPrefix(pattern, "^") {
			return command.Usagef("%s: a pattern is a part of a name, or a whole name with *, ? and [...]", pattern)
		}
	}
	return nil
}

// matchesAny is true for every name if there are no patterns.
func matchesAny(patterns []string, name string) bool {
	return len(patterns) == 0 || slices.ContainsFunc(patterns, func(pattern string) bool { return matchesTopic(pattern, name) })
}

func matchesTopic(pattern, name string) bool {
	if !strings.ContainsAny(pattern, `*?[\`) {
		return strings.Contains(strings.ToLower(name), strings.ToLower(pattern))
	}
	matches, _ := path.Match(pattern, name) // checkTopicPatterns has seen it
	return matches
}

func (f *listFlags) list(ctx context.Context, client *kgo.Client, patterns []string) ([]listedTopic, error) {
	adm := kadm.NewClient(client)
	topics, err := adm.ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing topics: %w", err)
	}
	if !f.internal {
		topics.FilterInternal()
	}
	maps.DeleteFunc(topics, func(name string, _ kadm.TopicDetail) bool { return !matchesAny(patterns, name) })
	moving := describeMoves(ctx, adm, topics)
	var sizes map[string]*int64
	if f.size {
		sizes = topicSizes(ctx, client, topics)
	}
	return listedTopics(topics.Sorted(), moving, sizes), nil
}

func listedTopics(topics []kadm.TopicDetail, moving kadm.ListPartitionReassignmentsResponses, sizes map[string]*int64) []listedTopic {
	list := []listedTopic{}
	for _, t := range topics {
		list = append(list, listedTopic{
			Name: t.Topic, ID: admin.UUIDText(t.ID), Partitions: len(t.Partitions), Replicas: replicationFactor(t, moving[t.Topic]),
			Internal: t.IsInternal, SizeBytes: sizes[t.Topic],
		})
	}
	return list
}

// topicSizes leaves out a topic if the size of any of its partitions is unknown.
func topicSizes(ctx context.Context, client *kgo.Client, topics kadm.TopicDetails) map[string]*int64 {
	leaders := make(map[admin.TopicPartition]int32)
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if p.Leader >= 0 {
			leaders[admin.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = p.Leader
		}
	})
	sums, measured := make(map[string]int64), make(map[string]int)
	for at, size := range admin.PartitionSizes(ctx, client, leaders) {
		sums[at.Topic] += size.Bytes
		measured[at.Topic]++
	}
	sizes := make(map[string]*int64)
	for name, sum := range sums {
		if measured[name] == len(topics[name].Partitions) {
			sizes[name] = &sum
		}
	}
	return sizes
}

func printTopics(env *command.Env, list []listedTopic, flags *listFlags) error {
	if flags.output.JSON() {
		return display.PrintJSON(env.Stdout, list)
	}
	columns := []string{"NAME", "PARTITIONS", "REPLICAS"}
	if flags.size {
		columns = append(columns, "SIZE")
	}
	tab := display.NewTable(env.Stdout, columns...)
	for _, t := range list {
		cells := []any{t.Name, t.Partitions, t.Replicas, display.BytesText(t.SizeBytes)}
		tab.Row(cells[:len(columns)]...)
	}
	return tab.Flush()
}
