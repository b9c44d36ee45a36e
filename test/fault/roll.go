//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/moldau/moldau/test/harness/nodes"
)

// rolledNodes is how many nodes roll.sh configures, each with the directories disk1 and disk2.
const rolledNodes = 5

// rollAndDrain returns the status to end with.
func (s *stage) rollAndDrain(ctx context.Context, apps []*application) int {
	r := s.newRun(0)
	for id := nodes.Count + 1; id <= rolledNodes; id++ {
		r.cluster.Nodes = append(r.cluster.Nodes, nodes.NewNode(r.moldau, r.dir, id))
	}
	return r.judgeUnder(ctx, "a roll of five nodes and the drain of a disk", apps, recoveryMax, func(ctx context.Context) error {
		restart := func(n *nodes.Node) error { return r.restartIdle(ctx, n) }
		if err := r.cluster.Roll(ctx, r.moldau, restart, func(line string) { fmt.Println(line) }); err != nil {
			return err
		}
		if err := r.drainDisk(ctx); err != nil {
			return err
		}
		for _, a := range apps {
			a.forget()
			if err := r.cluster.Await(ctx, "the applications get on", a.hasAll); err != nil {
				return err
			}
		}
		return r.cluster.Sound()
	})
}

// restartIdle restarts a node, which must lead nothing in a healthy cluster.
func (r *run) restartIdle(ctx context.Context, n *nodes.Node) error {
	if err := r.cluster.Well(ctx); err != nil {
		return fmt.Errorf("node %d is to restart: %w", n.ID, err)
	}
	var resting []struct {
		ID, Leads  int
		Controller bool
	}
	if err := r.cluster.Ask(ctx, &resting, "cluster", "maintenance", "status"); err != nil {
		return err
	}
	if len(resting) != 1 || resting[0].ID != n.ID || resting[0].Leads > 0 || resting[0].Controller {
		return fmt.Errorf("node %d is to restart, and in maintenance mode are %+v", n.ID, resting)
	}
	if err := n.Stop(); err != nil {
		return err
	}
	return n.Start()
}

// drainDisk drains a disk with replicas of the applications' topics, and checks that they have left it.
func (r *run) drainDisk(ctx context.Context) error {
	disk := filepath.Join(r.cluster.Node(1).Data, "disk2")
	replicas := filepath.Join(disk, "rolling-*-[0-9]")
	if before, _ := filepath.Glob(replicas); len(before) == 0 {
		return fmt.Errorf("%s has nothing to drain", disk)
	}
	ctx, cancel := context.WithTimeout(ctx, commandMax)
	defer cancel()
	cmd := exec.CommandContext(ctx, r.moldau, "disk", "drain", "1", disk, "--brokers", r.cluster.Addresses())
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("moldau disk drain: %w", err)
	}
	if left, _ := filepath.Glob(replicas); len(left) > 0 {
		return fmt.Errorf("the drained disk still has %v", left)
	}
	return nil
}
