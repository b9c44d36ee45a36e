package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Description is one member's view of the quorum. Only the leader knows the progress of the others.
type Description struct {
	Status
	ClusterID string    // "" before the founding entry, and for a sole voter
	Voters    []Replica // sorted by node id
	Observers []Replica // learners, which have an endpoint, and brokers
}

// Replica describes one node's copy of the metadata log.
type Replica struct {
	Peer
	LogEnd      ids.Offset // exclusive; NoOffset if unknown
	LastContact time.Time  // when its last message arrived; zero if unknown
	CaughtUp    time.Time  // when it was last known to be caught up; zero if unknown
}

// describe returns the member's current view of the quorum.
func (m *Member) describe(now time.Time) Description {
	d := Description{Status: m.Status(), ClusterID: m.members.ClusterID}
	for id, p := range m.peers() {
		if !m.members.isVoter(id) {
			continue
		}
		r := Replica{Peer: p, LogEnd: ids.NoOffset}
		if m.leadingTerm != 0 {
			if end := m.core.match(id); end > 0 { // 0 means that Raft does not know yet
				r.LogEnd = ids.Offset(end + 1)
			}
			t := m.lead.progress[id]
			r.LastContact = m.timeOf(t.lastContact, now)
			r.CaughtUp = m.timeOf(t.caughtUp, now)
		}
		if m.core != nil && id == m.core.id {
			r.LogEnd = ids.Offset(m.log.last() + 1)
			r.LastContact = now
			r.CaughtUp = now
		}
		d.Voters = append(d.Voters, r)
	}
	for who, c := range m.lead.learners {
		if m.ticks-c.lastContact <= learnerTimeoutTicks && m.members.Peers[m.members.voterOf(who.Node)].Identity != who {
			d.Observers = append(d.Observers, Replica{
				Peer:        Peer{Identity: who, Endpoint: c.endpoint},
				LogEnd:      ids.Offset(c.next),
				LastContact: m.timeOf(c.lastContact, now),
				CaughtUp:    m.timeOf(c.caughtUp, now),
			})
		}
	}
	for _, list := range [][]Replica{d.Voters, d.Observers} {
		slices.SortFunc(list, func(a, b Replica) int { return int(a.Node) - int(b.Node) })
	}
	return d
}

// peers returns the members by Raft id. Before the founding entry, and for a sole voter, the log
// records no directories, so only this member's own is known.
func (m *Member) peers() map[uint64]Peer {
	all := m.members.clone().Peers
	if all == nil {
		all = make(map[uint64]Peer)
	}
	for _, id := range m.members.Conf.GetVoters() {
		if _, known := all[id]; !known {
			all[id] = Peer{Identity: Identity{Node: m.members.nodeOf(id)}}
		}
	}
	for id, p := range all {
		all[id] = Peer{Identity: p.Identity, Endpoint: m.endpointOf(p.Node)}
	}
	if id := m.RaftID(); id != 0 {
		all[id] = Peer{Identity: m.cfg.self(), Endpoint: m.cfg.Endpoint}
	}
	return all
}

// timeOf converts a tick to a time. Tick 0 maps to the zero time.
func (m *Member) timeOf(tick uint64, now time.Time) time.Time {
	if tick == 0 {
		return time.Time{}
	}
	return now.Add(-time.Duration(m.ticks-tick) * tickInterval)
}

// Describe returns this node's current view of the quorum.
func (n *Node) Describe(ctx context.Context) (Description, error) {
	result := make(chan Description, 1)
	n.mu.Lock()
	switch {
	case n.mu.stopped:
		n.mu.Unlock()
		return Description{}, ErrStopped
	case len(n.mu.describers) >= readersMax:
		n.mu.Unlock()
		return Description{}, ErrOverloaded
	}
	n.mu.describers = append(n.mu.describers, result)
	n.wakeUp()
	n.mu.Unlock()
	select {
	case d := <-result:
		return d, nil
	case <-n.stopped:
		return Description{}, ErrStopped
	case <-ctx.Done():
		return Description{}, ctx.Err()
	}
}

// completeDescribes responds to the waiting calls of Describe.
func (n *Node) completeDescribes() {
	n.mu.Lock()
	describers := n.mu.describers
	n.mu.describers = nil
	n.mu.Unlock()
	if len(describers) == 0 {
		return
	}
	now := time.Now()
	d := n.member.describe(now)
	if d.Leader == n.cfg.NodeID {
		d.Observers = append(d.Observers, n.listObservers(now)...)
		slices.SortFunc(d.Observers, func(a, b Replica) int { return int(a.Node) - int(b.Node) })
	}
	for _, result := range describers {
		result <- d
	}
}

// replicaProgress is the leader's record of how well a replica keeps up. T is a time, in ticks or
// as a time.Time, whose zero value means never.
type replicaProgress[T any] struct {
	lastContact T      // when the replica's last message arrived
	caughtUp    T      // the latest time as of which it is known to have the whole log
	end         uint64 // a later end of the leader's log, which the replica has yet to reach
	at          T      // when the leader's log ended there
}

// update records the replica's position and the end of the leader's log. Under a constant stream of
// entries a healthy replica may never have the latest one, so it also counts as caught up to the
// time of an earlier end that it has reached.
func (t *replicaProgress[T]) update(has, end uint64, now T) {
	if has >= t.end {
		t.caughtUp = t.at
		t.end = end
		t.at = now
	}
	if has >= end {
		t.caughtUp = now
	}
	t.lastContact = now
}
