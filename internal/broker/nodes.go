package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/security/certs"
)

const (
	// What may wait for one node, and how long one answer may be: about the largest of each kind that clients may ask for.
	requestsMax      = 1000
	requestBytesMax  = 32 << 20
	responseBytesMax = 64 << 20
)

// nodes has the connections with the other nodes of the cluster, over the listeners of controllers.
type nodes struct {
	local    func() peer.Local
	dialer   func(ctx context.Context, network, address string) (net.Conn, error)
	network  *quorum.Network // nil on a broker-only node
	refusals server.LogLimiter
	// requests carries what is forwarded, heartbeats what must not wait behind that. Of an observer, metadata waits for news,
	// and reads asks how far it is.
	requests, heartbeats, metadata, reads *peer.Client

	controllerTLS *certs.Source            // nil for plaintext
	certificates  map[string]*certs.Source // node.certificates

	book *addressBook // of controllers
	met  encounters

	// probes look whether a node is still there; each has a goroutine.
	probes struct {
		sync.WaitGroup
		ctx    context.Context
		cancel context.CancelFunc
	}
}

func (n *node) newNodes() *nodes {
	deps := n.deps
	all := &nodes{local: n.identity, dialer: deps.Dial, book: newAddressBook(n.cfg), controllerTLS: n.controllerTLS(), certificates: n.certificates}
	if n.cfg.Roles.Controller {
		all.network = quorum.NewNetwork(quorum.NetworkConfig{Local: all.local, Dial: all.dial, Logger: deps.Logger})
	}
	all.requests, all.heartbeats, all.metadata, all.reads = all.newClient(deps), all.newClient(deps), all.newClient(deps), all.newClient(deps)
	all.probes.ctx, all.probes.cancel = context.WithCancel(context.Background())
	return all
}

func (n *nodes) newClient(deps Deps) *peer.Client {
	return peer.NewClient(peer.ClientConfig{
		Local: n.local, Dial: n.dial, RequestsMax: requestsMax, QueueBytesMax: requestBytesMax, ResponseBytesMax: responseBytesMax, Logger: deps.Logger,
	})
}

// close ends every connection that this node has opened.
func (n *nodes) close() {
	n.probes.cancel()
	n.requests.Close()
	n.heartbeats.Close()
	n.metadata.Close()
	n.reads.Close()
	n.closeNetwork()
	n.probes.Wait()
}

func (n *nodes) closeNetwork() {
	if n.network != nil {
		n.network.Close()
	}
}

// dial connects to a controller. If several addresses are known for it, it first finds the one at
// which that node responds, because an outdated address may belong to another node by now.
func (n *nodes) dial(ctx context.Context, node ids.NodeID) (net.Conn, error) {
	addresses := n.book.candidates(node)
	switch len(addresses) {
	case 0:
		return nil, fmt.Errorf("the address of controller %d is not known", node)
	case 1:
		return n.connect(ctx, n.toController(addresses[0]))
	}
	var errs []error
	for i, address := range addresses {
		share, cancel := timeShare(ctx, len(addresses)-i)
		err := n.greet(share, n.toController(address), node, peer.ChannelBroker)
		cancel()
		if err == nil {
			n.book.reached(node, address)
			return n.connect(ctx, n.toController(address))
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// timeShare returns a context with an equal part of the time that ctx has left.
func timeShare(ctx context.Context, parts int) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithTimeout(ctx, time.Until(deadline)/time.Duration(parts))
	}
	return context.WithCancel(ctx)
}

// greet completes a handshake with the node at an address, and hangs up. A negative id accepts any node.
func (n *nodes) greet(ctx context.Context, to route, node ids.NodeID, channel peer.Channel) error {
	_, err := n.identify(ctx, to, node, channel)
	return err
}

// identify is greet, and returns who has responded.
func (n *nodes) identify(ctx context.Context, to route, node ids.NodeID, channel peer.Channel) (peer.Identity, error) {
	conn, err := n.connect(ctx, to)
	if err != nil {
		return peer.Identity{}, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	return peer.Dial(conn, n.local(), node, channel)
}

// Admit implements server.Peers. A node that is refused comes back several times a second: one line says why, now and then.
func (n *nodes) Admit(nc net.Conn, _ string, hello []byte) (from peer.Identity, served bool, err error) {
	from, served, err = n.admit(nc, hello)
	if err != nil && n.refusals.Suppress(err.Error()) {
		return peer.Identity{}, true, nil
	}
	return from, served, err
}

func (n *nodes) admit(nc net.Conn, hello []byte) (from peer.Identity, served bool, err error) {
	if channel, ok := peer.HelloChannel(hello); ok && channel == peer.ChannelQuorum && n.network != nil {
		return peer.Identity{}, true, n.network.Serve(nc, hello)
	}
	from, _, err = peer.Accept(nc, hello, n.local(), func(who peer.Identity, channel peer.Channel) error {
		if channel != peer.ChannelBroker {
			return fmt.Errorf("%w: channel %d is not served here", peer.ErrFrame, channel)
		}
		return nil
	})
	return from, false, err
}

// identity is how this node shows itself to others.
func (n *node) identity() peer.Local {
	cluster := n.metadata.Image().ClusterID()
	if cluster == "" {
		cluster = cmp.Or(n.store.ClusterID(), n.cfg.ExpectedCluster, n.cfg.ClusterID)
	}
	return peer.Local{
		Identity: peer.Identity{Cluster: cluster, Node: n.cfg.NodeID, Directory: n.store.MetadataDirectory(), Epoch: n.metadata.epoch.Load()},
		Secret:   n.cfg.Secret,
	}
}

// controllerEndpoint is where the other nodes reach this controller, "" on a lone one.
func (c *controllerRole) controllerEndpoint() string {
	for _, v := range c.cfg.Voters {
		if v.ID == c.cfg.NodeID && v.Host != "" {
			return v.Address()
		}
	}
	switch {
	case len(c.listeners) == 0:
		return ""
	case c.cfg.ControllerAt.Host != "":
		return c.cfg.ControllerAt.Address()
	}
	l := c.cfg.ControllerListeners[0]
	if ip := net.ParseIP(l.Host); l.Host == "" || ip.IsUnspecified() {
		l.Host = c.hostname()
	}
	if tcp, ok := c.listeners[0].Addr().(*net.TCPAddr); ok {
		l.Port = int32(tcp.Port)
	}
	return l.Address()
}
