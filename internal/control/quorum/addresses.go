package quorum

import (
	"cmp"
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Addresses is what a node has learned about where controllers are reached, as HOST:PORT. The maps
// are replaced, never changed.
type Addresses struct {
	// Voters has the committed address of each voter.
	Voters map[ids.NodeID]string
	// Reported has the address that each controller last gave for itself. It is all there is of a
	// node that is joining, has just moved, or was added by an entry that is not applied here yet.
	Reported map[ids.NodeID]string
}

// reportedMax bounds Addresses.Reported. A node that is forgotten reports its address again.
const reportedMax = 1000

// addresses returns the address of each voter. While a node's directory is being replaced, that of
// the new one takes precedence.
func (m *Membership) addresses() map[ids.NodeID]string {
	at := make(map[ids.NodeID]string)
	for _, voters := range [][]uint64{m.Conf.GetVotersOutgoing(), m.Conf.GetVoters()} {
		for _, id := range voters {
			if p := m.Peers[id]; p.Endpoint != "" {
				at[p.Node] = p.Endpoint
			}
		}
	}
	return at
}

func (m *Member) publishAddresses() {
	m.addresses.Voters = m.members.addresses()
	m.cfg.AddressesChanged(m.addresses)
}

func (m *Member) noteAddress(r *Report) {
	if r.Endpoint == "" || m.addresses.Reported[r.Node] == r.Endpoint {
		return
	}
	reported := make(map[ids.NodeID]string)
	if len(m.addresses.Reported) < reportedMax {
		maps.Copy(reported, m.addresses.Reported)
	}
	reported[r.Node] = r.Endpoint
	m.addresses.Reported = reported
	m.cfg.AddressesChanged(m.addresses)
}

// endpointOf returns where another controller is reached, or "" if that is not known. A configured
// address can only be newer than a committed one that is not kept up to date, or is still the founder's.
func (m *Member) endpointOf(node ids.NodeID) string {
	committed, configured := m.addresses.Voters[node], m.cfg.Endpoints[node]
	original := slices.ContainsFunc(m.standing.with, func(p Peer) bool { return p.Node == node && p.Endpoint == committed })
	if m.dynamic() && !original {
		return cmp.Or(committed, configured, m.addresses.Reported[node])
	}
	return cmp.Or(configured, committed, m.addresses.Reported[node])
}

// hasMoved reports whether this voter's committed address is out of date and may be updated.
func (m *Member) hasMoved() bool {
	return m.members.founded() && m.members.Peers[m.core.id].Endpoint != m.cfg.Endpoint && m.dynamic()
}

// relocate has a leader commit the address that a voter reports, if it is a new one.
func (m *Member) relocate(p Peer) error {
	id := m.members.voterOf(p.Node)
	known := m.members.Peers[id]
	if known.Identity != p.Identity || known.Endpoint == p.Endpoint || p.Endpoint == "" || m.changing() || !m.dynamic() {
		return nil
	}
	m.cfg.Logger.Info("a metadata quorum voter has a new address", "node", p.Node, "address", p.Endpoint, "old_address", known.Endpoint)
	return m.offer(m.core.ProposeChange(relocation(id, p)))
}

// greetSilentVoters tells the leader's address to the voters that do not respond. One that was down
// while the leader was added, or moved, has no other way to learn it.
func (m *Member) greetSilentVoters() {
	m.asked = 0
	for _, id := range slices.Sorted(maps.Keys(m.members.Peers)) {
		if id != m.core.id && m.members.votes(id) && m.ticks-max(m.lead.since, m.lead.heard[id].heard) >= electionTicks {
			m.ask(m.members.nodeOf(id), 0)
		}
	}
}
