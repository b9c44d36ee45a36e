package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/storage/log"
)

// This file enforces expected.cluster.id while a node starts (ADR 0083). Afterwards the id in every
// handshake does, and metadataLog.checkCluster.

// searchPause is between two rounds of asking the controllers for their cluster.
const searchPause = 250 * time.Millisecond

// foundingAdvice is the way out for a node that expects a cluster and has none of its metadata.
const foundingAdvice = "If a disk is not mounted, mount it. If the cluster runs elsewhere, name its controllers with --join. " +
	"To found a new cluster, start without expected.cluster.id, and set it to the new id afterwards"

// checkExpectedDirs fails if a directory belongs to another cluster, or if the node would found one
// alone. It only reads, so it leaves nothing below the mount point of a missing disk.
func (b *Broker) checkExpectedDirs() error {
	want := b.cfg.ExpectedCluster
	if want == "" {
		return nil
	}
	for _, dir := range append(slices.Clone(b.cfg.LogDirs), b.cfg.MetadataLogDir) {
		if have := log.ClusterOf(b.deps.FS, dir); have != "" && have != want {
			return fmt.Errorf("the data in %s belongs to cluster %s, but expected.cluster.id is %s; "+
				"mount this node's own disk there, or set expected.cluster.id=%[2]s if that is the cluster that it is meant for", dir, have, want)
		}
	}
	c := b.controllerRole
	if c == nil || !c.foundsAlone() {
		return nil
	}
	if begun, err := quorum.HasState(b.deps.FS, b.cfg.MetadataLogDir); begun || err != nil {
		return err
	}
	return c.checkFoundingExpected()
}

// checkFoundingExpected fails if this node must not found a cluster. It may found one that a restore
// has prepared, whose id readFounding has checked.
func (c *controllerRole) checkFoundingExpected() error {
	if c.cfg.ExpectedCluster == "" || c.restored != nil {
		return nil
	}
	return fmt.Errorf("expected.cluster.id is %s, but %s has no metadata of that cluster, so this node would found a new, empty one. %s",
		c.cfg.ExpectedCluster, c.cfg.MetadataLogDir, foundingAdvice)
}

// findExpectedCluster fails if the configured controllers belong to another cluster. A node that is
// not a member yet waits until one of them belongs to the expected one. It serves no other node
// meanwhile, so empty nodes cannot take each other for the cluster, or count it as a founder.
//
// A member does not wait, because the cluster may need its vote. Nor does it fail for a single
// address that has passed to another cluster.
func (b *Broker) findExpectedCluster(ctx context.Context) error {
	if b.cfg.ExpectedCluster == "" {
		return nil
	}
	member, err := b.wasMember()
	if err != nil {
		return err
	}
	for told := (time.Time{}); ; {
		s := b.searchCluster(ctx)
		switch {
		case s.found:
			return nil
		case len(s.foreign) > 0 && (!member || len(s.undecided) == 0):
			return fmt.Errorf("expected.cluster.id is %s, but another cluster responds at %w; correct the addresses of the controllers "+
				"(--join, controller.quorum.voters or controller.quorum.bootstrap.servers), or expected.cluster.id", b.cfg.ExpectedCluster, s.foreign[0])
		case member:
			return nil
		}
		if err := b.checkJoin(ctx); err != nil {
			return err
		}
		if time.Since(told) >= waitTold {
			told = time.Now()
			b.deps.Logger.Warn("waiting for a controller of the expected cluster, because this node has none of its data. "+foundingAdvice,
				"expected_cluster", b.cfg.ExpectedCluster, "err", errors.Join(s.undecided...))
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waiting for a controller of cluster %s: %w", b.cfg.ExpectedCluster, context.Cause(ctx))
		case <-time.After(searchPause):
		}
	}
}

// wasMember reports whether the node's disks tie it to a cluster.
func (b *Broker) wasMember() (bool, error) {
	switch c := b.controllerRole; {
	case c == nil:
		return b.store.ClusterID() != "", nil
	case c.restored != nil:
		return true, nil
	}
	return quorum.HasState(b.deps.FS, b.cfg.MetadataLogDir)
}

// clusterSearch is what the configured controllers have said. Each error begins with an address.
type clusterSearch struct {
	found     bool // one belongs to the expected cluster
	foreign   []error
	undecided []error // they do not respond, or have no cluster yet
}

// searchCluster asks all configured controllers at once.
func (b *Broker) searchCluster(ctx context.Context) (s clusterSearch) {
	addresses := slices.Sorted(maps.Values(b.nodes.book.configured))
	if c := b.controllerRole; c != nil {
		self := c.controllerEndpoint()
		addresses = slices.DeleteFunc(addresses, func(address string) bool { return address == self })
	}
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	errs := make([]error, len(addresses))
	var asking sync.WaitGroup
	for i, address := range addresses {
		asking.Go(func() {
			if errs[i] = b.nodes.confirmCluster(ctx, address); errs[i] == nil {
				cancel()
			}
		})
	}
	asking.Wait()
	for _, err := range errs {
		switch {
		case err == nil:
			s.found = true
		case peer.IsOtherCluster(err):
			s.foreign = append(s.foreign, err)
		default:
			s.undecided = append(s.undecided, err)
		}
	}
	return s
}

// confirmCluster returns nil if the controller at an address belongs to the cluster that this node names.
func (n *nodes) confirmCluster(ctx context.Context, address string) error {
	other, err := n.identify(ctx, n.toController(address), bootstrapIDs, peer.ChannelBroker)
	switch {
	case errors.Is(err, net.ErrClosed):
		return fmt.Errorf("%s: it does not respond, and may be waiting as this node is", address)
	case err != nil:
		return fmt.Errorf("%s: %w", address, err)
	case other.Cluster == "":
		return fmt.Errorf("%s: node %d belongs to no cluster yet", address, other.Node)
	}
	return nil
}
