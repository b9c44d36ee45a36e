package broker

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/handler"
	"github.com/moldau/moldau/internal/broker/restore"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// controllerRole is the part of a node that stores the metadata log, and decides while it leads the
// quorum (Java: ControllerServer).
type controllerRole struct {
	*node
	listeners  []net.Listener // as in cfg.ControllerListeners; none in a single-node cluster
	controller *controller.Controller
	voter      *quorum.Node      // node.quorum
	firstAdmin []metadata.Record // of bootstrap.admin.user
	restored   *restore.Founding // nil unless moldau restore has prepared this node

	aboutToFound atomic.Bool // from prepareFounding to the end of awaitRivals
}

func (c *controllerRole) openListeners() error {
	for _, at := range c.cfg.ControllerListeners {
		l, err := c.listenAt(at)
		if err != nil {
			return err
		}
		c.listeners = append(c.listeners, l)
	}
	return nil
}

// startController starts the controller. It runs before openVoter, which replays the log into it.
func (c *controllerRole) startController() {
	var restored [][]metadata.Record
	if c.restored != nil {
		restored = c.restored.Entries
	}
	c.controller = controller.New(controller.Config{
		CoreConfig: controller.CoreConfig{
			NumPartitions:     c.cfg.NumPartitions,
			ReplicationFactor: c.cfg.DefaultReplicationFactor,
			DeleteTopicEnable: c.cfg.DeleteTopicEnable,
			ReplicationMax:    math.MaxInt16,
			BalanceInterval:   c.cfg.Replication.BalanceInterval,
			SessionTimeout:    c.cfg.SessionTimeout,
			FirstAdmin:        c.firstAdmin,
			Tokens:            c.cfg.Tokens(),
		},
		Founding: c.founding,
		Restored: restored,
	}, controller.Deps{
		Quorum:    c,
		Quotas:    c.quotas,
		Schema:    config.NewSchema(c.current.Load),
		Voters:    c.votersSupport,
		IsVoter:   c.isVoter,
		Committed: c.monitor.hooks.MetadataEntry,
		Logger:    c.deps.Logger,
	})
	c.metadata.followers.controller, c.metadata.followers.elected = c.controller, c.probeBrokers
	c.controller.Start()
	c.onStop(func(context.Context) error { c.controller.Stop(); return nil })
}

// Propose implements controller.Quorum.
func (c *controllerRole) Propose(epoch ids.LeaderEpoch, data []byte) error {
	return c.voter.Propose(epoch, data)
}

// openVoter opens this node's copy of the metadata log.
func (c *controllerRole) openVoter() error {
	directory := c.store.MetadataDirectory()
	if directory.IsZero() {
		return fmt.Errorf("a controller cannot start without its metadata log directory; repair the disk, then restart: %w", c.store.MetadataErr())
	}
	var transport quorum.Transport
	if c.nodes != nil {
		transport = c.nodes.network
	}
	voter, err := quorum.Open(c.quorumConfig(directory), c.metadata, transport)
	if err != nil {
		return err
	}
	c.quorum, c.voter = voter, voter
	return nil
}

// founding says what a cluster is called that this node is the first to decide for, and who its voters are.
func (c *controllerRole) founding() (clusterID string, voters []metadata.Voter) {
	d, err := c.voter.Describe(context.Background())
	if err != nil {
		return "", nil // the quorum has stopped
	}
	existing := cmp.Or(c.metadata.Image().ClusterID(), d.ClusterID)
	if err := c.checkFoundingExpected(); err != nil && existing != c.cfg.ExpectedCluster {
		c.fail(err) // an earlier start has begun an empty log
		return "", nil
	}
	for _, v := range d.Voters {
		voters = append(voters, metadata.Voter{NodeID: v.Node, DirectoryID: v.Directory})
	}
	return cmp.Or(d.ClusterID, c.clusterID()), voters
}

// addHandlerDeps gives the handlers the controller and the metadata log.
func (c *controllerRole) addHandlerDeps(deps *handler.Deps) {
	deps.Controller, deps.LocalController = c.controller, c.controller
	deps.ChangeVoters, deps.MetadataLog = c.voter.ChangeVoters, c.voter
	if c.cfg.ControllerClients() != config.NoClients { // they may ask any controller
		forward := c.newForwarder(c.controller)
		deps.Controller = forward
		deps.ToController = forward.toController
	}
}

// serveNodes has a controller serve the other nodes, with a memory of their own.
func (c *controllerRole) serveNodes() error {
	srv, err := server.New(server.DefaultConfig(), server.Deps{
		Handler: c.handlers.ControllerListener(), Peers: c, NodeGone: c.nodeGone, Connected: c.store.LendFiles, Logger: c.deps.Logger,
		Completed: c.monitor.hooks.Request, TLS: c.serverTLS(),
		AdminClients: c.adminClients(), SASL: c.sasl, Login: c.loginEnded,
	})
	if err != nil {
		return err
	}
	var serving sync.WaitGroup
	for i, l := range c.listeners {
		serving.Go(func() {
			c.watchListener(srv.ServeNodes(l, c.cfg.ControllerListeners[i].Name), c.cfg.ControllerListeners[i])
		})
	}
	c.onStop(func(ctx context.Context) error {
		c.nodes.closeNetwork() // its connections are the server's too
		err := srv.Stop(ctx)
		serving.Wait()
		return err
	})
	return nil
}

// storeClusterID waits for the cluster's id and writes it to the data directories.
func (c *controllerRole) storeClusterID(ctx context.Context) error {
	if err := c.awaitFounding(ctx); err != nil {
		return err
	}
	return c.store.SetClusterID(c.metadata.Image().ClusterID())
}

// awaitFounding returns once the metadata has the cluster's id.
func (c *controllerRole) awaitFounding(ctx context.Context) error {
	for c.metadata.Image().ClusterID() == "" { // the first decision is on its way
		if err := c.quorum.ReadIndex(ctx); err != nil {
			return fmt.Errorf("the metadata quorum has not committed anything: %w", err)
		}
	}
	return nil
}

// noController stands in for the controller on a node that runs none.
type noController struct{}

func (noController) Applied(*metadata.Image, []byte, []*metadata.Topic) {}
func (noController) LeaderChanged(bool, ids.LeaderEpoch)                {}

func (noController) Do(_ context.Context, _ controller.Caller, req kmsg.Request) kmsg.Response {
	return controller.Reject(req, &controller.Refusal{Code: kerr.NotController, Message: "this node is not the active controller; retry the request"})
}
