package topiccmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/configcmd"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// NewCommand returns the command moldau topic.
func NewCommand(env *command.Env) *cobra.Command {
	return command.Group("topic", "List, create, describe, alter, trim, remove, undelete and adopt topics",
		topicList(env), topicCreate(env), topicDescribe(env), topicAlter(env), topicTrim(env), topicRemove(env), topicUndelete(env))
}

// createFlags holds the flags of topic create.
type createFlags struct {
	partitions  int32
	replicas    int16
	configs     []string
	ifNotExists bool
	dryRun      bool
}

func topicCreate(env *command.Env) *cobra.Command {
	client, output, flags := remote.Brokers{Env: env}, command.OutputFlag{}, createFlags{}
	cmd := &cobra.Command{
		Use:   "create NAME...",
		Short: "Create topics",
		Long: `Create topics. Each replica of a partition is placed on a different broker. With three replicas,
records acknowledged with acks=all survive the loss of any one broker. moldau topic describe shows
a topic's durability guarantees.

With remote.storage.enable=true, older records move to the cluster's bucket. retention.ms still says how
long records are kept at all, and local.retention.ms how long they also stay on the brokers' disks.`,
		Example: "  moldau topic create orders -p 8 -c retention.ms=7d\n  moldau topic create payments -p 8 -r 3\n" +
			"  moldau topic create history -c remote.storage.enable=true -c retention.ms=-1 -c local.retention.ms=1d",
		Args: command.Args(1, -1, "at least one topic"),
		RunE: command.Run(func(cmd *cobra.Command, names []string) error {
			configs, err := configcmd.ParseValues("--config", flags.configs)
			if err != nil {
				return err
			}
			if flags.partitions < 1 && flags.partitions != -1 || flags.replicas < 1 && flags.replicas != -1 {
				return command.Usagef("--partitions and --replicas must be 1 or more, or -1 for the broker's default")
			}
			return client.WithAdmin(cmd.Context(), func(ctx context.Context, adm *kadm.Client) error {
				create := adm.CreateTopics
				if flags.dryRun {
					create = adm.ValidateCreateTopics
				}
				created, err := create(ctx, flags.partitions, flags.replicas, configs, names...)
				if err != nil {
					return fmt.Errorf("creating topics: %w", err)
				}
				for _, t := range created.Sorted() {
					if t.Err == nil {
						configcmd.WarnOfLocalRetention(env, t.Topic, admin.IsTrue(configs[admin.TieredConfig]), configs)
					}
				}
				defer warnOfOneReplica(ctx, env, adm, created.Sorted())
				return printCreated(env, created.Sorted(), &flags, &output)
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.Flags().Int32VarP(&flags.partitions, "partitions", "p", -1, "number of partitions; -1 uses the broker's num.partitions")
	cmd.Flags().Int16VarP(&flags.replicas, "replicas", "r", -1, "replication factor; -1 uses the broker's default.replication.factor")
	cmd.Flags().StringArrayVarP(&flags.configs, "config", "c", nil, "topic config, NAME=VALUE; may be repeated")
	cmd.Flags().BoolVar(&flags.ifNotExists, "if-not-exists", false, "do not fail if a topic already exists")
	cmd.Flags().BoolVar(&flags.dryRun, "dry-run", false, "validate the request without creating anything")
	return cmd
}

// warnOfOneReplica warns of new topics that are not replicated although the cluster has the brokers.
func warnOfOneReplica(ctx context.Context, env *command.Env, adm *kadm.Client, topics []kadm.CreateTopicResponse) {
	topics = slices.DeleteFunc(topics, func(t kadm.CreateTopicResponse) bool { return t.Err != nil || t.ReplicationFactor != 1 })
	if len(topics) == 0 {
		return
	}
	brokers, err := adm.ListBrokers(ctx)
	if err != nil || len(brokers) < 2 {
		return // the topics exist either way, and cluster health warns too
	}
	for _, t := range topics {
		fmt.Fprintf(env.Stderr, "warning: topic %q has one replica on a cluster of %d brokers: a partition is unavailable while its broker is down, "+
			"and is lost with that broker's disk; run moldau topic alter %s -r %d\n", t.Topic, len(brokers), t.Topic, min(len(brokers), 3))
	}
}

// createdTopic is one element of topic create -o json.
type createdTopic struct {
	Name       string `json:"name"`
	ID         string `json:"id,omitempty"` // this and the next two only where it was created
	Partitions int32  `json:"partitions,omitempty"`
	Replicas   int16  `json:"replicas,omitempty"`
	Existed    bool   `json:"existed"`
}

func printCreated(env *command.Env, topics []kadm.CreateTopicResponse, flags *createFlags, output *command.OutputFlag) error {
	var errs []error
	list := []createdTopic{}
	for _, t := range topics {
		existed := errors.Is(t.Err, kerr.TopicAlreadyExists)
		if t.Err != nil && !(existed && flags.ifNotExists) {
			errs = append(errs, admin.TopicError(t.Topic, t.Err, t.ErrMessage))
			continue
		}
		c := createdTopic{Name: t.Topic, Existed: existed}
		if !existed {
			c.ID, c.Partitions, c.Replicas = admin.UUIDText(t.ID), t.NumPartitions, t.ReplicationFactor
		}
		list = append(list, c)
	}
	if output.JSON() {
		errs = append(errs, display.PrintJSON(env.Stdout, list))
	} else if len(list) > 0 {
		tab := display.NewTable(env.Stdout, "NAME", "PARTITIONS", "REPLICAS", "RESULT")
		for _, t := range list {
			result := "created"
			switch {
			case t.Existed:
				tab.Row(t.Name, "-", "-", "already exists")
				continue
			case flags.dryRun:
				result = "would be created"
			}
			tab.Row(t.Name, t.Partitions, t.Replicas, result)
		}
		errs = append(errs, tab.Flush())
	}
	return errors.Join(errs...)
}
