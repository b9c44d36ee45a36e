// Package testnodes runs nodes with disks in memory, for tests that lay out roles, inject faults or
// look inside a node. Call it inside virtual.Test. Other tests use package testcluster.
//
// It does not import the broker, so the broker's own tests can use it.
package testnodes

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

// startTimeout only makes a broken test end.
const startTimeout = 2 * time.Minute

// Cluster is an inproc.Cluster whose errors fail the test.
type Cluster[B inproc.Broker] struct {
	*inproc.Cluster[B]
	t testing.TB
}

// New returns a cluster without nodes, which logs to the test and is closed when that ends. Pass
// broker.NewInProcess, and name, value pairs for all nodes.
func New[B inproc.Broker](t testing.TB, newBroker func(*config.Broker, inproc.Env) (B, error), settings ...string) *Cluster[B] {
	t.Helper()
	virtual.Require(t)
	c := &inproc.Cluster[B]{
		New:       newBroker,
		Logger:    slog.New(slog.NewTextHandler(t.Output(), nil)),
		Settings:  inproc.Settings(settings...),
		NoReserve: true, // in memory, a reserve costs more than the rest of a node
	}
	cluster := &Cluster[B]{Cluster: c, t: t}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		c = nil // package testing keeps this function, and with it the disks, until all parallel tests have ended
	})
	return cluster
}

// AddNode lays out a node without starting it.
func (c *Cluster[B]) AddNode(id int, roles config.Roles) *inproc.Node[B] {
	c.t.Helper()
	n, err := c.Add(id, roles)
	testclient.Must(c.t, err)
	return n
}

// FreeAddr returns an address that belongs to the cluster, and on which nothing listens yet.
func (c *Cluster[B]) FreeAddr() string {
	c.t.Helper()
	addr, err := c.ReserveAddr()
	testclient.Must(c.t, err)
	return addr
}

// StartNodes starts nodes at the same time, and returns once all serve clients.
func (c *Cluster[B]) StartNodes(nodes ...*inproc.Node[B]) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), startTimeout)
	defer cancel()
	testclient.Must(c.t, inproc.Start(ctx, nodes...))
}

// StopNodes stops nodes cleanly, at the same time.
func (c *Cluster[B]) StopNodes(nodes ...*inproc.Node[B]) {
	c.t.Helper()
	if err := inproc.Stop(nodes...); err != nil {
		c.t.Error(err)
	}
}

// Addrs returns the addresses for clients of all brokers.
func (c *Cluster[B]) Addrs() (addrs []string) {
	for _, n := range c.Nodes {
		if n.Roles.Broker {
			addrs = append(addrs, n.Addr)
		}
	}
	return addrs
}
