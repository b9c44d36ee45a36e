package handler

import (
	"errors"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// rackRoute says which replica serves a consumer, given its client.rack (KIP-392). The zero value
// means the leader.
type rackRoute struct {
	// followerLease is set if this broker is in the consumer's rack, and so also serves it as a
	// follower.
	followerLease partition.Lease
	// inRack is set if this broker, as a leader, redirects the consumer. It selects the eligible
	// followers.
	inRack func(ids.NodeID) bool
}

// routeByRack returns the route for a fetch. Followers serve their rack regardless of their own
// replica.selector.class, so that it can be set one broker at a time. A leader without a lease does
// not redirect: if the controller is down, the followers have no lease either, and would send the
// consumer back.
func (h *Handlers) routeByRack(x *server.Exchange, rack string) rackRoute {
	switch {
	case rack == "":
		return rackRoute{}
	case rack == h.Config().Rack && h.Image().InMaintenance(h.Node):
		return rackRoute{followerLease: func() bool { return false }} // which sends the consumer to the leader
	case rack == h.Config().Rack:
		return rackRoute{followerLease: h.lease()}
	case !h.Config().Replication.RackAware || !h.lease()():
		return rackRoute{}
	}
	listener := x.Conn.Listener()
	return rackRoute{inRack: func(node ids.NodeID) bool {
		b, _, err := reachable(h.Image(), node, listener)
		return err == nil && b.Rack != nil && *b.Rack == rack && !h.Image().InMaintenance(node)
	}}
}

// recheckWithoutLease makes a broker without a lease read every partition of a consumer in its
// rack. A session reads only the partitions that have changed, and on a follower that is cut off
// none ever do.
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

// redirectToLeader turns the error of a stale follower into a redirect to the leader, and reports
// whether it did. NOT_LEADER_OR_FOLLOWER would not work: franz-go and librdkafka refresh their
// metadata, find the leader unchanged, and stay with the follower for minutes.
//
// Unlike a leader's redirection, this one does not end the fetch's wait. The leader may not know yet
// that the follower is stale, and the consumer would go back and forth without a pause.
func (c *fetchCall) redirectToLeader(r *fetchResult, err error) bool {
	stale, ok := errors.AsType[partition.StaleFollowerError](err)
	if ok && stale.Leader != ids.NoNode {
		r.redirected = true
		r.readReplica = stale.Leader
	}
	return ok && r.redirected
}
