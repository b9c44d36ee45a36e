package controller

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// usagePoll is how often a command that waits for the brokers' sizes looks again.
const usagePoll = 50 * time.Millisecond

// command runs a balancer command, once the brokers have reported their sizes if it needs them.
func (c *Controller) command(ctx context.Context, req *kmsg.AlterPartitionAssignmentsRequest, cmd *balance.Command) *kmsg.AlterPartitionAssignmentsResponse {
	for {
		var report *balance.Report
		var refused *Refusal
		refusal := c.do(ctx, &operation{why: "balancer command " + string(cmd.Action), decide: func(core *Core) (recs []metadata.Record) {
			if !plans(cmd.Action) || !core.pending.CanGrow() || core.UsageReady(time.Now()) {
				report, recs, refused = core.Command(cmd)
			}
			return recs
		}})
		if refusal == nil {
			refusal = refused
		}
		if refusal != nil {
			return AlterPartitionReassignmentsRefused(req, refusal)
		}
		if report != nil {
			resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
			balance.Attach(&resp.UnknownTags, *report)
			return resp
		}
		select {
		case <-ctx.Done():
			return AlterPartitionReassignmentsRefused(req, refuse(kerr.RequestTimedOut, "the brokers did not report the sizes of their replicas in time; nothing was changed"))
		case <-time.After(usagePoll):
		}
	}
}

func plans(a balance.Action) bool {
	return a == balance.Balance || a == balance.Drain || a == balance.SetFactor || a == balance.RaiseFactor
}

// Command decides on a balancer command, and reports the moves that there are afterwards.
func (c *Core) Command(cmd *balance.Command) (*balance.Report, []metadata.Record, *Refusal) {
	recs, refusal := c.commandRecords(cmd)
	if refusal == nil && len(recs) > plannedAtOnce {
		refusal = refuse(kerr.PolicyViolation, "the plan has %d moves, and at most %d can be queued at once; take fewer topics or brokers at a time", len(recs), plannedAtOnce)
	}
	if refusal != nil {
		return nil, nil, refusal
	}
	after := *c
	if err := after.Accept(recs, c.pending.Offset, c.pending.Epoch); err != nil {
		return nil, nil, refuse(kerr.UnknownServerError, "the controller generated invalid records, which were dropped: %v", err)
	}
	if cmd.DryRun {
		recs = nil
	}
	return after.report(), recs, nil
}

func (c *Core) commandRecords(cmd *balance.Command) ([]metadata.Record, *Refusal) {
	if cmd.Action == balance.Status {
		return nil, nil
	}
	if !c.pending.CanGrow() {
		return nil, c.refuseMoves()
	}
	chosen := map[string]bool{}
	for _, name := range cmd.Topics {
		if _, chosen[name] = c.pending.Topic(name); !chosen[name] {
			return nil, refuse(kerr.UnknownTopicOrPartition, "topic %q does not exist", name)
		}
	}
	inScope := func(t *metadata.Topic) bool { return len(chosen) == 0 || chosen[t.Name] }
	switch cmd.Action {
	case balance.Balance:
		return c.plan(goal{even: true, fewerRacks: cmd.FewerRacks, unpin: cmd.Unpin})
	case balance.Drain:
		return c.drain(cmd)
	case balance.Undrain:
		return c.undrain(cmd.Brokers)
	case balance.SetFactor, balance.RaiseFactor:
		return c.setFactor(cmd, inScope)
	case balance.Cancel:
		return c.cancelPlanned(func(at located) bool { return inScope(at.t) }), nil
	}
	return nil, refuse(kerr.InvalidRequest, "the balancer has no action %q; the client may be newer than the cluster", cmd.Action)
}

func (c *Core) refuseMoves() *Refusal {
	return refuse(kerr.UnsupportedVersion, "moving replicas requires %s %d, and the cluster has %d; run moldau cluster upgrade",
		metadata.VersionFeature, metadata.GrowthVersion, c.level())
}

func (c *Core) drain(cmd *balance.Command) ([]metadata.Record, *Refusal) {
	if len(cmd.Brokers) == 0 {
		return nil, refuse(kerr.InvalidRequest, "no broker to drain is named")
	}
	state := c.pending.Balancer()
	for i, id := range cmd.Brokers {
		if slices.Contains(cmd.Brokers[:i], id) {
			return nil, refuse(kerr.InvalidRequest, "broker %d is named twice", id)
		}
		// One that was unregistered may still have replicas.
		if _, ok := c.pending.Broker(id); !ok && !slices.Contains(state.Draining, id) && !c.isTarget(id) {
			return nil, refuse(kerr.BrokerIDNotRegistered, "broker %d is not registered and has no replicas", id)
		}
	}
	staying := false
	for b := range c.pending.Brokers() {
		staying = staying || !slices.Contains(state.Draining, b.ID) && !slices.Contains(cmd.Brokers, b.ID)
	}
	if !staying {
		return nil, refuse(kerr.InvalidRequest, "no broker would be left; add one first")
	}
	recs, refusal := c.plan(goal{leaving: cmd.Brokers, fewerRacks: cmd.FewerRacks})
	state = c.pending.Balancer() // brokers may have registered during the plan
	state.Draining = slices.Concat(metadata.Except(state.Draining, cmd.Brokers), cmd.Brokers)
	return append(recs, &state), refusal
}

func (c *Core) undrain(brokers []ids.NodeID) ([]metadata.Record, *Refusal) {
	state := c.pending.Balancer()
	if others := metadata.Except(brokers, state.Draining); len(others) > 0 {
		return nil, refuse(kerr.InvalidRequest, "broker %d is not being drained", others[0])
	}
	state.Draining = metadata.Except(state.Draining, brokers)
	recs := c.cancelPlanned(func(at located) bool {
		leaves := metadata.Except(at.p.Move.Original, at.p.Move.Target)
		return len(common(leaves, brokers)) > 0 && len(common(leaves, state.Draining)) == 0
	})
	return append(recs, &state), nil
}

func (c *Core) setFactor(cmd *balance.Command, inScope func(*metadata.Topic) bool) ([]metadata.Record, *Refusal) {
	if cmd.Factor < 1 {
		return nil, refuse(kerr.InvalidReplicationFactor, "the replication factor must be at least 1, not %d", cmd.Factor)
	}
	if refusal := c.checkFactor(cmd.Factor); refusal != nil {
		return nil, refusal
	}
	return c.plan(goal{factor: func(t *metadata.Topic, now int) int {
		if !inScope(t) || cmd.Action == balance.RaiseFactor && now > cmd.Factor {
			return now
		}
		return cmd.Factor
	}})
}

func (c *Core) cancelPlanned(chosen func(located) bool) (recs []metadata.Record) {
	for at := range c.moves {
		if at.p.Move.Planned && chosen(at) {
			recs = c.cancelMove(at).appendTo(recs, at.t, at.index)
		}
	}
	return recs
}

func (c *Core) report() *balance.Report {
	report := &balance.Report{Draining: c.pending.Balancer().Draining}
	for at := range c.moves {
		m := at.p.Move
		blocked := c.blocked(at.p)
		if blocked == "" && m.Started && copying(at.p) == nil && !c.mayComplete(at.t, at.p) {
			blocked = fmt.Sprintf("replicas %v, which stay, are not in sync", metadata.Except(m.Target, at.p.ISR))
		}
		if blocked == "" && m.Started {
			blocked = c.blockedByBucket(at)
		}
		remote, _ := c.pending.RemoteLog(at.t.ID, int32(at.index))
		report.Moves = append(report.Moves, balance.MoveReport{
			Topic: at.t.Name, Partition: int32(at.index), From: m.Original, To: m.Target,
			Tiered: remote.Start < remote.ServedEnd(),
			Bytes:  c.bytesToCopy(at), Planned: m.Planned, Started: m.Started, Blocked: blocked,
			Reason: c.relief.moves[at.id()].reason,
		})
	}
	return report
}
