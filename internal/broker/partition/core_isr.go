package partition

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// ISRMember is a member of a proposed ISR.
type ISRMember struct {
	Node        ids.NodeID
	BrokerEpoch int64 // NoBrokerEpoch if the replica has not fetched yet
}

// ISRChange is a leader's proposal to replace the ISR that the metadata has at PartitionEpoch
// (AlterPartition, KIP-497).
type ISRChange struct {
	LeaderEpoch    ids.LeaderEpoch
	PartitionEpoch int32
	ISR            []ISRMember
}

func (s *ISRChange) has(node ids.NodeID) bool {
	return s != nil && slices.ContainsFunc(s.ISR, func(m ISRMember) bool { return m.Node == node })
}

// mayJoin reports whether a follower is outside the ISR, is eligible, and has every record that may
// be committed and none that is deleted.
func (c *Core) mayJoin(f *follower) bool {
	return !slices.Contains(c.state.ISR, f.node) && f.end >= c.highWatermark && f.end >= c.leader.epochStart && !f.untrimmed && c.eligible(f)
}

// ProposeISR returns the ISR change to send to the controller. It returns false if the ISR needs no
// change, or while the outcome of the last change is expected from the metadata. Until that outcome
// is known, the high watermark waits for the members of both the old and the proposed ISR.
//
// The same change is returned until a response arrives, since responses can be lost. It is also
// returned again if the metadata does not change within replica.lag.time.max.ms of the response: a
// controller that responded from uncommitted state may have lost that state.
func (c *Core) ProposeISR(now time.Time) (ISRChange, bool) {
	c.leader.now = later(c.leader.now, now)
	c.refreshCaughtUp()
	if !c.IsLeader() || c.leader.suspended {
		return ISRChange{}, false
	}
	if !c.leader.respondedAt.IsZero() && c.leader.now.Sub(c.leader.respondedAt) <= c.rules.LagMax {
		return ISRChange{}, false
	}
	if c.leader.pendingISR == nil {
		c.leader.pendingISR = c.desiredISR()
		if c.leader.pendingISR == nil {
			return ISRChange{}, false
		}
		c.leader.attempts = 0
		c.leader.sentAt = c.leader.now
		c.leader.respondedAt = time.Time{}
	}
	c.leader.attempts++
	return *c.leader.pendingISR, true
}

// refreshCaughtUp marks the followers at the log end as caught up now. A fetch session omits idle
// partitions, so otherwise the next append would make followers appear to have lagged since the
// previous one.
func (c *Core) refreshCaughtUp() {
	for i := range c.leader.followers {
		if f := &c.leader.followers[i]; f.end == c.end {
			f.lastCaughtUp = c.leader.now
		}
	}
}

// desiredISR returns the ISR change that is due, or nil.
func (c *Core) desiredISR() *ISRChange {
	own := NoBrokerEpoch
	if c.activeBrokerEpoch != nil {
		own = c.activeBrokerEpoch(c.node)
	}
	wanted := []ISRMember{{Node: c.node, BrokerEpoch: own}}
	changed := false
	for i := range c.leader.followers {
		f := &c.leader.followers[i]
		in := slices.Contains(c.state.ISR, f.node)
		stays := in && c.caughtUp(f) || c.mayJoin(f)
		if stays {
			wanted = append(wanted, ISRMember{Node: f.node, BrokerEpoch: f.brokerEpoch})
		}
		changed = changed || in != stays
	}
	if !changed && !c.MoveConfirmable() {
		return nil
	}
	return &ISRChange{LeaderEpoch: c.state.LeaderEpoch, PartitionEpoch: c.state.PartitionEpoch, ISR: wanted}
}

// ErrNotSent is the result of an ISR change that did not reach any controller.
var ErrNotSent = errors.New("the request was not sent")

// HandleISRResponse processes the result of a proposed change: nil, ErrNotSent or an AlterPartition
// error. It reports whether the change must be sent again.
//
// A change stays pending until the metadata changes, unless it is certain never to be applied. A
// rejection alone does not prove that: an earlier attempt whose response was lost may have
// succeeded, or a delayed one still may. No attempt is assumed to stay in flight for longer than
// replica.lag.time.max.ms.
func (c *Core) HandleISRResponse(change *ISRChange, err error, now time.Time) (again bool) {
	l := &c.leader
	if l.pendingISR == nil || l.pendingISR.LeaderEpoch != change.LeaderEpoch || l.pendingISR.PartitionEpoch != change.PartitionEpoch {
		return false
	}
	l.now = later(l.now, now)
	switch {
	case errors.Is(err, ErrNotSent):
		l.attempts--
		if l.attempts == 0 {
			l.pendingISR = nil // a different ISR may be needed by the time there is a controller
		}
	case err == nil, isAny(err, kerr.InvalidUpdateVersion, kerr.FencedLeaderEpoch, kerr.NewLeaderElected,
		kerr.UnknownTopicID, kerr.UnknownTopicOrPartition):
		l.respondedAt = l.now
		return false
	case isAny(err, kerr.IneligibleReplica, kerr.InvalidRequest, kerr.OperationNotAttempted) &&
		(l.attempts == 1 || l.now.Sub(l.sentAt) > c.rules.LagMax):
		l.pendingISR = nil
		l.respondedAt = time.Time{}
		return false
	}
	return true
}

func isAny(err error, of ...*kerr.Error) bool {
	for _, e := range of {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}
