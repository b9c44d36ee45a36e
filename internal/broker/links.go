package broker

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/link"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// selfAddress is where a link's client of this cluster begins. It is never dialled.
	selfAddress = "this-broker.invalid:1"
	// ownHandshakeTimeout bounds the handshake of that client with another broker.
	ownHandshakeTimeout = 10 * time.Second
)

// newLinks returns the service that runs links. It must follow the table of partitions.
func (b *brokerRole) newLinks() *link.Service {
	cfg := link.Config{
		Env: pair.Env{
			Node:       b.cfg.NodeID,
			Image:      b.metadata.Image,
			CatchUp:    func(ctx context.Context) error { return b.quorum.ReadIndex(ctx) },
			Controller: b.remote.client,
			Authorizer: b.cfg.Authorizer,
			Dial:       b.deps.Dial,
			Own:        func() []kgo.Opt { return []kgo.Opt{kgo.SeedBrokers(selfAddress), kgo.Dialer(b.dialOwn)} },
			Logger:     b.deps.Logger,
		},
		Schema:    config.NewSchema(b.current.Load),
		Partition: b.table.ByID,
		Remote:    partition.RemoteAccess{Reader: b.remote.reader},
	}
	for _, listener := range b.cfg.SASL {
		cfg.AcceptsKerberos = cfg.AcceptsKerberos || listener.Kerberos != nil
	}
	if cfg.Dial == nil {
		cfg.Dial = sockets.Dial
	}
	if b.nodes != nil {
		cfg.Connect = func() (link.SendFunc, func()) {
			client := b.newBrokerClient()
			return client.Request, client.Close
		}
	}
	return link.New(cfg)
}

func (b *brokerRole) startLinks(context.Context) error {
	b.links.Start()
	b.onStop(func(context.Context) error { b.links.Stop(); return nil })
	return nil
}

// dialOwn connects a client to the broker with an address on the inter-broker listener, as a node.
func (b *brokerRole) dialOwn(ctx context.Context, _, address string) (net.Conn, error) {
	if address == selfAddress || b.nodes == nil {
		return b.dialSelf()
	}
	for known := range b.metadata.Image().Brokers() {
		e, ok := known.Endpoint(b.cfg.InterBrokerListener)
		switch {
		case !ok || net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))) != address:
		case known.ID == b.cfg.NodeID:
			return b.dialSelf()
		default:
			return b.dialAsNode(ctx, known.ID)
		}
	}
	return nil, fmt.Errorf("no broker of this cluster has the address %s", address)
}

func (b *brokerRole) dialSelf() (net.Conn, error) {
	srv := b.server.Load()
	if srv == nil {
		return nil, fmt.Errorf("broker %d does not serve yet", b.cfg.NodeID)
	}
	listener := b.cfg.InterBrokerListener
	if b.nodes == nil {
		listener = b.cfg.Advertised[0].Name
	}
	client, served := net.Pipe()
	if err := srv.ServeSelf(served, listener, b.identity().Identity); err != nil {
		client.Close()
		return nil, err
	}
	return client, nil
}

func (b *brokerRole) dialAsNode(ctx context.Context, node ids.NodeID) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, ownHandshakeTimeout)
	defer cancel()
	conn, err := b.dialBroker(ctx, node)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() }) // nothing else ends a handshake early
	defer stop()
	if _, err := peer.Dial(conn, b.identity(), node, peer.ChannelBroker); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}
