package cli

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
	"github.com/moldau/moldau/internal/client/admin"
)

// manualMove is one run of partition move.
type manualMove struct {
	moveFlags
	to       []int32
	throttle byteRate // 0 for none
	yes      bool
	set      kadm.TopicsSet
}

func (p *Program) partitionMove() *cobra.Command {
	c, to := manualMove{moveFlags: moveFlags{client: clientFlags{p: p}}}, []string(nil)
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
		Args:    names(1, -1, "at least one TOPIC[:PARTITION]"),
		RunE: run(func(cmd *cobra.Command, args []string) (err error) {
			if c.to, err = parseNodeIDs(to); err != nil {
				return err
			}
			if len(c.to) == 0 && !c.cancel {
				return usagef("give the new replicas with --to, or --cancel")
			}
			return c.client.moving(cmd.Context(), func(m *mover) error { return c.run(cmd.Context(), m, args) })
		}),
	}
	c.add(cmd, "cancel the moves of these partitions")
	cmd.ValidArgsFunction = c.client.completeTopics
	cmd.Flags().StringSliceVar(&to, "to", nil, "the new replicas: broker ids, separated by commas")
	cmd.Flags().Var(&c.throttle, "throttle", "limit the copying to this many bytes per second and broker, such as 50MiB")
	cmd.Flags().BoolVarP(&c.yes, "yes", "y", false, "do not ask on a terminal before lowering the number of replicas")
	_ = cmd.RegisterFlagCompletionFunc("to", c.client.completeBrokers)
	return cmd
}

func (c *manualMove) run(ctx context.Context, m *mover, args []string) error {
	err := m.request(ctx, func(ctx context.Context, adm *kadm.Client) (err error) {
		c.set, err = partitionsOf(ctx, adm, args)
		return err
	})
	if err != nil {
		return err
	}
	job := moveJob{
		inScope: func(mv admin.Move) bool { return c.set.Lookup(mv.Topic, mv.Partition) },
		reached: func(topic string, partition int32, replicas []int32) bool {
			return !c.set.Lookup(topic, partition) || slices.Equal(replicas, c.to)
		},
		finish: func(ctx context.Context, m *mover) (string, error) {
			return "", m.unthrottle(ctx, c.set, c.throttle > 0)
		},
		cancelWith: "moldau partition move " + strings.Join(args, " ") + " --cancel",
	}
	moves, err := m.list(ctx, job.inScope)
	if err == nil {
		moves, err = c.wanted(ctx, m, moves)
	}
	if err == nil && !c.cancel {
		err = c.confirmFewerReplicas(ctx, m.p, moves)
	}
	if err != nil {
		return err
	}
	admin.MeasureMoves(ctx, m.client, moves)
	if !c.dryRun {
		if err := c.submit(ctx, m, moves, job); err != nil {
			return explainInterrupt(ctx, err, "the command may have taken effect; check with moldau partition moves")
		}
	}
	if !c.dryRun && c.noWait && c.throttle > 0 && len(moves) > 0 {
		fmt.Fprintln(m.p.Stderr, "the throttle stays until you run this command again without --no-wait, or cancel the moves")
	}
	return c.follow(ctx, m, moves, job)
}

// confirmFewerReplicas warns of moves that lower a replication factor. A script goes on, as it always has.
func (c *manualMove) confirmFewerReplicas(ctx context.Context, p *Program, moves []admin.Move) error {
	fewer := slices.DeleteFunc(slices.Clone(moves), func(m admin.Move) bool { return len(m.To) >= len(m.From) })
	if len(fewer) == 0 {
		return nil
	}
	risk := "which outlast fewer failures"
	if len(c.to) == 1 {
		risk = "which is unavailable while its broker is down, and lost with its disk"
	}
	fmt.Fprintf(p.Stderr, "warning: --to names all replicas, so %s would go from %d replicas to %d, %s\n",
		prose.FirstNames(fewer), len(fewer[0].From), len(c.to), risk)
	if c.yes || c.dryRun {
		return nil
	}
	return p.confirm(ctx, "Delete the other replicas?")
}

// wanted returns the moves to start or to cancel, given those that are under way.
func (c *manualMove) wanted(ctx context.Context, m *mover, underWay []admin.Move) ([]admin.Move, error) {
	topics, err := m.topics(ctx)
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
	if c.cancel {
		return underWay, nil
	}
	return moves, nil
}

// submit starts or cancels the moves. The throttle comes first, so that nothing is copied without it.
func (c *manualMove) submit(ctx context.Context, m *mover, moves []admin.Move, job moveJob) error {
	if c.throttle > 0 && !c.cancel {
		if err := m.setThrottle(ctx, moves, c.throttle); err != nil {
			return errors.Join(err, m.unthrottle(ctx, c.set, true))
		}
	}
	var req kadm.AlterPartitionAssignmentsReq
	c.set.Each(func(topic string, partition int32) {
		if c.cancel {
			req.CancelAssign(topic, partition)
		} else {
			req.Assign(topic, partition, c.to) // also if it is there already, which pins it
		}
	})
	var results kadm.AlterPartitionAssignmentsResponses
	err := m.request(ctx, func(ctx context.Context, adm *kadm.Client) (err error) {
		results, err = adm.AlterPartitionAssignments(ctx, req)
		return err
	})
	if err != nil {
		return fmt.Errorf("reassigning the partitions: %w", err)
	}
	err = refusedMoves(results.Sorted(), job.cancelWith)
	if err != nil && c.throttle > 0 || c.cancel && c.noWait {
		err = errors.Join(err, m.unthrottle(ctx, c.set, c.throttle > 0))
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

func (p *Program) partitionMoves() *cobra.Command {
	client, output, wait := clientFlags{p: p}, outputFlag{}, false
	cmd := &cobra.Command{
		Use:   "moves [TOPIC...]",
		Short: "List the moves that are under way or queued",
		Args:  names(0, -1, ""),
		RunE: run(func(cmd *cobra.Command, topics []string) error {
			ctx := cmd.Context()
			inScope := func(m admin.Move) bool { return len(topics) == 0 || slices.Contains(topics, m.Topic) }
			return client.moving(ctx, func(m *mover) error {
				if err := m.checkTopics(ctx, topics); err != nil {
					return err
				}
				if wait {
					if err := m.wait(ctx, nil, inScope); err != nil {
						return explainInterrupt(ctx, err, "the moves go on; cancel them with moldau cluster balance --cancel or moldau partition move --cancel")
					}
					return p.printMoves(nil, &output)
				}
				moves, err := m.list(ctx, inScope)
				if err != nil {
					return err
				}
				admin.MeasureMoves(ctx, m.client, moves)
				return p.printMoves(moves, &output)
			})
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.completeTopics
	cmd.Flags().BoolVar(&wait, "wait", false, "show progress until no move is left")
	return cmd
}

// checkTopics returns an error if one of the topics does not exist.
func (m *mover) checkTopics(ctx context.Context, topics []string) error {
	if len(topics) == 0 {
		return nil
	}
	return m.request(ctx, func(ctx context.Context, _ *kadm.Client) error {
		found, err := admin.FetchTopics(ctx, m.client, topics)
		for _, t := range found {
			if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
				return admin.TopicError(admin.TopicName(t), err, "")
			}
		}
		return err
	})
}

func (p *Program) printMoves(moves []admin.Move, output *outputFlag) error {
	if output.json() {
		return printJSON(p.Stdout, append([]admin.Move{}, moves...))
	}
	if len(moves) == 0 {
		fmt.Fprintln(p.Stdout, "No moves are under way.")
		return nil
	}
	tab := newTable(p.Stdout, "TOPIC", "PARTITION", "FROM", "TO", "BY", "LEFT", "STATE")
	for _, m := range moves {
		by, state := "operator", "copying"
		if m.Planned {
			by = "balancer"
		}
		if m.Blocked != "" {
			state = "blocked: " + m.Blocked
		} else if !m.Started {
			state = "queued"
		}
		tab.row(m.Topic, m.Partition, prose.Nodes(m.From), prose.Nodes(m.To), by, prose.Bytes(m.BytesLeft), state)
	}
	return tab.flush()
}
