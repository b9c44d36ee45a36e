package controller

import (
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// A new replica of a tiered partition copies only what is not uploaded, so one that a move removes
// may have the last copy of records whose objects are lost. Such a move holds the remote log when it
// starts, which makes the leader check the objects. It completes only after a check has found them all.

// dropsCopy reports whether the move of p removes a replica that may still have records. Replicas that
// a move has added do not count, so that a move can always be cancelled.
func (c *Core) dropsCopy(p *metadata.Partition) bool {
	return slices.ContainsFunc(metadata.Except(p.Move.Original, p.Move.Target), func(id ids.NodeID) bool {
		_, registered := c.pending.Broker(id)
		return registered
	})
}

// holdRemote returns the record that holds the remote log of a partition, or nil if it has no records.
func (c *Core) holdRemote(at located) *metadata.RemoteLogRecord {
	r, _ := c.pending.RemoteLog(at.t.ID, int32(at.index))
	if r.Start >= r.ServedEnd() {
		return nil
	}
	r.Held = true
	return &metadata.RemoteLogRecord{Partition: metadata.RemotePartition{Topic: at.t.ID, Partition: int32(at.index)}, Log: r}
}

// blockedByBucket returns why the move of a partition may not remove its old replicas, or "".
func (c *Core) blockedByBucket(at located) string {
	r, _ := c.pending.RemoteLog(at.t.ID, int32(at.index))
	switch {
	case !r.InDoubt() || !c.dropsCopy(at.p):
		return ""
	case r.HasLoss():
		return fmt.Sprintf("the bucket has lost records between offsets %d and %d, and an old replica may have the last copy "+
			"(moldau doctor says how to recover them or give them up)", max(r.LostBase, r.Start), r.LostEnd-1)
	}
	return "the leader has yet to check that the bucket has the records of the old replicas (if this lasts, run moldau doctor)"
}
