package partitioncmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/reassign"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// NewCommand returns the command moldau partition.
func NewCommand(env *command.Env) *cobra.Command {
	return command.Group("partition", "List and move partitions, and elect their leaders",
		partitionList(env), partitionLeader(env), partitionMove(env), partitionMoves(env), partitionAside(env))
}

// listedPartition is one element of partition ls -o json.
type listedPartition struct {
	Topic       string  `json:"topic"`
	Partition   int32   `json:"partition"`
	Leader      int32   `json:"leader"` // -1 for none
	LeaderEpoch int32   `json:"leader_epoch"`
	Replicas    []int32 `json:"replicas"` // the first is the preferred leader
	ISR         []int32 `json:"isr"`
	ELR         []int32 `json:"elr"` // of those not in sync, who has all that is committed (KIP-966)
	LastELR     []int32 `json:"last_known_elr"`
	Adding      []int32 `json:"adding,omitempty"` // the replicas that a move is still copying
}

// partitionFilter says which partitions are listed: those for which one of the conditions that are set holds, or all.
type partitionFilter struct {
	underReplicated, leaderless, notPreferred bool

	inLeaderRacks []int32 // the brokers in preferred.leader.racks
}

func (f *partitionFilter) takes(p *listedPartition) bool {
	if !f.underReplicated && !f.leaderless && !f.notPreferred {
		return true
	}
	replicas := admin.Except(p.Replicas, p.Adding)
	preferred := slices.IndexFunc(replicas, func(id int32) bool { return slices.Contains(f.inLeaderRacks, id) })
	return f.underReplicated && len(p.ISR) < len(replicas) ||
		f.leaderless && p.Leader < 0 ||
		f.notPreferred && len(replicas) > 0 && p.Leader != replicas[max(0, preferred)]
}

// brokersInLeaderRacks returns the brokers whose rack is in preferred.leader.racks.
func brokersInLeaderRacks(ctx context.Context, adm *kadm.Client) (in []int32, err error) {
	brokers, err := adm.ListBrokers(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing the brokers: %w", err)
	}
	brokers = slices.DeleteFunc(brokers, func(b kadm.BrokerDetail) bool { return b.Rack == nil })
	if len(brokers) == 0 {
		return nil, nil
	}
	described, err := adm.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
	if err != nil || len(described) == 0 {
		return nil, fmt.Errorf("reading preferred.leader.racks from broker %d: %w", brokers[0].NodeID, err)
	}
	var racks []string
	for _, c := range described[0].Configs {
		if c.Key == "preferred.leader.racks" {
			racks = strings.Split(c.MaybeValue(), ",")
		}
	}
	for _, b := range brokers {
		if slices.ContainsFunc(racks, func(rack string) bool { return strings.TrimSpace(rack) == *b.Rack }) {
			in = append(in, b.NodeID)
		}
	}
	return in, nil
}

func partitionList(env *command.Env) *cobra.Command {
	client, output, filter, internal := remote.Brokers{Env: env}, command.OutputFlag{}, partitionFilter{}, false
	cmd := &cobra.Command{
		Use:     "ls [TOPIC...]",
		Aliases: []string{"list"},
		Short:   "List partitions with their leaders, replicas and in-sync replicas",
		Long: `List the partitions of the named topics, or of all topics. A partition is listed if it matches any filter.

ELR are the eligible leader replicas: they are out of sync but have all committed records, so one of
them can become the leader if no replica is in sync.`,
		Example: "  moldau partition ls --under-replicated --leaderless",
		Args:    command.Args(0, -1, ""),
		RunE: command.Run(func(cmd *cobra.Command, names []string) error {
			return client.WithSeed(cmd.Context(), func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) (err error) {
				if filter.notPreferred {
					if filter.inLeaderRacks, err = brokersInLeaderRacks(ctx, kadm.NewClient(client)); err != nil {
						return err
					}
				}
				all, err := describeMovingPartitions(ctx, broker, names, internal)
				list := []listedPartition{}
				for i := range all {
					if filter.takes(&all[i]) {
						list = append(list, all[i])
					}
				}
				if len(all) > 0 || err == nil {
					err = errors.Join(err, printPartitions(env, list, &output))
				}
				return err
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.CompleteTopics
	cmd.Flags().BoolVar(&filter.underReplicated, "under-replicated", false, "list partitions with out-of-sync replicas")
	cmd.Flags().BoolVar(&filter.leaderless, "leaderless", false, "list partitions without a leader")
	cmd.Flags().BoolVar(&filter.notPreferred, "not-preferred", false, "list partitions that are not led by their preferred replica")
	cmd.Flags().BoolVar(&internal, "internal", false, "include internal topics")
	return cmd
}

// describeMovingPartitions is describePartitions with the replicas that moves are adding.
func describeMovingPartitions(ctx context.Context, broker kmsg.Requestor, names []string, internal bool) ([]listedPartition, error) {
	list, err := describePartitions(ctx, broker, names, internal)
	if !slices.ContainsFunc(list, func(p listedPartition) bool { return len(p.ISR) < len(p.Replicas) }) {
		return list, err
	}
	adding := admin.ListAdditions(ctx, broker, func() { list, err = describePartitions(ctx, broker, names, internal) })
	for i := range list {
		p := &list[i]
		p.Adding = admin.Except(p.Replicas, admin.Established(p.Replicas, p.ISR, adding.Of(p.Topic, p.Partition)))
	}
	return list, err
}

// describePartitions returns the partitions of the named topics, of all where none is named, and the errors of those that
// cannot be described.
func describePartitions(ctx context.Context, broker kmsg.Requestor, names []string, internal bool) ([]listedPartition, error) {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	var list []listedPartition
	var errs []error
	if len(names) == 0 {
		all, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, broker)
		if err != nil {
			return nil, fmt.Errorf("listing topics: %w", err)
		}
		for _, t := range all.Topics {
			if internal || !t.IsInternal {
				names = append(names, admin.TopicName(t))
			}
		}
	}
	if len(names) == 0 {
		return nil, nil
	}
	names = slices.Clone(names)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		t := kmsg.NewDescribeTopicPartitionsRequestTopic()
		t.Topic = name
		req.Topics = append(req.Topics, t)
	}
	for {
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return list, errors.Join(append(errs, fmt.Errorf("describing partitions: %w", err))...)
		}
		for i := range resp.Topics {
			t := &resp.Topics[i]
			if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
				errs = append(errs, admin.TopicError(*t.Topic, err, ""))
				continue
			}
			for _, p := range t.Partitions {
				list = append(list, listedPartition{*t.Topic, p.Partition, p.LeaderID, p.LeaderEpoch, admin.OrEmpty(p.Replicas), admin.OrEmpty(p.ISR),
					admin.OrEmpty(p.EligibleLeaderReplicas), admin.OrEmpty(p.LastKnownELR), nil})
			}
		}
		next := resp.NextCursor
		if next == nil {
			return list, errors.Join(errs...)
		}
		cursor := kmsg.NewDescribeTopicPartitionsRequestCursor()
		cursor.Topic, cursor.Partition = next.Topic, next.Partition
		req.Cursor = &cursor
	}
}

func printPartitions(env *command.Env, list []listedPartition, output *command.OutputFlag) error {
	if output.JSON() {
		return display.PrintJSON(env.Stdout, list)
	}
	tab := display.NewTable(env.Stdout, "TOPIC", "PARTITION", "LEADER", "EPOCH", "REPLICAS", "IN SYNC", "ELR")
	for i := range list {
		l := &list[i]
		tab.Row(l.Topic, l.Partition, leaderWord(l.Leader), l.LeaderEpoch, display.ReplicaList(l.Replicas, l.Adding), prose.Nodes(l.ISR), prose.Nodes(l.ELR))
	}
	return tab.Flush()
}

func leaderWord(leader int32) string {
	if leader < 0 {
		return "none"
	}
	return strconv.Itoa(int(leader))
}

// electedPartition is one element of partition leader -o json.
type electedPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Elected   bool   `json:"elected"` // false where the preferred replica led already
}

func partitionLeader(env *command.Env) *cobra.Command {
	client, output, all := remote.Brokers{Env: env}, command.OutputFlag{}, false
	unclean, yes := false, false
	cmd := &cobra.Command{
		Use:   "leader TOPIC[:PARTITION]...",
		Short: "Elect the preferred leaders of partitions, or any leader for those that have none",
		Long: `Elect the preferred replica as the leader of each partition if it is in sync. That is the first in the replica
list, or the first in preferred.leader.racks. The cluster also does this periodically (auto.leader.rebalance.enable).` + uncleanHelp,
		Example: "  moldau partition leader orders payments:3\n  moldau partition leader --all\n  moldau partition leader --unclean --all",
		Args:    command.Args(0, -1, ""),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			if all == (len(args) > 0) {
				return command.Usagef("give either at least one TOPIC[:PARTITION] or --all")
			}
			if unclean {
				return (&uncleanElections{Env: env, client: &client, output: &output, yes: yes}).run(cmd.Context(), args)
			}
			return client.WithAdmin(cmd.Context(), func(ctx context.Context, adm *kadm.Client) error {
				set, err := partitionsOf(ctx, adm, args)
				if err != nil {
					return err
				}
				if len(set) == 0 { // which would stand for all
					return printElected(env, nil, &output)
				}
				elected, err := adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, set)
				if err != nil {
					return fmt.Errorf("electing leaders: %w", err)
				}
				return printElected(env, elected, &output)
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.CompleteTopics
	cmd.Flags().BoolVar(&all, "all", false, "elect leaders for the partitions of all topics")
	cmd.Flags().BoolVar(&unclean, "unclean", false, "elect a replica that is not in sync for partitions without a leader, which loses records")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "with --unclean, accept the loss without being asked")
	return cmd
}

// partitionsOf reads TOPIC[:PARTITION] arguments, of which none stands for everything.
func partitionsOf(ctx context.Context, adm *kadm.Client, args []string) (kadm.TopicsSet, error) {
	set := kadm.TopicsSet{}
	var whole []string
	for _, arg := range args {
		at, err := command.ParseSelector(arg)
		switch {
		case err != nil:
			return nil, err
		case at.Partition == admin.AllPartitions:
			whole = append(whole, at.Topic)
		default:
			set.Add(at.Topic, at.Partition)
		}
	}
	if len(args) > 0 && len(whole) == 0 {
		return set, nil
	}
	topics, err := adm.ListTopicsWithInternal(ctx, whole...)
	if err != nil {
		return nil, fmt.Errorf("listing topics: %w", err)
	}
	for _, t := range topics.Sorted() {
		if t.Err != nil {
			return nil, admin.TopicError(t.Topic, t.Err, "")
		}
		for _, p := range t.Partitions {
			set.Add(t.Topic, p.Partition)
		}
	}
	return set, nil
}

func byPartition(a, b kadm.ElectLeadersResult) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

func printElected(env *command.Env, results kadm.ElectLeadersResults, output *command.OutputFlag) error {
	list := []electedPartition{}
	var errs []error
	for _, t := range slices.SortedFunc(reassign.Elections(results), byPartition) {
		switch {
		case t.Err == nil:
			list = append(list, electedPartition{t.Topic, t.Partition, true})
		case errors.Is(t.Err, kerr.ElectionNotNeeded):
			list = append(list, electedPartition{t.Topic, t.Partition, false})
		default:
			errs = append(errs, admin.TopicError(fmt.Sprintf("%s:%d", t.Topic, t.Partition), t.Err, t.ErrMessage))
		}
	}
	if output.JSON() {
		return errors.Join(append(errs, display.PrintJSON(env.Stdout, list))...)
	}
	if len(list) > 0 {
		tab := display.NewTable(env.Stdout, "TOPIC", "PARTITION", "RESULT")
		for _, e := range list {
			result := "preferred leader elected"
			if !e.Elected {
				result = "already led by the preferred replica"
			}
			tab.Row(e.Topic, e.Partition, result)
		}
		errs = append(errs, tab.Flush())
	}
	return errors.Join(errs...)
}
