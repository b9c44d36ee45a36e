package handler

import (
	"slices"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/twmb/franz-go/pkg/kerr"
)

// leaderHints lists the brokers that a response redirects the client to, each once (KIP-951).
type leaderHints struct{ nodes []wire.NodeEndpoint }

// leaderOf returns the leader of a partition according to this broker's metadata, and records that
// leader's address for the client of x. A topic is given by name or by id. code is the partition's
// error code. A broker that is cut off never names itself with NOT_LEADER_OR_FOLLOWER, although its
// metadata does: some clients would believe it, and retry at once instead of asking other brokers.
func (n *leaderHints) leaderOf(h *Handlers, x *server.Exchange, code int16, name string, id ids.TopicID, number int32) wire.LeaderIDAndEpoch {
	img := h.Image()
	t, known := img.TopicByID(id)
	if name != "" {
		t, known = img.Topic(name)
	}
	if !known || number < 0 || int(number) >= len(t.Partitions) || t.Partitions[number].Leader == ids.NoNode {
		return wire.LeaderIDAndEpoch{}
	}
	p := t.Partitions[number]
	if p.Leader == h.Node && code == kerr.NotLeaderForPartition.Code && h.lease().Check() != nil {
		return wire.LeaderIDAndEpoch{}
	}
	n.note(img, p.Leader, x.Conn.Listener())
	return wire.LeaderIDAndEpoch{Known: true, ID: p.Leader, Epoch: p.LeaderEpoch}
}

func (n *leaderHints) note(img *metadata.Image, leader ids.NodeID, listener string) {
	if slices.ContainsFunc(n.nodes, func(e wire.NodeEndpoint) bool { return e.ID == leader }) {
		return
	}
	if b, e, err := reachable(img, leader, listener); err == nil {
		n.nodes = append(n.nodes, wire.NodeEndpoint{ID: leader, Host: e.Host, Port: int32(e.Port), Rack: b.Rack})
	}
}
