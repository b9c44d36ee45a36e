package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Description is the quorum as one of its members knows it. Only the leader knows how far the others are.
type Description struct {
	Status
	ClusterID string    // "" before the quorum has been founded, and while it has only ever had one voter
	Voters    []Replica // by node id
	Observers []Replica // following without a vote; only controllers among them have an endpoint
}

// Replica is a member's log.
type Replica struct {
	Peer
	LogEnd   ids.Offset // exclusive; NoOffset where it is not known
	Heard    time.Time  // when the member was last heard of; zero where that is not known
	CaughtUp time.Time  // when it was last known to lack nothing; zero where that is not known
}

// describe returns the quorum as of now.
func (m *Member) describe(now time.Time) Description {
	d := Description{Status: m.Status(), ClusterID: m.members.ClusterID}
	for id, p := range m.peers() {
		if !m.members.votes(id) {
			continue
		}
		r := Replica{Peer: p, LogEnd: ids.NoOffset}
		if m.leading != 0 {
			if end := m.core.match(id); end > 0 { // 0 is what raft begins with, before it knows
				r.LogEnd = ids.Offset(end + 1)
			}
			t := m.lead.heard[id]
			r.Heard, r.CaughtUp = m.timeOf(t.heard, now), m.timeOf(t.caughtUp, now)
		}
		if m.core != nil && id == m.core.id {
			r.LogEnd, r.Heard, r.CaughtUp = ids.Offset(m.log.last()+1), now, now
		}
		d.Voters = append(d.Voters, r)
	}
	for who, c := range m.lead.candidates {
		if m.ticks-c.heard <= candidateTicks && m.members.Peers[m.members.voterOf(who.Node)].Identity != who {
			d.Observers = append(d.Observers, Replica{Peer{who, c.endpoint}, ids.Offset(c.next), m.timeOf(c.heard, now), m.timeOf(c.caughtUp, now)})
		}
	}
	for _, list := range [][]Replica{d.Voters, d.Observers} {
		slices.SortFunc(list, func(a, b Replica) int { return int(a.Node) - int(b.Node) })
	}
	return d
}

// peers returns the members by raft id. Of a quorum of one, and before the first entry, no entry tells of directories.
func (m *Member) peers() map[uint64]Peer {
	all := m.members.clone().Peers
	if all == nil {
		all = make(map[uint64]Peer)
	}
	for _, id := range m.members.Conf.GetVoters() {
		if _, told := all[id]; !told {
			all[id] = Peer{Identity: Identity{Node: m.members.nodeOf(id)}}
		}
	}
	for id, p := range all {
		all[id] = Peer{p.Identity, m.endpointOf(p.Node)}
	}
	if id := m.RaftID(); id != 0 {
		all[id] = Peer{Identity: m.cfg.self(), Endpoint: m.cfg.Endpoint}
	}
	return all
}

// timeOf returns when a tick was, the zero time for tick 0.
func (m *Member) timeOf(tick uint64, now time.Time) time.Time {
	if tick == 0 {
		return time.Time{}
	}
	return now.Add(-time.Duration(m.ticks-tick) * tickInterval)
}

// Describe returns the quorum as this node knows it now.
func (n *Node) Describe(ctx context.Context) (Description, error) {
	answer := make(chan Description, 1)
	n.mu.Lock()
	switch {
	case n.mu.over:
		n.mu.Unlock()
		return Description{}, ErrStopped
	case len(n.mu.curious) >= readersMax:
		n.mu.Unlock()
		return Description{}, ErrOverloaded
	}
	n.mu.curious = append(n.mu.curious, answer)
	n.wakeUp()
	n.mu.Unlock()
	select {
	case d := <-answer:
		return d, nil
	case <-n.stopped:
		return Description{}, ErrStopped
	case <-ctx.Done():
		return Description{}, ctx.Err()
	}
}

// tell answers those who have called Describe.
func (n *Node) tell() {
	n.mu.Lock()
	curious := n.mu.curious
	n.mu.curious = nil
	n.mu.Unlock()
	if len(curious) == 0 {
		return
	}
	now := time.Now()
	d := n.member.describe(now)
	if d.Leader == n.cfg.NodeID {
		d.Observers = append(d.Observers, n.observing(now)...)
		slices.SortFunc(d.Observers, func(a, b Replica) int { return int(a.Node) - int(b.Node) })
	}
	for _, answer := range curious {
		answer <- d
	}
}

// trail is what a leader knows of a member over time, by a clock whose zero value says never.
type trail[T any] struct {
	heard    T      // when the member said something last
	caughtUp T      // the latest time known whose log it has whole
	end      uint64 // of the leader's log at some time after that, which the member has not reached yet
	at       T      // that time
}

// hear notes what the member has and where the leader's log ends. Where entries never stop coming it may always lack the newest, and has
// those of a moment ago all the same.
func (t *trail[T]) hear(has, end uint64, now T) {
	if has >= t.end {
		t.caughtUp, t.end, t.at = t.at, end, now
	}
	if has >= end {
		t.caughtUp = now
	}
	t.heard = now
}
