package broker

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Survivor describes the metadata from which RecoverQuorum would rebuild the quorum.
type Survivor struct {
	ClusterID   string
	Voters      []ids.NodeID // of the lost quorum, sorted
	LogEnd      ids.Offset   // exclusive
	Uncommitted int          // entries that are kept although they are not known to be committed
	LastWrite   time.Time    // zero if it is not known
}

// RecoverQuorum makes a stopped controller the only voter of its quorum, if confirm returns nil. It
// refuses while enough other voters respond for the quorum to work once this node is started.
func RecoverQuorum(ctx context.Context, cfg *config.Broker, deps Deps, confirm func(Survivor) error) error {
	b, err := New(cfg, deps)
	if err != nil {
		return err
	}
	err = b.recoverQuorum(ctx, confirm)
	return errors.Join(err, b.Stop(context.WithoutCancel(ctx)))
}

func (b *Broker) recoverQuorum(ctx context.Context, confirm func(Survivor) error) error {
	ctx, b.giveUp = context.WithCancelCause(ctx)
	defer b.giveUp(nil)
	switch {
	case b.controllerRole == nil:
		return errors.New("a broker-only node stores no metadata; run this on a node with the controller role")
	case b.cfg.Lone():
		return errors.New("this node is configured as a single-node cluster, which has no quorum to lose; use the configuration that it last ran with")
	}
	if _, err := b.deps.FS.Stat(filepath.Join(b.cfg.MetadataLogDir, "meta.properties")); err != nil {
		return fmt.Errorf("%s is not a data directory: %w", b.cfg.MetadataLogDir, err) // opening would format it
	}
	if err := b.loadCertificates(ctx); err != nil {
		return err
	}
	if err := b.openStore(ctx); err != nil {
		return err
	}
	return b.controllerRole.becomeSoleVoter(ctx, confirm)
}

func (c *controllerRole) becomeSoleVoter(ctx context.Context, confirm func(Survivor) error) (err error) {
	c.metadata = newMetadataLog(c.cfg.NodeID, c.deps.Logger)
	c.metadata.expectedCluster = c.cfg.ExpectedCluster
	c.metadata.followers = followers{configs: offline{}, controller: noController{}, brokers: func() {}}
	c.nodes = c.newNodes()
	defer c.nodes.close()
	s, err := quorum.OpenSurvivor(c.quorumConfig(c.store.MetadataDirectory()), c.metadata)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if err := c.checkQuorumLost(ctx, s.Voters); err != nil {
		return err
	}
	if err := confirm(Survivor{c.metadata.Image().ClusterID(), s.Voters, s.LogEnd, s.Uncommitted, s.LastWrite}); err != nil {
		return err
	}
	if err := c.metadata.amend(controller.RecoveryRecords(c.metadata.Image(), c.cfg.NodeID, s.Voters, ids.NewUUID())); err != nil {
		return err
	}
	return s.Recover()
}

// amend changes the image of a node that is not running, for the snapshot of a recovery.
func (m *metadataLog) amend(recs []metadata.Record) error {
	img := m.Image()
	delta := metadata.NewDelta(img)
	for _, rec := range recs {
		if err := delta.Replay(rec); err != nil {
			return fmt.Errorf("preparing the recovered metadata: %w", err)
		}
	}
	amended := delta.Apply(img.Offset, img.Epoch)
	m.hosted.Store(m.hosted.Load().After(delta))
	m.image.Store(amended)
	return nil
}

// checkQuorumLost fails if the voters that respond, together with this node, are a majority.
func (c *controllerRole) checkQuorumLost(ctx context.Context, voters []ids.NodeID) error {
	up := slices.DeleteFunc(slices.Clone(voters), func(node ids.NodeID) bool {
		return node != c.cfg.NodeID && !slices.ContainsFunc(c.nodes.book.candidates(node), func(address string) bool {
			attempt, cancel := context.WithTimeout(ctx, greetTimeout)
			defer cancel()
			err := c.nodes.greet(attempt, c.nodes.toController(address), node, peer.ChannelBroker)
			return err == nil || isTLSRejection(err) || errors.Is(err, peer.ErrTLS) // it runs, whatever is wrong with TLS
		})
	})
	if len(up) > len(voters)/2 {
		return fmt.Errorf("the quorum is not lost: the nodes %v are a majority of the voters %v; start this node, and remove dead voters with moldau quorum remove", up, voters)
	}
	return ctx.Err()
}

// offline follows the metadata of a node that is not running.
type offline struct{}

func (offline) Reconfigure(*metadata.Image) {}
