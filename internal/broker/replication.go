package broker

import (
	"context"
	"fmt"
	"net"
	"strconv"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/replica"
	"github.com/moldau/moldau/internal/broker/throttle"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// replication has this broker follow the leaders of partitions, and tell the controller who follows it.
type replication struct {
	fetchers *replica.Fetchers
	isr      *replica.ISRSender
	fetches  *peer.Client // to the inter-broker listeners of leaders
	changes  *peer.Client // of in-sync replicas, to the controller

	// A verification may wait for markers, so the two must not share a connection.
	markers, verifications *peer.Client // to the inter-broker listeners
	// A slow dead-letter topic must not hold up acknowledgements.
	shareStates, toLeaders *peer.Client
}

// startReplication makes what follows and is followed, before there is a partition.
func (b *brokerRole) startReplication() {
	cfg := &b.cfg.Replication
	r := &replication{}
	r.fetches = peer.NewClient(peer.ClientConfig{
		Local: b.identity, Dial: b.dialBroker, RequestsMax: requestsMax, QueueBytesMax: requestBytesMax,
		ResponseBytesMax: max(int(cfg.FetchResponseBytes), int(b.cfg.SocketRequestMaxBytes)) + responseBytesMax, Logger: b.deps.Logger,
	})
	r.markers, r.verifications = b.newBrokerClient(), b.newBrokerClient()
	r.shareStates, r.toLeaders = b.newBrokerClient(), b.newBrokerClient()
	r.changes = b.nodes.newClient(b.deps)
	r.fetchers = replica.NewFetchers(replica.FetchersConfig{
		FetcherConfig: replica.FetcherConfig{
			Node: b.cfg.NodeID, MaxBytes: cfg.FetchResponseBytes, PartitionBytes: cfg.FetchBytes, MinBytes: cfg.FetchMinBytes,
			MaxWait: cfg.FetchWait, Backoff: cfg.FetchBackoff,
		},
		Requester: r.fetches, BrokerEpoch: b.metadata.epoch.Load, Logger: b.deps.Logger,
	})
	r.isr = replica.NewISRSender(replica.ISRSenderConfig{
		Node: b.cfg.NodeID, BrokerEpoch: b.metadata.epoch.Load, Controller: replicaController{b}, LagMax: cfg.LagMax, Logger: b.deps.Logger,
	})
	b.replication = r
	b.onStop(func(context.Context) error {
		r.isr.Stop()
		r.fetchers.Stop()
		r.changes.Close()
		r.fetches.Close()
		r.markers.Close()
		r.verifications.Close()
		r.shareStates.Close()
		r.toLeaders.Close()
		return nil
	})
}

// peers returns what partitions need in order to replicate. All share the throttles.
func (b *brokerRole) peers() partition.Peers {
	leader := func() int64 { return b.current.Load().Throttles.Leader }
	follower := func() int64 { return b.current.Load().Throttles.Follower }
	balancer := func() int64 { return b.current.Load().Throttles.Balancer }
	return partition.Peers{
		ScheduleISRCheck: b.replication.isr.Schedule,
		Send:             partition.Limiters{Listed: throttle.NewLimiter(leader), Planned: throttle.NewLimiter(balancer)},
		Receive:          partition.Limiters{Listed: throttle.NewLimiter(follower), Planned: throttle.NewLimiter(balancer)},
		FollowersServe:   b.cfg.Replication.RackAware,
	}
}

func (b *brokerRole) newBrokerClient() *peer.Client {
	return peer.NewClient(peer.ClientConfig{
		Local: b.identity, Dial: b.dialBroker, RequestsMax: requestsMax, QueueBytesMax: requestBytesMax,
		ResponseBytesMax: responseBytesMax, Logger: b.deps.Logger,
	})
}

// brokersChanged has leaders look again at who may be in sync, and controllers where new brokers are.
func (b *Broker) brokersChanged() {
	if b.nodes != nil && b.controllerRole != nil {
		b.nodes.meet(b.metadata.Image)
	}
	if r := b.brokerRole; r != nil && r.replication != nil {
		r.replication.isr.ScheduleAll()
	}
}

// dialBroker reaches the inter-broker listener of another broker.
func (b *brokerRole) dialBroker(ctx context.Context, node ids.NodeID) (net.Conn, error) {
	known, ok := b.metadata.Image().Broker(node)
	if !ok {
		return nil, fmt.Errorf("broker %d is not registered", node)
	}
	e, ok := known.Endpoint(b.cfg.InterBrokerListener)
	if !ok {
		return nil, fmt.Errorf("broker %d has no listener %s, which is this broker's inter.broker.listener.name", node, b.cfg.InterBrokerListener)
	}
	return b.nodes.connect(ctx, route{net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))), b.certificates[e.Listener]})
}

// brokersOnly is Peers of the listeners for clients. Other brokers fetch over the one that inter.broker.listener.name has in their files, which need not
// be this broker's while the setting is changed from broker to broker.
type brokersOnly struct{ nodes *nodes }

// Admit implements server.Peers.
func (p brokersOnly) Admit(nc net.Conn, listener string, hello []byte) (peer.Identity, bool, error) {
	if channel, ok := peer.HelloChannel(hello); !ok || channel != peer.ChannelBroker {
		return peer.Identity{}, false, fmt.Errorf("a node connected to the listener %s for a service that it does not provide", listener)
	}
	return p.nodes.Admit(nc, listener, hello)
}
