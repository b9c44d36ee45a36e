package handler

import (
	"errors"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// rackRoute is what a consumer's client.rack means for its fetch (KIP-392). The zero value has
// leaders serve it.
type rackRoute struct {
	// followerLease is set if this broker is in the consumer's rack, and so serves it as a follower too.
	followerLease partition.Lease
	// inRack is set if this broker, as a leader, sends the consumer to the followers that it accepts.
	inRack func(ids.NodeID) bool
}

// routeByRack routes a fetch. Followers serve their rack whatever their own replica.selector.class
// is, so that it can be set one broker at a time. A leader without a lease redirects nobody: if the
// controller is down, the followers have none either and would send the consumer back.
func (h *Handlers) routeByRack(x *server.Exchange, rack string) rackRoute {
	switch {
	case rack == "":
		return rackRoute{}
	case rack == h.Config().Rack:
		return rackRoute{followerLease: h.lease()}
	case !h.Config().Replication.RackAware || !h.lease()():
		return rackRoute{}
	}
	listener := x.Conn.Listener()
	return rackRoute{inRack: func(node ids.NodeID) bool {
		b, _, err := reachable(h.Image(), node, listener)
		return err == nil && b.Rack != nil && *b.Rack == rack
	}}
}

// recheckWithoutLease has a broker without a lease read every partition of a consumer in its rack. A
// session reads only partitions with news, and a follower that is cut off never has any.
func (c *fetchCall) recheckWithoutLease() {
	if c.rack.followerLease == nil || c.rack.followerLease() {
		return
	}
	for _, p := range c.s.byKey {
		if p != nil {
			c.s.enqueue(p)
		}
	}
}

// redirectToLeader turns the error of a stale follower into a redirection to the leader, and reports whether
// it did. NOT_LEADER_OR_FOLLOWER would not do: franz-go and librdkafka refresh their metadata, find
// the leader unchanged, and stay with the follower for minutes.
//
// Unlike a leader's redirection, this one does not end the fetch's wait. The leader may not know yet
// that the follower is stale, and the consumer would go back and forth without a pause.
func (c *fetchCall) redirectToLeader(r *fetchResult, err error) bool {
	stale, ok := errors.AsType[partition.StaleFollowerError](err)
	if ok && stale.Leader != ids.NoNode {
		r.redirected, r.readReplica = true, stale.Leader
	}
	return ok && r.redirected
}
