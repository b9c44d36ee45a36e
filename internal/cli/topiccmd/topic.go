package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/client/admin"
)

func (p *Program) topic() *cobra.Command {
	return group("topic", "List, create, describe, alter, trim, remove and adopt topics",
		p.topicList(), p.topicCreate(), p.topicDescribe(), p.topicAlter(), p.topicTrim(), p.topicRemove(), p.topicAdopt())
}

// createFlags are those of topic create.
type createFlags struct {
	partitions  int32
	replicas    int16
	configs     []string
	ifNotExists bool
	dryRun      bool
}

func (p *Program) topicCreate() *cobra.Command {
	client, output, flags := clientFlags{p: p}, outputFlag{}, createFlags{}
	cmd := &cobra.Command{
		Use:   "create NAME...",
		Short: "Create topics",
		Long: `Create topics. Each replica of a partition is placed on a different broker. With three replicas,
records acknowledged with acks=all survive the loss of any one broker. moldau topic describe shows
a topic's durability guarantees.`,
		Example: "  moldau topic create orders -p 8 -c retention.ms=7d\n  moldau topic create payments -p 8 -r 3",
		Args:    names(1, -1, "at least one topic"),
		RunE: run(func(cmd *cobra.Command, names []string) error {
			configs, err := keyValues("--config", flags.configs)
			if err != nil {
				return err
			}
			if flags.partitions < 1 && flags.partitions != -1 || flags.replicas < 1 && flags.replicas != -1 {
				return usagef("--partitions and --replicas must be 1 or more, or -1 for the broker's default")
			}
			return client.admin(cmd.Context(), func(ctx context.Context, adm *kadm.Client) error {
				create := adm.CreateTopics
				if flags.dryRun {
					create = adm.ValidateCreateTopics
				}
				created, err := create(ctx, flags.partitions, flags.replicas, configs, names...)
				if err != nil {
					return fmt.Errorf("creating topics: %w", err)
				}
				defer p.warnOfOneReplica(ctx, adm, created.Sorted())
				return p.printCreated(created.Sorted(), &flags, &output)
			})
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.Flags().Int32VarP(&flags.partitions, "partitions", "p", -1, "number of partitions; -1 uses the broker's num.partitions")
	cmd.Flags().Int16VarP(&flags.replicas, "replicas", "r", -1, "replication factor; -1 uses the broker's default.replication.factor")
	cmd.Flags().StringArrayVarP(&flags.configs, "config", "c", nil, "topic config, NAME=VALUE; may be repeated")
	cmd.Flags().BoolVar(&flags.ifNotExists, "if-not-exists", false, "do not fail if a topic already exists")
	cmd.Flags().BoolVar(&flags.dryRun, "dry-run", false, "validate the request without creating anything")
	return cmd
}

// warnOfOneReplica warns of new topics that are not replicated although the cluster has the brokers.
func (p *Program) warnOfOneReplica(ctx context.Context, adm *kadm.Client, topics []kadm.CreateTopicResponse) {
	topics = slices.DeleteFunc(topics, func(t kadm.CreateTopicResponse) bool { return t.Err != nil || t.ReplicationFactor != 1 })
	if len(topics) == 0 {
		return
	}
	brokers, err := adm.ListBrokers(ctx)
	if err != nil || len(brokers) < 2 {
		return // the topics exist either way, and cluster health warns too
	}
	for _, t := range topics {
		fmt.Fprintf(p.Stderr, "warning: topic %q has one replica on a cluster of %d brokers: a partition is unavailable while its broker is down, "+
			"and is lost with that broker's disk; run moldau topic alter %s -r %d\n", t.Topic, len(brokers), t.Topic, min(len(brokers), 3))
	}
}

// keyValues reads configs that are given as NAME=VALUE, and converts their units.
func keyValues(flag string, args []string) (map[string]*string, error) {
	m := make(map[string]*string)
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		if !ok || name == "" {
			return nil, usagef("%s %s: write it as NAME=VALUE", flag, arg)
		}
		if _, twice := m[name]; twice {
			return nil, usagef("%s %s: %s is given twice", flag, arg, name)
		}
		m[name] = &value
	}
	if err := settings.ConvertUnits(m); err != nil {
		return nil, err // not one of usage, like a value that the broker rejects
	}
	return m, nil
}

// createdTopic is one element of topic create -o json.
type createdTopic struct {
	Name       string `json:"name"`
	ID         string `json:"id,omitempty"` // this and the next two only where it was created
	Partitions int32  `json:"partitions,omitempty"`
	Replicas   int16  `json:"replicas,omitempty"`
	Existed    bool   `json:"existed"`
}

func (p *Program) printCreated(topics []kadm.CreateTopicResponse, flags *createFlags, output *outputFlag) error {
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
	if output.json() {
		errs = append(errs, printJSON(p.Stdout, list))
	} else if len(list) > 0 {
		tab := newTable(p.Stdout, "NAME", "PARTITIONS", "REPLICAS", "RESULT")
		for _, t := range list {
			result := "created"
			switch {
			case t.Existed:
				tab.row(t.Name, "-", "-", "already exists")
				continue
			case flags.dryRun:
				result = "would be created"
			}
			tab.row(t.Name, t.Partitions, t.Replicas, result)
		}
		errs = append(errs, tab.flush())
	}
	return errors.Join(errs...)
}

func (p *Program) topicRemove() *cobra.Command {
	client, output, ifExists := clientFlags{p: p}, outputFlag{}, false
	cmd := &cobra.Command{
		Use:     "rm NAME...",
		Aliases: []string{"delete"},
		Short:   "Delete topics and all their records",
		Args:    names(1, -1, "at least one topic"),
		RunE: run(func(cmd *cobra.Command, names []string) error {
			return client.admin(cmd.Context(), func(ctx context.Context, adm *kadm.Client) error {
				deleted, err := adm.DeleteTopics(ctx, names...)
				if err != nil {
					return fmt.Errorf("deleting topics: %w", err)
				}
				return p.printDeleted(deleted, ifExists, &output)
			})
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.completeTopics
	cmd.Flags().BoolVar(&ifExists, "if-exists", false, "do not fail if a topic does not exist")
	return p.askToDelete(cmd, "topic", "with all records")
}

// deletedTopic is one element of topic rm -o json.
type deletedTopic struct {
	Name    string `json:"name"`
	Existed bool   `json:"existed"`
}

func (p *Program) printDeleted(topics kadm.DeleteTopicResponses, ifExists bool, output *outputFlag) error {
	var errs []error
	list := []deletedTopic{}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		t := topics[name]
		missing := errors.Is(t.Err, kerr.UnknownTopicOrPartition)
		if t.Err != nil && !(missing && ifExists) {
			errs = append(errs, admin.TopicError(name, t.Err, t.ErrMessage))
			continue
		}
		list = append(list, deletedTopic{name, !missing})
	}
	if output.json() {
		errs = append(errs, printJSON(p.Stdout, list))
	} else if len(list) > 0 {
		tab := newTable(p.Stdout, "NAME", "RESULT")
		for _, t := range list {
			result := "deleted"
			if !t.Existed {
				result = "does not exist"
			}
			tab.row(t.Name, result)
		}
		errs = append(errs, tab.flush())
	}
	return errors.Join(errs...)
}
