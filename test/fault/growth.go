//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/moldau/moldau/test/nodes"
)

// growth adds and drains brokers under the pipeline, and kills nodes while replicas move.
type growth struct {
	*txnRun
	// members has the nodes of the moment. The clients keep the first three as their seeds.
	members *nodes.Cluster
}

// grow runs the steps in order. Each must leave the cluster healthy and the pipeline flowing, and
// the last must leave the first three nodes, whose replicas are then compared.
func (r *txnRun) grow(ctx, _ context.Context) error {
	members := *r.cluster
	members.Nodes = slices.Clone(members.Nodes)
	g := &growth{r, &members}
	defer func() {
		for _, n := range members.Nodes[nodes.Count:] {
			n.Kill()
		}
	}()
	for _, step := range []struct {
		what string
		run  func(context.Context) error
	}{
		{"three brokers take the load", func(context.Context) error { return nil }},
		{"a fourth broker gets an even share of replicas and leaders by itself", g.addQuietly},
		{"a fifth broker is killed while it gets its share", g.addAndKillTarget},
		{"the controller is killed while broker 5 is drained", func(ctx context.Context) error { return g.retire(ctx, g.controller) }},
		{"broker 4 is killed while it is drained", func(ctx context.Context) error { return g.retire(ctx, g.newest) }},
	} {
		r.say("%s", step.what)
		if err := step.run(ctx); err != nil {
			return errors.Join(fmt.Errorf("%s: %w", step.what, err), members.Sound())
		}
		if err := g.recovered(ctx); err != nil {
			return errors.Join(fmt.Errorf("after %q: %w", step.what, err), members.Sound())
		}
		fmt.Println("ok    ", step.what)
	}
	return nil
}

func (g *growth) recovered(ctx context.Context) error {
	if err := g.members.Await(ctx, "the cluster is healthy", g.members.Well); err != nil {
		return err
	}
	probe := g.pipeline.Probe()
	for begun := time.Now(); probe() != nil; {
		if time.Since(begun) > recoveryMax {
			return fmt.Errorf("the pipeline has stalled for %v: %w", recoveryMax, probe())
		}
		if err := pause(ctx, nodes.Poll); err != nil {
			return err
		}
	}
	return nil
}

// add starts the next node, from its properties file.
func (g *growth) add() error {
	id := len(g.members.Nodes) + 1
	name := filepath.Join(g.dir, fmt.Sprint("node", id))
	n := &nodes.Node{ID: id, Host: "127.0.0.1", Data: name, Log: name + ".log", Moldau: g.moldau, Args: []string{"server", "--config", name + ".properties"}}
	g.members.Nodes = append(g.members.Nodes, n)
	return n.Start()
}

func (g *growth) addQuietly(ctx context.Context) error {
	if err := g.add(); err != nil {
		return err
	}
	return g.members.Await(ctx, "the counts are even", g.even)
}

func (g *growth) addAndKillTarget(ctx context.Context) error {
	if err := g.command(ctx, "partition", "moves", "--wait"); err != nil { // any later move is the new broker's
		return err
	}
	if err := g.add(); err != nil {
		return err
	}
	target, _ := g.newest(ctx)
	if err := g.killDuringMoves(ctx, target); err != nil {
		return err
	}
	if err := g.command(ctx, "cluster", "balance"); err != nil { // elects the leaders that the kill displaced
		return err
	}
	return g.members.Await(ctx, "the counts are even", g.even)
}

// retire drains, stops and unregisters the newest broker, and kills a node on the way.
func (g *growth) retire(ctx context.Context, choose func(context.Context) (*nodes.Node, error)) error {
	victim, err := choose(ctx)
	if err != nil {
		return err
	}
	leaving, _ := g.newest(ctx)
	id := strconv.Itoa(leaving.ID)
	for _, do := range []func() error{
		func() error { return g.command(ctx, "cluster", "drain", id, "--no-wait") },
		func() error { return g.killDuringMoves(ctx, victim) },
		func() error { return g.command(ctx, "cluster", "drain", id) },
		leaving.Stop,
		g.members.Sound,
		func() error { return g.command(ctx, "cluster", "unregister", id) },
	} {
		if err := do(); err != nil {
			return err
		}
	}
	g.members.Nodes = g.members.Nodes[:leaving.ID-1]
	return nil
}

func (g *growth) newest(context.Context) (*nodes.Node, error) {
	return g.members.Nodes[len(g.members.Nodes)-1], nil
}

func (g *growth) controller(ctx context.Context) (*nodes.Node, error) {
	q, err := g.members.Quorum(ctx)
	if err != nil {
		return nil, err
	}
	return g.members.Node(q.Leader), nil
}

// killDuringMoves kills a node as soon as there are unfinished moves, and restarts it.
func (g *growth) killDuringMoves(ctx context.Context, victim *nodes.Node) error {
	var moves []struct{}
	if err := g.members.Await(ctx, "replicas are moving", func(ctx context.Context) error {
		if err := g.members.Ask(ctx, &moves, "partition", "moves"); err != nil || len(moves) > 0 {
			return err
		}
		return errors.New("there is no move")
	}); err != nil {
		return err
	}
	victim.Kill()
	fmt.Printf("       killed node %d with %d moves unfinished\n", victim.ID, len(moves))
	if err := pause(ctx, between(g.rng, time.Second, 3*time.Second)); err != nil {
		return err
	}
	if err := victim.Start(); err != nil {
		return err
	}
	return g.members.Await(ctx, "the cluster is healthy", g.members.Well)
}

// command repeats a moldau command until it succeeds.
func (g *growth) command(ctx context.Context, args ...string) error {
	return g.members.Await(ctx, fmt.Sprint("moldau ", args), func(ctx context.Context) error {
		return g.members.Ask(ctx, new(any), args...)
	})
}

// even returns an error unless the brokers' replica and leader counts are within one of each other.
func (g *growth) even(ctx context.Context) error {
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
}
