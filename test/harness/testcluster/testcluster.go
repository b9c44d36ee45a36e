// Package testcluster starts an embedded cluster for a test, with clients. Call it inside
// virtual.Test. Tests that lay out roles or inject disks use package testnodes.
//
// It links the whole broker, so only the packages that internal/arch lists may use it.
package testcluster

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

// Cluster is a running cluster, and clients that do not log in.
type Cluster struct {
	*embedded.Cluster
	*testclient.Clients
	t testing.TB
}

// Start starts a cluster that is closed when the test ends. A failed test shows the nodes' logs.
func Start(t testing.TB, opts ...embedded.Option) *Cluster {
	t.Helper()
	virtual.Require(t)
	c := &Cluster{Cluster: embedded.Start(t, opts...), t: t}
	return c.As("")
}

// As returns the same cluster with new clients. They have opts, and log in as user unless that is "".
func (c *Cluster) As(user string, opts ...kgo.Opt) *Cluster {
	c.t.Helper()
	clients := testclient.Connect(c.t, append(c.ClientOptions(user), opts...)...)
	return &Cluster{Cluster: c.Cluster, Clients: clients, t: c.t}
}
