package topiccmd

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// printTiering prints the section of topic describe on tiered storage, if the leaders report any.
func printTiering(env *command.Env, partitions []describedPartition) error {
	tiered := slices.DeleteFunc(slices.Clone(partitions), func(p describedPartition) bool { return p.Tiering == nil })
	if len(tiered) == 0 {
		return nil
	}
	fmt.Fprintln(env.Stdout, "\nTiered storage:")
	tab := display.NewTable(env.Stdout, "PARTITION", "STATE", "LOCAL START", "UPLOADED END", "LOCAL", "REMOTE", "OBJECTS", "WAITING")
	for _, p := range tiered {
		t := p.Tiering
		tab.Row(p.Partition, tieringStateText(t), t.LocalStartOffset, t.UploadedEndOffset, prose.Bytes(t.LocalBytes), prose.Bytes(t.RemoteBytes),
			t.RemoteObjects, waitingText(t))
	}
	if err := tab.Flush(); err != nil {
		return err
	}
	display.PrintProblems(env.Stdout, "", tieringProblems(tiered))
	return nil
}

func tieringStateText(t *admin.Tiering) string {
	text := t.State
	if t.BackfillPercent != nil {
		text += fmt.Sprintf(" %.0f%%", math.Floor(*t.BackfillPercent))
	}
	if t.Lost {
		text += ", lost"
	}
	if t.Held {
		text += ", held"
	}
	if t.Problem != nil {
		text += ", failing"
	}
	return text
}

func waitingText(t *admin.Tiering) string {
	if t.WaitingBytes == 0 {
		return "-"
	}
	return fmt.Sprintf("%s, %s old", prose.Bytes(t.WaitingBytes), prose.Duration(time.Duration(t.WaitingAgeSeconds*float64(time.Second))))
}

// tieringProblems returns each problem once, with the partitions that have it.
func tieringProblems(tiered []describedPartition) []admin.Problem {
	var problems []admin.Problem
	numbers := make(map[admin.Problem][]int32)
	for _, p := range tiered {
		if problem := p.Tiering.Problem; problem != nil {
			if numbers[*problem] == nil {
				problems = append(problems, *problem)
			}
			numbers[*problem] = append(numbers[*problem], p.Partition)
		}
	}
	for i, p := range problems {
		noun := "partitions"
		if len(numbers[p]) == 1 {
			noun = "partition"
		}
		problems[i].What = fmt.Sprintf("%s %s: %s", noun, prose.FirstNames(numbers[p]), p.What)
	}
	return problems
}

// warnOfLocalSize warns if a tiered topic has a size, but no report from the leader on the bucket.
func warnOfLocalSize(env *command.Env, t *describedTopic) {
	tiered := slices.ContainsFunc(t.Configs, func(c describedConfig) bool { return c.Name == admin.TieredConfig && admin.IsTrue(c.Value) })
	if tiered && slices.ContainsFunc(t.Partitions, func(p describedPartition) bool { return p.SizeBytes != nil && p.Tiering == nil }) {
		fmt.Fprintf(env.Stderr, "warning: the size of topic %q leaves out its records in remote storage, which its brokers do not report\n", t.Name)
	}
}

// noteRemoteRecords says, before the question of topic rm, what the topics have in the bucket. It
// ignores errors, which the deletion reports.
func noteRemoteRecords(ctx context.Context, brokers *remote.Brokers, topics []string) {
	_ = brokers.WithClient(ctx, func(ctx context.Context, client *kgo.Client) error {
		for _, topic := range topics {
			if usage, _ := admin.DescribeRemoteUsage(ctx, client, topic); usage != nil {
				fmt.Fprintf(brokers.Env.Stderr, "Topic %q is tiered: this also deletes %s.\n", topic, usage)
			}
		}
		return nil
	})
}
