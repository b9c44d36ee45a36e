package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/ids"
	"github.com/moldau/moldau/internal/metadata"
	"github.com/moldau/moldau/internal/peer"
	"github.com/moldau/moldau/internal/quorum"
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
func (b *Broker) checkMetadata(directory ids.DirectoryID) error {
	if !b.cfg.Roles.Controller {
		return nil
	}
	if dir, err := quorum.Misplaced(b.deps.FS, b.cfg.MetadataLogDir, b.cfg.NamedLogDirs); err != nil {
		return err
	} else if dir != "" {
		return fmt.Errorf("this node has a metadata log in %s and none in metadata.log.dir, which is %s (by default the first of log.dirs): set metadata.log.dir=%s, "+
			"or, if other controllers have the metadata, remove that log so that this node fetches it again", dir, b.cfg.MetadataLogDir, filepath.Dir(dir))
	}
	return quorum.Check(b.quorumConfig(directory))
}

func (b *Broker) quorumConfig(directory ids.DirectoryID) quorum.Config {
	book := newAddressBook(b.cfg)
	cfg := quorum.Config{
		NodeID:        b.cfg.NodeID,
		Contacts:      book.contacts,
		DirectoryID:   directory,
		ClusterID:     b.clusterID(),
		Endpoint:      b.controllerEndpoint(),
		Endpoints:     book.configured,
		FS:            b.deps.FS,
		Dir:           b.cfg.MetadataLogDir,
		SnapshotBytes: b.cfg.SnapshotBytes,
		Logger:        b.deps.Logger,
	}
	if !b.cfg.Join {
		for _, v := range b.cfg.Voters {
			cfg.Voters = append(cfg.Voters, v.ID)
		}
		slices.Sort(cfg.Voters)
	}
	if b.metadata != nil {
		cfg.Cluster = b.clusterState
	}
	if b.nodes != nil {
		cfg.AddressesChanged = b.nodes.book.learn
	}
	return cfg
}

// clusterState implements quorum.Config.Cluster.
func (b *Broker) clusterState() (id string, dynamic bool) {
	img := b.metadata.Image()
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
	channel := peer.ChannelBroker
	if b.cfg.Roles.Controller {
		channel = peer.ChannelQuorum // on which a node.id that is in use is rejected
	}
	var rejected []error
	for _, address := range b.cfg.Bootstrap {
		if address == b.controllerEndpoint() {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, greetTimeout)
		err := b.nodes.greet(attempt, address, bootstrapIDs, channel)
		cancel()
		switch {
		case err == nil:
			return nil
		case errors.Is(err, peer.ErrSecret), errors.Is(err, peer.ErrCluster), errors.Is(err, peer.ErrRefused):
			rejected = append(rejected, fmt.Errorf("cannot join the cluster at %s: %w; a node that joins needs that cluster's cluster.secret.file, "+
				"a node.id of its own, and data directories that are empty or belong to that cluster", address, err))
		}
	}
	return errors.Join(rejected...)
}

// openQuorum makes this node's part in the quorum: a controller is a member, with or without a
// vote, and a broker-only node observes.
func (b *Broker) openQuorum(proposals *proposer) error {
	directory := b.store.MetadataDirectory()
	if !b.cfg.Roles.Controller {
		b.quorum = quorum.NewObserver(quorum.ObserverConfig{
			Self:             quorum.Identity{Node: b.cfg.NodeID, Directory: directory},
			Controllers:      b.nodes.book.contacts,
			Ask:              b.nodes.metadata.Request,
			AskNow:           b.nodes.reads.Request,
			LeaderFound:      b.nodes.book.leaderFound,
			AddressesChanged: b.nodes.book.learn,
			Logger:           b.deps.Logger,
		}, b.metadata)
		return nil
	}
	if directory.IsZero() {
		return fmt.Errorf("a controller cannot start without its metadata log directory; repair the disk, then restart: %w", b.store.MetadataErr())
	}
	var transport quorum.Transport
	if b.nodes != nil {
		transport = b.nodes.network
	}
	node, err := quorum.Open(b.quorumConfig(directory), b.metadata, transport)
	if err != nil {
		return err
	}
	b.quorum, b.voter, proposals.node = node, node, node
	return nil
}

// founding says what a cluster is called that this node is the first to decide for, and who its voters are.
func (b *Broker) founding() (clusterID string, voters []metadata.Voter) {
	d, err := b.voter.Describe(context.Background())
	if err != nil {
		return "", nil // the quorum has stopped
	}
	for _, v := range d.Voters {
		voters = append(voters, metadata.Voter{NodeID: v.Node, DirectoryID: v.Directory})
	}
	return cmp.Or(d.ClusterID, b.clusterID()), voters
}

// proposer lets the controller be made before the node that it proposes to.
type proposer struct{ node *quorum.Node }

func (p *proposer) Propose(epoch ids.LeaderEpoch, data []byte) error {
	return p.node.Propose(epoch, data)
}

// clusterID is the id for a cluster that begins with this node: that of the data it has
// already, such as partitions that Apache Kafka wrote, or a new one.
func (b *Broker) clusterID() string {
	if b.store != nil {
		if id := b.store.ClusterID(); id != "" {
			return id
		}
	}
	return b.newCluster
}
