package broker

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/control/quorum"
)

// foundingWait is how long an empty sole voter with an open controller listener listens for nodes of an existing
// cluster before it founds one. Such nodes dial again every half second, and ask as often when they have no leader.
const foundingWait = 1500 * time.Millisecond

// foundsAlone reports whether this node would be the only voter of a cluster that it founds.
func (c *controllerRole) foundsAlone() bool { return !c.cfg.Join && len(c.cfg.Voters) == 1 }

// prepareFounding notes whether this node is about to found a cluster alone, and refuses if its disks show that one exists.
func (c *controllerRole) prepareFounding() error {
	if !c.foundsAlone() || c.store.MetadataErr() != nil {
		return nil
	}
	if begun, err := quorum.HasState(c.deps.FS, c.cfg.MetadataLogDir); begun || err != nil {
		return err
	}
	c.aboutToFound.Store(true)
	return c.checkFounding()
}

// checkFounding returns an error if the data directories or the settings show that a cluster exists already.
func (c *controllerRole) checkFounding() error {
	dir, cluster := c.store.ClusterDir()
	if dir == "" {
		return c.checkFoundingExpected()
	}
	return fmt.Errorf("%s holds replicas of cluster %s, but metadata.log.dir (%s) has no metadata, so this node would found a second cluster. "+
		"Mount or restore that directory, or start with --join if another controller has the metadata. If it is lost for good, remove meta.properties and "+
		".moldau_ledger from every data directory, and register the partitions on a single node with moldau topic adopt", dir, cluster, c.cfg.MetadataLogDir)
}

// awaitRivals gives the nodes of an existing cluster time to show themselves, if this node is about to found one.
func (c *controllerRole) awaitRivals(ctx context.Context) error {
	if !c.aboutToFound.Load() {
		return nil
	}
	select {
	case <-time.After(foundingWait):
		c.aboutToFound.Store(false)
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}

// Admit implements server.Peers. It stops a node that is founding a cluster, or has founded one, where the nodes of another expect it.
func (c *controllerRole) Admit(nc net.Conn, listener string, hello []byte) (peer.Identity, bool, error) {
	claimed, _ := peer.HelloIdentity(hello)
	channel, _ := peer.HelloChannel(hello)
	waiting := c.aboutToFound.Load()
	if waiting && !c.isOfExistingCluster(claimed) || !waiting && !c.mayHaveLostRace(claimed, channel) {
		return c.nodes.Admit(nc, listener, hello)
	}
	local := c.identity()
	local.Identity.Cluster = "" // or the handshake would end before the other node has proved who it is
	from, _, err := peer.Accept(nc, hello, local, nil)
	if err != nil {
		return peer.Identity{}, false, err
	}
	if waiting || from.Epoch >= 0 || quorum.ExpectsVoter(nc) {
		c.fail(c.secondCluster(from, waiting))
	}
	return peer.Identity{}, true, nil
}

// isOfExistingCluster tells a node that has been in a cluster from a new one that is configured with its id.
func (c *controllerRole) isOfExistingCluster(other peer.Identity) bool {
	return other.Cluster != "" && (other.Cluster != c.cfg.ClusterID || other.Epoch >= 0)
}

// mayHaveLostRace reports whether this node is all of its cluster, and the other one may be a running member of another.
// A node that was merely told to join the wrong cluster has no broker epoch, and addresses no voter.
func (c *controllerRole) mayHaveLostRace(other peer.Identity, channel peer.Channel) bool {
	img := c.metadata.Image()
	if !c.foundsAlone() || other.Cluster == "" || img.ClusterID() == "" || other.Cluster == img.ClusterID() {
		return false
	}
	for b := range img.Brokers() {
		if b.ID != c.cfg.NodeID {
			return false
		}
	}
	return other.Epoch >= 0 || channel == peer.ChannelQuorum
}

func (c *controllerRole) secondCluster(other peer.Identity, waiting bool) error {
	const rejoin = "start it with --join and the controller listener of another voter. If it was the only voter, mount or restore its metadata directory"
	if waiting {
		return fmt.Errorf("node %d of cluster %s expects a controller here, but %s has no metadata, so this node would found a second cluster; %s",
			other.Node, other.Cluster, c.cfg.MetadataLogDir, rejoin)
	}
	return fmt.Errorf("node %d of cluster %s expects a controller here, but this node has founded a second cluster, %s, on an empty disk; "+
		"move its data directories away (they hold what clients have written to it since), and %s", other.Node, other.Cluster, c.metadata.Image().ClusterID(), rejoin)
}
