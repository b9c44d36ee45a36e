package topiccmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/configcmd"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// describedTopic is one element of topic describe -o json.
type describedTopic struct {
	Name       string               `json:"name"`
	ID         string               `json:"id"`
	Internal   bool                 `json:"internal"`
	Partitions []describedPartition `json:"partitions"`
	Configs    []describedConfig    `json:"configs"`
	Durability string               `json:"durability"`
	Promises   []promise            `json:"promises"`
	Compaction *compaction          `json:"compaction,omitempty"`
	Link       *describedLink       `json:"link,omitempty"`
}

type describedPartition struct {
	Partition   int32   `json:"partition"`
	Leader      int32   `json:"leader"` // -1 for none
	LeaderEpoch int32   `json:"leader_epoch"`
	Replicas    []int32 `json:"replicas"`
	ISR         []int32 `json:"isr"`
	Offline     []int32 `json:"offline"`
	Adding      []int32 `json:"adding,omitempty"` // the replicas that a move is adding

	// These are nil if the leader does not report them.
	StartOffset *int64 `json:"start_offset"`
	EndOffset   *int64 `json:"end_offset"` // the high watermark
	SizeBytes   *int64 `json:"size_bytes"` // of the leader's log, with the records that are only in the bucket

	Tiering *admin.Tiering `json:"tiering,omitempty"`
}

type describedConfig struct {
	Name   string  `json:"name"`
	Value  *string `json:"value"`
	Source string  `json:"source"`
}

func topicDescribe(env *command.Env) *cobra.Command {
	client, output, all := remote.Brokers{Env: env}, command.OutputFlag{}, false
	cmd := &cobra.Command{
		Use:   "describe NAME...",
		Short: "Show the partitions, offsets, sizes, tiering, configs, durability guarantees and compaction of topics",
		Args:  command.Args(1, -1, "at least one topic"),
		RunE: command.Run(func(cmd *cobra.Command, names []string) error {
			return client.WithClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				topics, err := describeTopics(ctx, kadm.NewClient(client), names, all)
				if len(topics) > 0 {
					describeLinks(ctx, env, client, topics)
					measureTopics(ctx, env, client, topics)
					err = errors.Join(err, printDescribed(env, topics, &output))
				}
				return err
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.CompleteTopics
	cmd.Flags().BoolVarP(&all, "all", "a", false, "include configs that have their default value")
	return cmd
}

// describeTopics returns those topics that can be described, and the errors of the others.
func describeTopics(ctx context.Context, adm *kadm.Client, names []string, all bool) ([]describedTopic, error) {
	details, err := adm.ListTopics(ctx, names...)
	if err != nil {
		return nil, fmt.Errorf("reading metadata: %w", err)
	}
	var errs []error
	var found []string
	for _, name := range names {
		if d := details[name]; d.Err != nil {
			errs = append(errs, admin.TopicError(name, d.Err, ""))
		} else {
			found = append(found, name)
		}
	}
	if len(found) == 0 {
		return nil, errors.Join(errs...)
	}
	configs, err := adm.DescribeTopicConfigs(ctx, found...)
	if err != nil {
		return nil, errors.Join(append(errs, fmt.Errorf("reading configs: %w", err))...)
	}
	moving := describeMoves(ctx, adm, details)
	var topics []describedTopic
	for _, name := range found {
		c, err := configs.On(name, nil)
		if err == nil {
			err = c.Err
		}
		if err != nil {
			errs = append(errs, admin.TopicError(name, err, c.ErrMessage))
			continue
		}
		topics = append(topics, describeTopic(details[name], c.Configs, moving[name], all))
	}
	return topics, errors.Join(errs...)
}

// measureTopics fills in offsets and sizes. A topic is described also
// when its leaders cannot be reached, so that is only a warning.
func measureTopics(ctx context.Context, env *command.Env, client *kgo.Client, topics []describedTopic) {
	leaders := make(map[admin.TopicPartition]int32)
	for _, t := range topics {
		for _, part := range t.Partitions {
			leaders[admin.TopicPartition{Topic: t.Name, Partition: part.Partition}] = part.Leader
		}
	}
	ranges, sizes, err := admin.MeasurePartitions(ctx, client, leaders)
	if err != nil {
		fmt.Fprintf(env.Stderr, "warning: %s\n", display.SafeText(err.Error()))
	}
	for _, t := range topics {
		for i := range t.Partitions {
			part := &t.Partitions[i]
			at := admin.TopicPartition{Topic: t.Name, Partition: part.Partition}
			if r, ok := ranges[at]; ok {
				part.StartOffset, part.EndOffset = &r.Start, &r.End
			}
			if size, ok := sizes[at]; ok {
				part.SizeBytes = &size.Bytes
				part.Tiering = size.Tiering
			}
		}
		warnOfLocalSize(env, &t)
	}
}

// describeMoves returns the moves of the partitions that have a replica out of sync, or none if
// the controller does not respond promptly.
func describeMoves(ctx context.Context, adm *kadm.Client, topics kadm.TopicDetails) kadm.ListPartitionReassignmentsResponses {
	var set kadm.TopicsSet
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if len(p.ISR) < len(p.Replicas) {
			set.Add(p.Topic, p.Partition)
		}
	})
	ctx, cancel := context.WithTimeout(ctx, admin.AdditionsPatience(ctx))
	defer cancel()
	moving, _ := adm.ListPartitionReassignments(ctx, set)
	return moving
}

// replicationFactor returns the lowest of any partition, without the replicas that are being added.
func replicationFactor(d kadm.TopicDetail, moving map[int32]kadm.ListPartitionReassignmentsResponse) (factor int) {
	for _, p := range d.Partitions {
		if n := len(admin.Except(p.Replicas, moving[p.Partition].AddingReplicas)); factor == 0 || n < factor {
			factor = n
		}
	}
	return factor
}

func describeTopic(d kadm.TopicDetail, configs []kadm.Config, moving map[int32]kadm.ListPartitionReassignmentsResponse, all bool) describedTopic {
	t := describedTopic{Name: d.Topic, ID: admin.UUIDText(d.ID), Internal: d.IsInternal, Configs: []describedConfig{}}
	factor := replicationFactor(d, moving)
	for _, p := range d.Partitions.Sorted() {
		adding := moving[p.Partition].AddingReplicas
		t.Partitions = append(t.Partitions, describedPartition{Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch,
			Replicas: admin.OrEmpty(p.Replicas), ISR: admin.OrEmpty(p.ISR), Offline: admin.OrEmpty(p.OfflineReplicas), Adding: adding})
	}
	values := make(map[string]string)
	for _, c := range configs {
		values[c.Key] = c.MaybeValue()
		if all || c.Source != kmsg.ConfigSourceDefaultConfig {
			t.Configs = append(t.Configs, describedConfig{c.Key, c.Value, c.Source.String()})
		}
	}
	t.Durability = durability(values)
	t.Promises = promises(values, factor)
	t.Compaction = compactionOf(values)
	return t
}

func printDescribed(env *command.Env, topics []describedTopic, output *command.OutputFlag) error {
	if output.JSON() {
		return display.PrintJSON(env.Stdout, topics)
	}
	for i := range topics {
		if i > 0 {
			fmt.Fprintln(env.Stdout)
		}
		if err := printDescribedTopic(env, &topics[i]); err != nil {
			return err
		}
	}
	return nil
}

func printDescribedTopic(env *command.Env, t *describedTopic) error {
	fmt.Fprintf(env.Stdout, "Topic %s, id %s\n\n", t.Name, t.ID)
	printLink(env, t.Link)
	tab := display.NewTable(env.Stdout, "PARTITION", "LEADER", "REPLICAS", "IN SYNC", "START", "END", "SIZE")
	for _, part := range t.Partitions {
		leader := "none"
		if part.Leader >= 0 {
			leader = fmt.Sprint(part.Leader)
		}
		tab.Row(part.Partition, leader, display.ReplicaList(part.Replicas, part.Adding), prose.Nodes(part.ISR), display.NumberText(part.StartOffset), display.NumberText(part.EndOffset), display.BytesText(part.SizeBytes))
	}
	if err := tab.Flush(); err != nil {
		return err
	}
	if err := printTiering(env, t.Partitions); err != nil {
		return err
	}
	fmt.Fprintln(env.Stdout)
	if len(t.Configs) == 0 {
		fmt.Fprintln(env.Stdout, "All configs have their default values; -a shows them.")
	} else {
		tab = display.NewTable(env.Stdout, "CONFIG", "VALUE", "SET BY")
		for _, c := range t.Configs {
			value := "(hidden)"
			if c.Value != nil {
				value = *c.Value
			}
			tab.Row(c.Name, value, configcmd.SourceText(c.Source))
		}
		if err := tab.Flush(); err != nil {
			return err
		}
	}
	fmt.Fprintf(env.Stdout, "\nDurability guarantees (ack.durability %s):\n", t.Durability)
	tab = display.NewTable(env.Stdout, "ACKS", "ACKNOWLEDGED WHEN", "SURVIVES")
	tab.WrapInPipes()
	for _, row := range t.Promises {
		tab.Row(row.Acks, row.Answered, row.Survives)
	}
	if err := tab.Flush(); err != nil || t.Compaction == nil {
		return err
	}
	fmt.Fprintln(env.Stdout, "\nCompaction:")
	tab = display.NewTable(env.Stdout, "KEEPS", "CLEANED WHEN", "TOMBSTONES")
	tab.WrapInPipes()
	tab.Row(t.Compaction.Keeps, t.Compaction.Cleaned, t.Compaction.Tombstones)
	return tab.Flush()
}
