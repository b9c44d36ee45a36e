package partitioncmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/reassign"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// manualMove is one run of partition move.
type manualMove struct {
	reassign.Flags
	to       []int32
	throttle command.ByteRate // 0 for none
	yes      bool
	set      kadm.TopicsSet
}

func partitionMove(env *command.Env) *cobra.Command {
	c, to := manualMove{Flags: reassign.Flags{Client: remote.Brokers{Env: env}}}, []string(nil)
	cmd := &cobra.Command{
		Use:   "move TOPIC[:PARTITION]...",
		Short: "Move partitions to the brokers that you choose",
		Long: `Give partitions the replicas in --to, and wait until they have them. The first is the preferred leader. An old
replica is dropped only when the new ones are in sync. Moldau's balancer leaves such a partition alone afterwards.
If --to has fewer replicas than a partition has now, the command warns, and on a terminal it asks first.

--throttle sets Kafka's replication throttle for these partitions. The command removes their throttle when the
moves have finished or are cancelled. The moves go on after --no-wait or an interruption, and so does the
throttle: run the command again to wait and remove it. This command also works with Apache Kafka.`,
		Example: "  moldau partition move orders:0 --to 4,2,3 --throttle 50MiB\n  moldau partition move orders:0 --cancel",
		Args:    command.Args(1, -1, "at least one TOPIC[:PARTITION]"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) (err error) {
			if c.to, err = command.ParseNodeIDs(to); err != nil {
				return err
			}
			if len(c.to) == 0 && !c.Cancel {
				return command.Usagef("give the new replicas with --to, or --cancel")
			}
			return reassign.WithClient(cmd.Context(), &c.Client, func(m *reassign.Client) error { return c.run(cmd.Context(), m, args) })
		}),
	}
	c.Add(cmd, "cancel the moves of these partitions")
	cmd.ValidArgsFunction = c.Client.CompleteTopics
	cmd.Flags().StringSliceVar(&to, "to", nil, "the new replicas: broker ids, separated by commas")
	cmd.Flags().Var(&c.throttle, "throttle", "limit the copying to this many bytes per second and broker, such as 50MiB")
	cmd.Flags().BoolVarP(&c.yes, "yes", "y", false, "do not ask on a terminal before lowering the number of replicas")
	_ = cmd.RegisterFlagCompletionFunc("to", c.Client.CompleteBrokers)
	return cmd
}

func (c *manualMove) run(ctx context.Context, m *reassign.Client, args []string) error {
	err := m.Request(ctx, func(ctx context.Context, adm *kadm.Client) (err error) {
		c.set, err = partitionsOf(ctx, adm, args)
		return err
	})
	if err != nil {
		return err
	}
	job := reassign.Job{
		InScope: func(mv admin.Move) bool { return c.set.Lookup(mv.Topic, mv.Partition) },
		Reached: func(topic string, partition int32, replicas []int32) bool {
			return !c.set.Lookup(topic, partition) || slices.Equal(replicas, c.to)
		},
		Finish: func(ctx context.Context, m *reassign.Client) (string, error) {
			return "", unthrottle(ctx, m, c.set, c.throttle > 0)
		},
		CancelWith: "moldau partition move " + strings.Join(args, " ") + " --cancel",
	}
	moves, err := m.List(ctx, job.InScope)
	if err == nil {
		moves, err = c.wanted(ctx, m, moves)
	}
	if err == nil && !c.Cancel {
		err = c.confirmFewerReplicas(ctx, m.Env, moves)
	}
	if err != nil {
		return err
	}
	admin.MeasureMoves(ctx, m.Kafka, moves)
	if !c.DryRun {
		if err := c.submit(ctx, m, moves, job); err != nil {
			return reassign.ExplainInterrupt(ctx, err, "the command may have taken effect; check with moldau partition moves")
		}
	}
	if !c.DryRun && c.NoWait && c.throttle > 0 && len(moves) > 0 {
		fmt.Fprintln(m.Env.Stderr, "the throttle stays until you run this command again without --no-wait, or cancel the moves")
	}
	return c.Follow(ctx, m, moves, job)
}

// confirmFewerReplicas warns of moves that lower a replication factor. A script goes on, as it always has.
func (c *manualMove) confirmFewerReplicas(ctx context.Context, env *command.Env, moves []admin.Move) error {
	fewer := slices.DeleteFunc(slices.Clone(moves), func(m admin.Move) bool { return len(m.To) >= len(m.From) })
	if len(fewer) == 0 {
		return nil
	}
	risk := "which outlast fewer failures"
	if len(c.to) == 1 {
		risk = "which is unavailable while its broker is down, and lost with its disk"
	}
	fmt.Fprintf(env.Stderr, "warning: --to names all replicas, so %s would go from %d replicas to %d, %s\n",
		prose.FirstNames(fewer), len(fewer[0].From), len(c.to), risk)
	if c.yes || c.DryRun {
		return nil
	}
	return env.Confirm(ctx, "Delete the other replicas?")
}

// wanted returns the moves to start or to cancel, given those that are under way.
func (c *manualMove) wanted(ctx context.Context, m *reassign.Client, underWay []admin.Move) ([]admin.Move, error) {
	topics, err := m.Topics(ctx)
	if err != nil {
		return nil, err
	}
	current, moving := map[string][]int32{}, map[string]bool{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			current[admin.Move{Topic: admin.TopicName(t), Partition: p.Partition}.String()] = p.Replicas
		}
	}
	for _, mv := range underWay {
		current[mv.String()], moving[mv.String()] = mv.From, true
	}
	var moves []admin.Move
	for _, t := range c.set.Sorted() {
		for _, partition := range t.Partitions {
			mv := admin.Move{Topic: t.Topic, Partition: partition, To: c.to, Started: true}
			if mv.From = current[mv.String()]; mv.From == nil {
				return nil, fmt.Errorf("partition %s:%d does not exist; list partitions with moldau partition ls", t.Topic, partition)
			}
			if moving[mv.String()] || !slices.Equal(mv.From, mv.To) {
				moves = append(moves, mv)
			}
		}
	}
	if c.Cancel {
		return underWay, nil
	}
	return moves, nil
}

// submit starts or cancels the moves. The throttle comes first, so that nothing is copied without it.
func (c *manualMove) submit(ctx context.Context, m *reassign.Client, moves []admin.Move, job reassign.Job) error {
	if c.throttle > 0 && !c.Cancel {
		if err := setThrottle(ctx, m, moves, c.throttle); err != nil {
			return errors.Join(err, unthrottle(ctx, m, c.set, true))
		}
	}
	var req kadm.AlterPartitionAssignmentsReq
	c.set.Each(func(topic string, partition int32) {
		if c.Cancel {
			req.CancelAssign(topic, partition)
		} else {
			req.Assign(topic, partition, c.to) // also if it is there already, which pins it
		}
	})
	var results kadm.AlterPartitionAssignmentsResponses
	err := m.Request(ctx, func(ctx context.Context, adm *kadm.Client) (err error) {
		results, err = adm.AlterPartitionAssignments(ctx, req)
		return err
	})
	if err != nil {
		return fmt.Errorf("reassigning the partitions: %w", err)
	}
	err = refusedMoves(results.Sorted(), job.CancelWith)
	if err != nil && c.throttle > 0 || c.Cancel && c.NoWait {
		err = errors.Join(err, unthrottle(ctx, m, c.set, c.throttle > 0))
	}
	return err
}

// refusedMoves returns an error with the first reason if the controller refused any partition.
func refusedMoves(results []kadm.AlterPartitionAssignmentsResponse, cancelWith string) error {
	refused := slices.DeleteFunc(slices.Clone(results), func(r kadm.AlterPartitionAssignmentsResponse) bool {
		return r.Err == nil || errors.Is(r.Err, kerr.NoReassignmentInProgress)
	})
	if len(refused) == 0 {
		return nil
	}
	r := refused[0]
	err := fmt.Errorf("partition %s:%d: %s (%s)", r.Topic, r.Partition, cmp.Or(r.ErrMessage, "rejected"), admin.ErrorName(r.Err))
	if len(refused) < len(results) {
		return fmt.Errorf("%w; %d of %d partitions were rejected, and the moves of the others go on; cancel them with %s", err, len(refused), len(results), cancelWith)
	}
	return err
}

func partitionMoves(env *command.Env) *cobra.Command {
	client, output, wait := remote.Brokers{Env: env}, command.OutputFlag{}, false
	cmd := &cobra.Command{
		Use:   "moves [TOPIC...]",
		Short: "List the moves that are under way or queued",
		Args:  command.Args(0, -1, ""),
		RunE: command.Run(func(cmd *cobra.Command, topics []string) error {
			ctx := cmd.Context()
			inScope := func(m admin.Move) bool { return len(topics) == 0 || slices.Contains(topics, m.Topic) }
			return reassign.WithClient(ctx, &client, func(m *reassign.Client) error {
				if err := checkTopics(ctx, m, topics); err != nil {
					return err
				}
				if wait {
					if err := m.Wait(ctx, nil, inScope); err != nil {
						return reassign.ExplainInterrupt(ctx, err, "the moves go on; cancel them with moldau cluster balance --cancel or moldau partition move --cancel")
					}
					return printMoves(env, nil, &output)
				}
				moves, err := m.List(ctx, inScope)
				if err != nil {
					return err
				}
				admin.MeasureMoves(ctx, m.Kafka, moves)
				if count := admin.CountDirMoves(ctx, m.Kafka); count > 0 {
					fmt.Fprintf(env.Stderr, "not listed here: %s between the disks of one broker; see moldau disk ls\n", prose.Count(count, "move"))
				}
				return printMoves(env, moves, &output)
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.CompleteTopics
	cmd.Flags().BoolVar(&wait, "wait", false, "show progress until no move is left")
	return cmd
}

// checkTopics returns an error if one of the topics does not exist.
func checkTopics(ctx context.Context, m *reassign.Client, topics []string) error {
	if len(topics) == 0 {
		return nil
	}
	return m.Request(ctx, func(ctx context.Context, _ *kadm.Client) error {
		found, err := admin.FetchTopics(ctx, m.Kafka, topics)
		for _, t := range found {
			if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
				return admin.TopicError(admin.TopicName(t), err, "")
			}
		}
		return err
	})
}

func printMoves(env *command.Env, moves []admin.Move, output *command.OutputFlag) error {
	if output.JSON() {
		return display.PrintJSON(env.Stdout, append([]admin.Move{}, moves...))
	}
	if len(moves) == 0 {
		fmt.Fprintln(env.Stdout, "No moves are under way.")
		return nil
	}
	tab := display.NewTable(env.Stdout, "TOPIC", "PARTITION", "FROM", "TO", "BY", "LEFT", "STATE")
	for _, m := range moves {
		by, state := "operator", "copying"
		if m.Planned {
			by = "balancer"
		}
		if m.Reason != "" {
			by += " (" + m.Reason + ")"
		}
		if m.Blocked != "" {
			state = "blocked: " + m.Blocked
		} else if !m.Started {
			state = "queued"
		}
		tab.Row(m.Topic, m.Partition, prose.Nodes(m.From), prose.Nodes(m.To), by, prose.Bytes(m.BytesLeft), state)
	}
	return tab.Flush()
}
