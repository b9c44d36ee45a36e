package quorum

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"

	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// A message may carry a snapshot. All other messages are much smaller.
	messageFrameBytesMax = snapshotFileBytesMax + 1<<20
	// sendQueueBytesMax limits the send queue for one node. Raft keeps at most inflightBytes
	// unacknowledged.
	sendQueueBytesMax = 2 * inflightBytes
	// receivedMax limits the messages that wait for the member.
	receivedMax = 1024
)

// Network implements Transport over connections between nodes. Those are authenticated, and it
// drops a message whose From differs from the connection's identity.
type Network struct {
	links    *peer.Links
	received chan Message
	logger   *slog.Logger

	mu struct {
		sync.Mutex
		warned map[ids.NodeID]struct{} // nodes whose invalid message has been logged
	}
}

// NetworkConfig configures a Network.
type NetworkConfig struct {
	Local  func() peer.Local // returns this node's current identity
	Dial   func(ctx context.Context, node ids.NodeID) (net.Conn, error)
	Logger *slog.Logger
}

// NewNetwork returns a network that has no connections yet.
func NewNetwork(cfg NetworkConfig) *Network {
	n := &Network{received: make(chan Message, receivedMax), logger: cfg.Logger}
	n.mu.warned = make(map[ids.NodeID]struct{})
	n.links = peer.NewLinks(peer.LinksConfig{
		Local: cfg.Local, Channel: peer.ChannelQuorum, Dial: cfg.Dial, Receive: n.receive, Logger: cfg.Logger,
		FrameBytesMax: messageFrameBytesMax, QueueBytesMax: sendQueueBytesMax,
	})
	return n
}

// Send implements Transport.
func (n *Network) Send(m Message) {
	frame, err := m.Append(nil)
	if err != nil {
		n.logger.Error("failed to send a metadata quorum message", "node", m.To, "error", err)
		return
	}
	n.links.Send(m.To, frame)
}

// Received implements Transport.
func (n *Network) Received() <-chan Message { return n.received }

// Serve handles a connection from another node until it closes. hello is the body of its first
// frame.
func (n *Network) Serve(conn net.Conn, hello []byte) error { return n.links.Serve(conn, hello) }

// Close closes all connections.
func (n *Network) Close() { n.links.Close() }

func (n *Network) receive(from peer.Identity, frame []byte) {
	m, err := DecodeMessage(frame)
	if err == nil && (m.From != Identity{Node: from.Node, Directory: from.Directory}) {
		err = fmt.Errorf("%w: node %d claims to be node %d with directory %s", ErrMessage, from.Node, m.From.Node, m.From.Directory)
	}
	if err != nil {
		n.logInvalidMessage(from, err)
		return
	}
	select {
	case n.received <- m:
	default: // Raft retransmits what it needs
	}
}

// logInvalidMessage logs the first invalid message from each node.
func (n *Network) logInvalidMessage(from peer.Identity, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, logged := n.mu.warned[from.Node]; logged {
		return
	}
	n.mu.warned[from.Node] = struct{}{}
	n.logger.Warn("dropped a metadata quorum message; similar ones are not logged", "node", from.Node, "error", err)
}
