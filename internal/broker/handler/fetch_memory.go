package handler

import (
	"context"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// waitingPartitionBytes is the approximate memory of one partition of a waiting fetch, with its
	// result.
	waitingPartitionBytes = 640
	// Up to uncountedPartitionsMax partitions are not charged: they take no more than the
	// connection.
	uncountedPartitionsMax = 16
)

// reserveWaiting charges the client's share of the memory budget for the partitions that the
// session cache does not count. A client can have a waiting fetch on each connection, so if its
// share is exhausted, the fetch responds at once.
func (c *fetchCall) reserveWaiting() (release func(), ok bool) {
	uncounted := c.s.weight()
	if c.s.id != noSession {
		uncounted -= c.s.size
	}
	if uncounted <= uncountedPartitionsMax || c.s.follower != ids.NoNode {
		return func() {}, true
	}
	user := budget.User(c.x.Conn.Identity().Principal.Name)
	memory := budget.Memory.Hold(budget.WithPrincipal(context.Background(), user))
	return memory.Release, memory.TryGrow(int64(uncounted) * waitingPartitionBytes)
}
