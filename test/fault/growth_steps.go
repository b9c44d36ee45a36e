//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/test/harness/nodes"
)

// commandMax is how long a moldau command may take, with the moves that it waits for.
const commandMax = 2 * time.Minute

// An action is one thing that an operator does, or that happens to the cluster.
type action func(context.Context) error

type growthStep struct {
	what    string
	actions []action
}

// steps ends with nodes 1 to 3, whose replicas are then compared.
func (g *growth) steps() []growthStep {
	return []growthStep{
		{"a single node runs the pipeline", nil},
		// The applications come later: franz-go reports an error while the only broker that it knows is down.
		{"it is restarted with its controller listener open", []action{g.openListener}},
		{"the applications start", []action{g.startApplications}},
		{"two nodes join, and one is killed while it gets its share", []action{
			g.join(1, 2), g.kill(target), g.command("partition moves --wait"),
		}},
		{"they become voters", []action{g.command("quorum add 1 2"), g.allVote}},
		{"all topics get three replicas, and the controller is killed", []action{
			together(g.command("cluster replicate -r 3"), g.kill(g.controller)),
			func(context.Context) error { g.replicated = true; return nil },
			g.command("cluster balance"),
		}},
		{"a fourth node gets an even share of replicas and leaders by itself", []action{
			g.join(3), g.even, g.command("partition moves --wait"),
		}},
		{"a fifth node is killed while it gets its share", []action{
			g.join(4), g.kill(target), g.command("cluster balance"), g.even,
		}},
		{"both become voters", []action{g.command("quorum add 3 4"), g.allVote}},
		{"node 4 leaves, and the controller is killed while it is drained", []action{
			together(g.command("cluster drain 4"), g.kill(g.controller)), g.retire(4), g.allVote,
		}},
		{"the first node leaves, and a source is killed while it is drained", []action{
			together(g.command("cluster drain 5"), g.kill(source)), g.retire(founder), g.allVote,
		}},
	}
}

// runSteps runs the steps in order. Each must leave the cluster healthy and all clients working.
func (g *growth) runSteps(ctx, _ context.Context) error {
	for _, step := range g.steps() {
		g.say("%s", step.what)
		begun := time.Now()
		for _, do := range append(step.actions, g.recovered) {
			if err := do(ctx); err != nil {
				return fmt.Errorf("%s: %w", step.what, err)
			}
		}
		fmt.Printf("ok     %s (%v)\n", step.what, time.Since(begun).Round(time.Second))
	}
	return nil
}

// together runs a command in the background of an action.
func together(command, other action) action {
	return func(ctx context.Context) error {
		done := make(chan error, 1)
		go func() { done <- command(ctx) }()
		return errors.Join(other(ctx), <-done)
	}
}

// command runs a moldau command, which must succeed at its first attempt.
func (g *growth) command(line string) action {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, commandMax)
		defer cancel()
		out, err := exec.CommandContext(ctx, g.moldau, append(strings.Fields(line), "-b", g.members.Addresses())...).CombinedOutput()
		g.say("moldau %s:\n%s", line, out)
		if err != nil {
			return fmt.Errorf("moldau %s: %w:\n%s", line, err, out)
		}
		return nil
	}
}

func (g *growth) openListener(context.Context) error {
	n := g.cluster.Node(founder)
	if err := n.Stop(); err != nil {
		return err
	}
	n.Args = append(n.Args, "--override", "controller.listener.enable=true")
	return n.Start()
}

func (g *growth) join(ids ...int32) action {
	return func(context.Context) error {
		for _, id := range ids {
			n := g.cluster.Node(id)
			n.Args = append(n.Args, "--join", g.cluster.ControllerAddress(founder))
			g.members.Nodes = append(g.members.Nodes, n)
			if err := n.Start(); err != nil {
				return err
			}
		}
		return nil
	}
}

// retire takes a drained node out of the cluster, by the steps that moldau cluster drain prints.
func (g *growth) retire(id int32) action {
	return func(ctx context.Context) error {
		leaving, name := g.cluster.Node(id), strconv.Itoa(int(id))
		if err := g.command("quorum remove " + name)(ctx); err != nil {
			return err
		}
		if err := leaving.Stop(); err != nil {
			return err
		}
		g.members.Nodes = slices.DeleteFunc(g.members.Nodes, func(n *nodes.Node) bool { return n == leaving })
		if err := g.members.Await(ctx, "the node is fenced", g.members.State(id, nodes.NotUp...)); err != nil {
			return err
		}
		return g.command("cluster unregister " + name)(ctx)
	}
}

// move is an element of moldau partition moves -o json.
type move struct {
	Topic     string
	Partition int32
	From, To  []int32
	BytesLeft int64 `json:"bytes_left"`
	Started   bool
}

// A victim chooses the node to kill during a move.
type victim func(context.Context, move) (int32, error)

// source chooses a broker that the move takes the replica from.
func source(_ context.Context, m move) (int32, error) { return firstOutside(m.From, m.To) }

// target chooses a broker that the move copies to.
func target(_ context.Context, m move) (int32, error) { return firstOutside(m.To, m.From) }

func firstOutside(brokers, others []int32) (int32, error) {
	if i := slices.IndexFunc(brokers, func(id int32) bool { return !slices.Contains(others, id) }); i >= 0 {
		return brokers[i], nil
	}
	return 0, fmt.Errorf("brokers %v are all among %v", brokers, others)
}

func (g *growth) controller(ctx context.Context, _ move) (int32, error) {
	q, err := g.members.Quorum(ctx)
	return q.Leader, err
}

// kill kills a node as soon as a move is copying, and restarts it a few seconds later.
func (g *growth) kill(choose victim) action {
	return func(ctx context.Context) error {
		var id int32
		var moves []move
		if err := g.members.Await(ctx, "a replica is being copied", func(ctx context.Context) (err error) {
			if err := g.members.Ask(ctx, &moves, "partition", "moves"); err != nil {
				return err
			}
			i := slices.IndexFunc(moves, func(m move) bool { return m.Started && m.BytesLeft > 0 })
			if i < 0 {
				return fmt.Errorf("the moves are %+v", moves)
			}
			id, err = choose(ctx, moves[i])
			return err
		}); err != nil {
			return err
		}
		g.cluster.Node(id).Kill()
		g.say("killed node %d", id)
		fmt.Printf("       killed node %d with %d moves unfinished\n", id, len(moves))
		if err := pause(ctx, between(g.rng, time.Second, 5*time.Second)); err != nil {
			return err
		}
		if err := g.cluster.Node(id).Start(); err != nil {
			return err
		}
		return g.healthy(ctx)
	}
}

// allVote waits until the voters are exactly the members.
func (g *growth) allVote(ctx context.Context) error {
	return g.members.Await(ctx, "all nodes are voters", func(ctx context.Context) error {
		q, err := g.members.Quorum(ctx)
		all := len(q.Voters) == len(g.members.Nodes)
		for _, v := range q.Voters {
			all = all && slices.Contains(g.members.Nodes, g.cluster.Node(v.ID))
		}
		if err == nil && !all {
			err = fmt.Errorf("the voters are %+v", q.Voters)
		}
		return err
	})
}

// even waits until the brokers' replica and leader counts are within one of each other.
func (g *growth) even(ctx context.Context) error {
	return g.members.Await(ctx, "the counts are even", func(ctx context.Context) error {
		var brokers []struct{ Leads, Replicas int }
		if err := g.members.Ask(ctx, &brokers, "cluster", "brokers"); err != nil {
			return err
		}
		even := len(brokers) == len(g.members.Nodes)
		for _, a := range brokers {
			for _, b := range brokers {
				even = even && a.Leads-b.Leads <= 1 && a.Replicas-b.Replicas <= 1
			}
		}
		if !even {
			return fmt.Errorf("the brokers have %+v", brokers)
		}
		return nil
	})
}
