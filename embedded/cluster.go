package embedded

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/security/clientsec"
	"github.com/moldau/moldau/internal/storage/vfs"
)

type node = inproc.Node[*broker.Broker]

// A Cluster is one or more nodes that run in this process. Its methods are safe for concurrent use;
// those that stop or start nodes run one at a time.
type Cluster struct {
	inner   *inproc.Cluster[*broker.Broker]
	tempDir string // removed by Close; "" with DataDir

	// The cluster's own checks connect to ownAddrs, by node id, with own.
	ownAddrs  map[int]string
	own       *clientsec.Security
	secretDir string // holds the cluster secret, if there is one; removed by Close
	authority string // the PEM certificate that clients trust; "" without TLS
	passwords map[string]string

	registry schemaRegistry

	mu     sync.Mutex
	closed bool
}

// New starts a cluster and returns once clients can produce, consume and join groups. The context
// bounds the start only. The caller must call [Cluster.Close].
func New(ctx context.Context, opts ...Option) (*Cluster, error) {
	o, err := newOptions(opts)
	if err != nil {
		return nil, wrap(err)
	}
	c := &Cluster{inner: &inproc.Cluster[*broker.Broker]{New: broker.NewInProcess, Logger: o.logger, Settings: o.defaults()}}
	c.ownAddrs, c.own = map[int]string{}, new(clientsec.Security)
	if err := c.start(ctx, o); err != nil {
		return nil, errors.Join(wrap(err), c.Close())
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context, o *options) error {
	dir, err := o.prepareDir()
	if err != nil {
		return err
	}
	if o.dir == "" {
		c.tempDir, c.inner.Disposable = dir, true
	}
	if err := c.prepareBucket(o, dir); err != nil {
		return err
	}
	for id := 1; id <= o.nodes; id++ {
		n, err := c.inner.Add(id, inproc.Combined)
		if err != nil {
			return err
		}
		n.FS, n.Dir, n.Settings = vfs.OS, nodeDir(dir, id, o.nodes, o.tiered), o.settings
		c.ownAddrs[id] = n.Addr
	}
	if o.secured() {
		if err := c.secure(o); err != nil {
			return err
		}
	}
	if o.registry {
		if err := c.startRegistry(o); err != nil {
			return fmt.Errorf("SchemaRegistry: %w", err)
		}
	}
	if _, err := c.inner.Nodes[0].Config(); err != nil { // once, and not as the error of some node
		return err
	}
	if err := inproc.Start(ctx, c.inner.Nodes...); err != nil {
		return err
	}
	return c.prepare(ctx, o)
}

// Addrs returns the bootstrap addresses, as host:port. Node 1 has the first, node 2 the second, and
// so on. They stay the same while nodes stop and restart.
func (c *Cluster) Addrs() []string { return addrs(c.inner.Nodes) }

// Stop shuts down the nodes with these ids cleanly, or all nodes if no id is given. They first hand
// their partitions to the nodes that remain. A node that is already down stays down.
func (c *Cluster) Stop(ids ...int) error {
	return c.with(ids, func(nodes []*node) error { return inproc.Stop(nodes...) })
}

// Crash ends the nodes with these ids as kill -9 would, or all nodes if no id is given. Their
// connections close, they hand nothing over and they write nothing more. What they have already
// written stays, synced or not: this is not a power failure.
func (c *Cluster) Crash(ids ...int) error {
	return c.with(ids, func(nodes []*node) error {
		for _, n := range nodes {
			n.Crash()
		}
		return nil
	})
}

// Restart starts the nodes with these ids again, or all nodes if no id is given, with the addresses
// and data that they had. Those that are running are stopped first. It returns once they serve
// clients; their replicas may still be catching up.
//
// A node cannot start without a majority of the cluster, so after a majority has gone down, restart
// enough nodes in one call.
func (c *Cluster) Restart(ctx context.Context, ids ...int) error {
	return c.with(ids, func(nodes []*node) error {
		all := c.inner.Nodes
		up := slices.DeleteFunc(slices.Clone(all), func(n *node) bool {
			_, running := n.Broker()
			return !running && !slices.Contains(nodes, n)
		})
		if majority := len(all)/2 + 1; len(up) < majority {
			return fmt.Errorf("only %d of %d nodes would run, and the controller quorum needs %d; restart more nodes in the same call",
				len(up), len(all), majority)
		}
		if err := inproc.Stop(nodes...); err != nil {
			return err
		}
		if err := inproc.Start(ctx, nodes...); err != nil {
			return err
		}
		return c.awaitBrokers(ctx, up)
	})
}

// Close stops all nodes, frees their ports and removes the data, unless it is in a [DataDir]. It
// also returns the error of any node that has failed by itself. Further calls do nothing.
func (c *Cluster) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil
	}
	c.closed = true
	err := errors.Join(c.registry.stop(), c.inner.Close())
	return wrap(errors.Join(err, os.RemoveAll(c.tempDir), os.RemoveAll(c.secretDir))) // "" removes nothing
}

// with calls do with the lock held and the nodes that ids name, each once.
func (c *Cluster) with(ids []int, do func([]*node) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return wrap(errors.New("the cluster is closed"))
	}
	all := c.inner.Nodes
	for _, id := range ids {
		if id < 1 || id > len(all) {
			return wrap(fmt.Errorf("there is no node %d; node ids go from 1 to %d", id, len(all)))
		}
	}
	return wrap(do(slices.DeleteFunc(slices.Clone(all), func(n *node) bool {
		return len(ids) > 0 && !slices.Contains(ids, n.ID)
	})))
}

func addrs(nodes []*node) []string {
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.Addr)
	}
	return addrs
}

func wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("embedded: %w", err)
}
