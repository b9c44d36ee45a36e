package partition

import (
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/throttle"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Limiters are a broker's replication throttles in one direction. The zero value limits nothing.
type Limiters struct {
	Listed  *throttle.Limiter // for the replicas that a topic lists as throttled
	Planned *throttle.Limiter // for the replicas that the balancer adds, unless Listed applies
}

// choose returns the limiter for copying to the replica on node, or nil.
func (l Limiters) choose(s *State, node ids.NodeID, listed bool) *throttle.Limiter {
	switch {
	case listed && l.Listed != nil && l.Listed.Limits():
		return l.Listed
	case s.Move != nil && s.Move.Planned && l.Planned != nil && l.Planned.Limits() && !slices.Contains(s.Move.Original, node):
		return l.Planned
	}
	return nil
}

// sendLimiterLocked returns the limiter for the records sent to a follower, or nil. A follower that
// holds back the high watermark is never throttled. mu is held.
func (p *Partition) sendLimiterLocked(node ids.NodeID) *throttle.Limiter {
	c := &p.mu.core
	if slices.Contains(c.state.ISR, node) {
		return nil
	}
	p.progress.Lock()
	defer p.progress.Unlock()
	if f := c.follower(node); f == nil || c.holdsHighWatermark(f) {
		return nil
	}
	listed := p.Policy().LeaderThrottled
	return p.peers.Send.choose(&c.state, node, listed != nil && listed(p.TopicPartition().Partition))
}

// receiveLimiterLocked returns the limiter for this follower's fetches, or nil. A follower that has
// reached the high watermark is not throttled, since the leader may be waiting for it. mu and
// progress are held.
func (p *Partition) receiveLimiterLocked() *throttle.Limiter {
	c := &p.mu.core
	if c.catchUp.lag == lagNone || slices.Contains(c.state.ISR, c.node) {
		return nil
	}
	listed := p.Policy().FollowerThrottled
	return p.peers.Receive.choose(&c.state, c.node, listed != nil && listed(p.TopicPartition().Partition))
}

// throttledReadLocked reads as much for a follower as its throttle allows. mu is held.
func (p *Partition) throttledReadLocked(req *FollowerRead, res *FetchResult) (err error) {
	limiter := p.sendLimiterLocked(req.Node)
	if limiter == nil || req.From == p.Log().EndOffset() {
		res.Slice, err = p.readForFollowerLocked(req)
		return err
	}
	allowed, wait := limiter.Allow(time.Now())
	res.Throttled = true
	res.ThrottleDelay = wait
	if wait > 0 {
		return nil
	}
	limited := *req
	limited.MaxBytes = min(req.MaxBytes, allowed)
	res.Slice, err = p.readForFollowerLocked(&limited)
	limiter.Record(res.Slice.Len())
	return err
}
