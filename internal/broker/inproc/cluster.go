package inproc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// Combined is the roles of a node that is both a broker and a controller.
var Combined = config.Roles{Broker: true, Controller: true}

// Cluster is a set of nodes with reserved addresses. Its fields are read whenever a node starts, so
// they and the set of nodes may only change while none is starting.
type Cluster[B Broker] struct {
	New      func(*config.Broker, Env) (B, error) // broker.NewInProcess
	Logger   *slog.Logger
	Settings []settings.Entry // of every node
	// Disposable says that the data need not outlive the process: nothing is synced, and no disk
	// space is held in reserve.
	Disposable bool
	// NoReserve holds no disk space in reserve although the data is not disposable.
	NoReserve bool

	Nodes    []*Node[B] // in the order of Add
	releases []func()   // of the ports
}

// Add lays out a node without starting it. Its data is in /data of its own file system in memory,
// unless its FS and Dir are changed.
func (c *Cluster[B]) Add(id int, roles config.Roles) (*Node[B], error) {
	n := &Node[B]{ID: id, Roles: roles, FS: vfs.NewMem(), Dir: "/data", Logger: c.Logger.With("node", id), cluster: c}
	var err error
	if n.Addr, err = c.ReserveAddr(); err != nil {
		return nil, err
	}
	if n.ControllerAddr, err = c.ReserveAddr(); err != nil {
		return nil, err
	}
	c.Nodes = append(c.Nodes, n)
	return n, nil
}

// ReserveAddr returns a loopback address that belongs to the cluster until it is closed.
func (c *Cluster[B]) ReserveAddr() (string, error) {
	if simulated := sockets.Simulated(); simulated != nil {
		return unusedAddr(simulated)
	}
	addr, release, err := reservePort()
	if err != nil {
		return "", fmt.Errorf("reserving a loopback port: %w", err)
	}
	c.releases = append(c.releases, release)
	return addr, nil
}

// unusedAddr needs no reservation, because a simulated network does not assign a port twice.
func unusedAddr(network sockets.Network) (string, error) {
	l, err := network.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}

// placement returns the settings that say where n is and which nodes it forms a cluster with.
func (c *Cluster[B]) placement(n *Node[B]) []settings.Entry {
	own := Settings("node.id", strconv.Itoa(n.ID), "log.dirs", n.Dir)
	if len(c.Nodes) == 1 && n.Roles == Combined {
		return append(own, Settings("listeners", "PLAINTEXT://"+n.Addr)...)
	}
	var voters, roles, listeners []string
	for _, v := range c.Nodes {
		if v.Roles.Controller {
			voters = append(voters, fmt.Sprintf("%d@%s", v.ID, v.ControllerAddr))
		}
	}
	if n.Roles.Broker {
		roles, listeners = append(roles, "broker"), append(listeners, "PLAINTEXT://"+n.Addr)
	}
	if n.Roles.Controller {
		roles, listeners = append(roles, "controller"), append(listeners, "CONTROLLER://"+n.ControllerAddr)
	}
	return append(own, Settings(
		"process.roles", strings.Join(roles, ","),
		"listeners", strings.Join(listeners, ","),
		"controller.listener.names", "CONTROLLER",
		"controller.quorum.voters", strings.Join(voters, ","),
	)...)
}

// Settings turns name, value pairs into entries.
func Settings(pairs ...string) []settings.Entry {
	var entries []settings.Entry
	for i := 0; i < len(pairs); i += 2 {
		entries = append(entries, settings.Entry{Name: pairs[i], Value: pairs[i+1], Where: "embedded"})
	}
	return entries
}

// Start starts nodes at the same time, as each waits for a quorum. If one fails, those that are
// still starting give up, and the error is that of the first.
func Start[B Broker](ctx context.Context, nodes ...*Node[B]) error {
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
func Stop[B Broker](nodes ...*Node[B]) error {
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
func (c *Cluster[B]) Close() error {
	if c.Disposable {
		for _, n := range c.Nodes {
			n.Crash()
		}
	}
	// Brokers go first, while there is a controller to hand their partitions to.
	brokers := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node[B]) bool { return n.Roles.Controller })
	err := errors.Join(Stop(brokers...), Stop(c.Nodes...))
	for _, release := range c.releases {
		release()
	}
	c.releases = nil
	return err
}
