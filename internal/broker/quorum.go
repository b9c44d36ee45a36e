package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// following is how a node gets the committed metadata: as a controller, which stores the log, or as
// an observer, which does not.
type following interface {
	Start()
	Stop()
	Done() <-chan struct{}
	Err() error
	Status() quorum.Status
	ReadIndex(context.Context) error
	Describe(context.Context) (quorum.Description, error)
}

// checkMetadata refuses to start on a damaged metadata log, or on none where the node has one
// elsewhere, while no file of a partition has been touched.
func (c *controllerRole) checkMetadata(directory ids.DirectoryID) error {
	if dir, err := quorum.FindMisplacedLog(c.deps.FS, c.cfg.MetadataLogDir, c.cfg.NamedLogDirs); err != nil {
		return err
	} else if dir != "" {
		return fmt.Errorf("this node has a metadata log in %s and none in metadata.log.dir, which is %s (by default the first of log.dirs): set metadata.log.dir=%s, "+
			"or, if other controllers have the metadata, remove that log so that this node fetches it again", dir, c.cfg.MetadataLogDir, filepath.Dir(dir))
	}
	return quorum.Check(c.quorumConfig(directory))
}

func (c *controllerRole) quorumConfig(directory ids.DirectoryID) quorum.Config {
	book := newAddressBook(c.cfg)
	cfg := quorum.Config{
		NodeID:        c.cfg.NodeID,
		Contacts:      book.contacts,
		DirectoryID:   directory,
		ClusterID:     c.clusterID(),
		Endpoint:      c.controllerEndpoint(),
		Endpoints:     book.configured,
		FS:            c.deps.FS,
		Dir:           c.cfg.MetadataLogDir,
		SnapshotBytes: c.cfg.SnapshotBytes,
		Logger:        c.deps.Logger,
	}
	if !c.cfg.Join {
		for _, v := range c.cfg.Voters {
			cfg.Voters = append(cfg.Voters, v.ID)
		}
		slices.Sort(cfg.Voters)
	}
	if c.metadata != nil {
		cfg.Cluster, cfg.MayFound = c.clusterState, c.checkFounding
		cfg.InMaintenance = func(node ids.NodeID) bool { return c.metadata.Image().InMaintenance(node) }
	}
	if c.nodes != nil {
		cfg.AddressesChanged = c.nodes.book.learn
	}
	return cfg
}

// clusterState implements quorum.Config.Cluster.
func (n *node) clusterState() (id string, dynamic bool) {
	img := n.metadata.Image()
	return img.ClusterID(), img.Features()[metadata.VersionFeature] >= metadata.GrowthVersion
}

// greetTimeout bounds a handshake whose only purpose is to find out whether a node is there.
const greetTimeout = 2 * time.Second

// checkJoin fails if the cluster that this node is to join rejects it: for its secret, its node.id or
// the cluster that its data belongs to. A cluster that does not respond is waited for.
func (b *Broker) checkJoin(ctx context.Context) error {
	if !b.cfg.Join {
		return nil
	}
	self := ""
	if b.controllerRole != nil {
		self = b.controllerRole.controllerEndpoint()
	}
	var rejected []error
	for _, address := range b.cfg.Bootstrap {
		if address == self {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, greetTimeout)
		err := b.nodes.greet(attempt, b.nodes.toController(address), bootstrapIDs, peer.ChannelBroker)
		if err == nil && b.controllerRole != nil { // on this channel a node.id that is in use is rejected
			err = b.nodes.greet(attempt, b.nodes.toController(address), bootstrapIDs, peer.ChannelQuorum)
		}
		cancel()
		switch {
		case err == nil:
			return nil
		case isTLSRejection(err), errors.Is(err, peer.ErrTLS):
			rejected = append(rejected, fmt.Errorf("cannot join the cluster at %s: %w", address, err))
		case errors.Is(err, peer.ErrSecret), errors.Is(err, peer.ErrCluster), errors.Is(err, peer.ErrRefused):
			rejected = append(rejected, fmt.Errorf("cannot join the cluster at %s: %w; a node that joins needs that cluster's cluster.secret.file, "+
				"a node.id of its own, and data directories that are empty or belong to that cluster", address, err))
		}
	}
	return errors.Join(rejected...)
}

// openQuorum makes this node's part in the quorum: a controller is a member, with or without a
// vote, and a broker-only node observes.
func (b *Broker) openQuorum() error {
	if b.controllerRole != nil {
		return b.controllerRole.openVoter()
	}
	b.quorum = quorum.NewObserver(quorum.ObserverConfig{
		Self:             quorum.Identity{Node: b.cfg.NodeID, Directory: b.store.MetadataDirectory()},
		Controllers:      b.nodes.book.contacts,
		Fetch:            b.guardFetches(b.nodes.metadata.Request),
		FetchEnd:         b.nodes.reads.Request,
		LeaderFound:      b.nodes.book.leaderFound,
		AddressesChanged: b.nodes.book.learn,
		Logger:           b.deps.Logger,
	}, b.metadata)
	return nil
}

// clusterID is the id for a cluster that begins with this node: that of the data it has
// already, such as partitions that Apache Kafka wrote, or a new one.
func (n *node) clusterID() string {
	if n.store != nil {
		if id := n.store.ClusterID(); id != "" {
			return id
		}
	}
	return n.newCluster
}

// awaitQuorum is the step that waits until the quorum makes decisions.
func (b *Broker) awaitQuorum(ctx context.Context) error {
	if err := b.waitQuorum(ctx); err != nil {
		return fmt.Errorf("the metadata quorum did not form: %w", err)
	}
	return nil
}

// waitQuorum returns once the quorum decides and this node knows all that it has.
func (b *Broker) waitQuorum(ctx context.Context) error {
	told := time.NewTicker(waitTold)
	defer told.Stop()
	done := make(chan error, 1)
	go func() {
		if b.cfg.Lone() {
			done <- b.controllerRole.controller.WaitReady(ctx)
		} else {
			done <- b.quorum.ReadIndex(ctx)
		}
	}()
	for {
		select {
		case err := <-done:
			if cause := context.Cause(ctx); err != nil && cause != nil {
				return cause
			}
			if errors.Is(err, quorum.ErrStopped) {
				return cmp.Or(b.quorum.Err(), err)
			}
			return err
		case <-told.C:
			b.tellWaiting(ctx)
		}
	}
}

// waitTold is how often a node that waits for the quorum says so.
const waitTold = 5 * time.Second

// tellWaiting says what this node waits for.
func (n *node) tellWaiting(ctx context.Context) {
	q, err := n.quorum.Describe(ctx)
	votes := slices.ContainsFunc(q.Voters, func(v quorum.Replica) bool { return v.Node == n.cfg.NodeID })
	cluster, dynamic := n.clusterState()
	switch {
	case err == nil && n.cfg.Roles.Controller && !votes && cluster != "" && !dynamic:
		n.deps.Logger.Error("this node cannot become a controller at the cluster's feature level; upgrade every node and run moldau cluster upgrade, "+
			"or set process.roles=broker here", "level_needed", metadata.GrowthVersion)
	case n.cfg.Join:
		n.deps.Logger.Info("waiting for the cluster to join: the address must be that of an open controller listener, and a majority of the voters must be running", n.controllersTold())
	default:
		n.deps.Logger.Info("waiting for the metadata quorum: a majority of its voters must be running, and all of them on the first start", n.controllersTold())
	}
}

// controllersTold is what this node was told of the controllers.
func (n *node) controllersTold() slog.Attr {
	if len(n.cfg.Bootstrap) > 0 {
		return slog.Any("controllers", n.cfg.Bootstrap)
	}
	return slog.Any("voters", n.cfg.Voters)
}
