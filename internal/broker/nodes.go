package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/config"
	"github.com/moldau/moldau/internal/ids"
	"github.com/moldau/moldau/internal/peer"
	"github.com/moldau/moldau/internal/quorum"
	"github.com/moldau/moldau/internal/server"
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
	network  *quorum.Network // nil on a node that is none of several voters
	refusals server.Refusals
	// requests carries what is forwarded, heartbeats what must not wait behind that. Of an observer, metadata waits for news,
	// and reads asks how far it is.
	requests, heartbeats, metadata, reads *peer.Client

	// controllers are those that a broker alone may ask. One that is known by its address alone has a negative id, as
	// Kafka's clients call brokers of which they know no more.
	controllers []ids.NodeID
	reach       struct {
		sync.Mutex                      // leaf
		at         map[ids.NodeID]place // where controllers are, this node left out
	}
	met encounters

	// probes look whether a node is still there; each has a goroutine.
	probes struct {
		sync.WaitGroup
		ctx    context.Context
		cancel context.CancelFunc
	}
}

// place is where a controller is reached.
type place struct {
	address string
	found   bool   // it is not configured: the controller says so
	spare   string // where that one has answered, should its address not be reached from here
}

// bootstrapIDs is where the ids of controllers begin, downwards, whose own is not known.
const bootstrapIDs ids.NodeID = -2

func newNodes(cfg *config.Broker, deps Deps, local func() peer.Local) *nodes {
	n := &nodes{local: local, dialer: deps.Dial}
	n.reach.at = make(map[ids.NodeID]place)
	for id, address := range voterEndpoints(cfg) {
		n.reach.at[id] = place{address: address}
	}
	for _, v := range cfg.Voters {
		if v.ID != cfg.NodeID {
			n.controllers = append(n.controllers, v.ID)
		}
	}
	for i, address := range cfg.Bootstrap {
		id := bootstrapIDs - ids.NodeID(i)
		n.reach.at[id] = place{address: address}
		n.controllers = append(n.controllers, id)
	}
	if cfg.Roles.Controller && len(cfg.Voters) > 1 {
		n.network = quorum.NewNetwork(quorum.NetworkConfig{Local: local, Dial: n.dial, Logger: deps.Logger})
	}
	n.requests, n.heartbeats, n.metadata, n.reads = n.newClient(deps), n.newClient(deps), n.newClient(deps), n.newClient(deps)
	n.probes.ctx, n.probes.cancel = context.WithCancel(context.Background())
	return n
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

func (n *nodes) dial(ctx context.Context, node ids.NodeID) (net.Conn, error) {
	at, known := n.place(node)
	if !known {
		return nil, fmt.Errorf("node %d is not in controller.quorum.voters", node)
	}
	if at.spare == "" {
		return n.dialer(ctx, "tcp", at.address)
	}
	first, cancel := ctx, func() {}
	if deadline, ok := ctx.Deadline(); ok {
		first, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
	}
	defer cancel()
	conn, err := n.dialer(first, "tcp", at.address)
	if err == nil {
		return conn, nil
	}
	conn, spareErr := n.dialer(ctx, "tcp", at.spare)
	if spareErr != nil {
		return nil, errors.Join(err, spareErr)
	}
	return conn, nil
}

// place returns where a controller is reached.
func (n *nodes) place(node ids.NodeID) (place, bool) {
	n.reach.Lock()
	defer n.reach.Unlock()
	at, known := n.reach.at[node]
	return at, known
}

// leaderFound notes where a leader is reached that is not configured: where it says, and otherwise where it has answered. That may be
// an address of several controllers, which leads to another one the next time.
func (n *nodes) leaderFound(leader ids.NodeID, at string, answered ids.NodeID) {
	n.reach.Lock()
	defer n.reach.Unlock()
	p, known := n.reach.at[leader]
	if known && !p.found || answered == leader {
		return
	}
	if answered != ids.NoNode {
		p.spare = n.reach.at[answered].address
	}
	if at != "" {
		p.address = at
	}
	if p.address == "" {
		p.address = p.spare
	}
	if p.spare == p.address {
		p.spare = ""
	}
	if p.found = true; p.address != "" {
		n.reach.at[leader] = p
	}
}

// Admit implements server.Peers. A node that is refused comes back several times a second: one line says why, now and then.
func (n *nodes) Admit(nc net.Conn, _ string, hello []byte) (from peer.Identity, served bool, err error) {
	from, served, err = n.admit(nc, hello)
	if err != nil && n.refusals.Told(err.Error()) {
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

// voterIDs returns the nodes of controller.quorum.voters.
func voterIDs(cfg *config.Broker) []ids.NodeID {
	var out []ids.NodeID
	for _, v := range cfg.Voters {
		out = append(out, v.ID)
	}
	slices.Sort(out)
	return out
}

// voterEndpoints returns where the other nodes of controller.quorum.voters are.
func voterEndpoints(cfg *config.Broker) map[ids.NodeID]string {
	at := make(map[ids.NodeID]string)
	for _, v := range cfg.Voters {
		if v.ID != cfg.NodeID {
			at[v.ID] = v.Address()
		}
	}
	return at
}

// identity is how this node shows itself to others.
func (b *Broker) identity() peer.Local {
	cluster := b.metadata.Image().ClusterID()
	if cluster == "" {
		cluster = b.store.ClusterID()
	}
	return peer.Local{
		Identity: peer.Identity{Cluster: cluster, Node: b.cfg.NodeID, Directory: b.store.MetadataDirectory(), Epoch: b.metadata.epoch.Load()},
		Secret:   b.cfg.Secret,
	}
}

// controllerEndpoint is where the other nodes reach this controller, "" on a lone one.
func (b *Broker) controllerEndpoint() string {
	for _, v := range b.cfg.Voters {
		if v.ID == b.cfg.NodeID && v.Host != "" {
			return v.Address()
		}
	}
	switch {
	case len(b.forNodes) == 0:
		return ""
	case b.cfg.ControllerAt.Host != "":
		return b.cfg.ControllerAt.Address()
	}
	l := b.cfg.ControllerListeners[0]
	if ip := net.ParseIP(l.Host); l.Host == "" || ip.IsUnspecified() {
		l.Host = b.hostname()
	}
	if tcp, ok := b.forNodes[0].Addr().(*net.TCPAddr); ok {
		l.Port = int32(tcp.Port)
	}
	return l.Address()
}
