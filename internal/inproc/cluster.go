package inproc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"

	"github.com/moldau/moldau/internal/config"
	"github.com/moldau/moldau/internal/vfs"
)

// Cluster is a set of nodes with reserved addresses. Its fields are read whenever a node starts.
type Cluster struct {
	Nodes    []*Node        // Nodes[i].ID is i+1
	Voters   int            // the first so many nodes are controllers; all, unless changed
	Settings []config.Entry // of every node
	// Disposable says that the data need not outlive the process: nothing is synced, and no disk
	// space is held in reserve.
	Disposable bool

	releases []func() // of the ports
}

// New lays out a cluster and starts nothing. Each node has its data in /data of its own file system
// in memory, unless its FS and Dir are changed.
func New(nodes int, logger *slog.Logger) (*Cluster, error) {
	c := &Cluster{Voters: nodes}
	for id := 1; id <= nodes; id++ {
		n := &Node{ID: id, FS: vfs.NewMem(), Dir: "/data", Logger: logger.With("node", id), cluster: c}
		c.Nodes = append(c.Nodes, n)
		var err error
		if n.Addr, err = c.ReserveAddr(); err == nil && nodes > 1 {
			n.ControllerAddr, err = c.ReserveAddr()
		}
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return c, nil
}

// ReserveAddr returns a loopback address that belongs to the cluster until it is closed.
func (c *Cluster) ReserveAddr() (string, error) {
	addr, release, err := reservePort()
	if err != nil {
		return "", fmt.Errorf("reserving a loopback port: %w", err)
	}
	c.releases = append(c.releases, release)
	return addr, nil
}

// placement returns the settings that say where n is and which nodes it forms a cluster with.
func (c *Cluster) placement(n *Node) []config.Entry {
	own := Settings("node.id", strconv.Itoa(n.ID), "log.dirs", n.Dir)
	listeners := "PLAINTEXT://" + n.Addr
	if len(c.Nodes) == 1 {
		return append(own, Settings("listeners", listeners)...)
	}
	var voters []string
	for _, v := range c.Nodes[:c.Voters] {
		voters = append(voters, fmt.Sprintf("%d@%s", v.ID, v.ControllerAddr))
	}
	roles := "broker"
	if n.ID <= c.Voters {
		roles, listeners = "broker,controller", listeners+",CONTROLLER://"+n.ControllerAddr
	}
	return append(own, Settings("process.roles", roles, "listeners", listeners,
		"controller.listener.names", "CONTROLLER", "controller.quorum.voters", strings.Join(voters, ","))...)
}

// Settings turns name, value pairs into entries.
func Settings(pairs ...string) []config.Entry {
	var entries []config.Entry
	for i := 0; i < len(pairs); i += 2 {
		entries = append(entries, config.Entry{Name: pairs[i], Value: pairs[i+1], Where: "embedded"})
	}
	return entries
}

// Start starts nodes at the same time, as each waits for a quorum. If one fails, those that are
// still starting give up, and the error is that of the first.
func Start(ctx context.Context, nodes ...*Node) error {
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	var first error
	var once sync.Once
	var starting sync.WaitGroup
	for _, n := range nodes {
		starting.Go(func() {
			if err := n.Start(ctx); err != nil {
				once.Do(func() { first = fmt.Errorf("starting node %d: %w", n.ID, err) })
				giveUp()
			}
		})
	}
	starting.Wait()
	return first
}

// Stop stops nodes cleanly, at the same time.
func Stop(nodes ...*Node) error {
	errs := make([]error, len(nodes))
	var stopping sync.WaitGroup
	for i, n := range nodes {
		stopping.Go(func() {
			if err := n.Stop(); err != nil {
				errs[i] = fmt.Errorf("node %d: %w", n.ID, err)
			}
		})
	}
	stopping.Wait()
	return errors.Join(errs...)
}

// Close stops every node and releases the ports. Disposable nodes are crashed, which is quicker.
func (c *Cluster) Close() error {
	if c.Disposable {
		for _, n := range c.Nodes {
			n.Crash()
		}
	}
	err := Stop(c.Nodes...)
	for _, release := range c.releases {
		release()
	}
	c.releases = nil
	return err
}
