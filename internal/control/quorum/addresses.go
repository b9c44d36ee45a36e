package quorum

import (
	"cmp"
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Addresses holds the HOST:PORT of each controller, as far as this node knows. The maps are
// replaced, never modified.
type Addresses struct {
	// Voters has the committed address of each voter.
	Voters map[ids.NodeID]string
	// Reported has the address that each controller last reported for itself. It is the only source
	// for a node that is joining, has just moved, or was added by an entry not yet applied here.
	Reported map[ids.NodeID]string
}

// reportedMax bounds Addresses.Reported. A node whose entry is dropped reports its address again.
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

func (m *Member) recordAddress(r *Report) {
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

// endpointOf returns the address of another controller, or "" if it is unknown. The committed
// address takes precedence over the configured one, unless it may be out of date: that is, if the
// feature level does not allow updating it, or it is still the address from the bootstrap.
func (m *Member) endpointOf(node ids.NodeID) string {
	committed := m.addresses.Voters[node]
	configured := m.cfg.Endpoints[node]
	original := slices.ContainsFunc(m.record.firstSeen, func(p Peer) bool { return p.Node == node && p.Endpoint == committed })
	if m.dynamic() && !original {
		return cmp.Or(committed, configured, m.addresses.Reported[node])
	}
	return cmp.Or(configured, committed, m.addresses.Reported[node])
}

// addressChanged reports whether this voter's committed address is out of date and may be updated.
func (m *Member) addressChanged() bool {
	return m.members.founded() && m.members.Peers[m.core.id].Endpoint != m.cfg.Endpoint && m.dynamic()
}

// updateAddress proposes, on the leader, to commit the address that a voter reports if it is new.
func (m *Member) updateAddress(p Peer) error {
	id := m.members.voterOf(p.Node)
	known := m.members.Peers[id]
	if known.Identity != p.Identity || known.Endpoint == p.Endpoint || p.Endpoint == "" || m.changeInFlight() || !m.dynamic() {
		return nil
	}
	m.cfg.Logger.Info("a metadata quorum voter has a new address", "node", p.Node, "address", p.Endpoint, "old_address", known.Endpoint)
	return m.ignoreNotLeader(m.core.ProposeChange(relocation(id, p)))
}

// probeSilentVoters sends the leader's address to the voters that do not respond. A voter that was
// down while the leader was added or moved has no other way to learn it.
func (m *Member) probeSilentVoters() {
	m.ticksSinceProbe = 0
	for _, id := range slices.Sorted(maps.Keys(m.members.Peers)) {
		if id != m.core.id && m.members.isVoter(id) && m.ticks-max(m.lead.since, m.lead.progress[id].lastContact) >= electionTicks {
			m.probe(m.members.nodeOf(id), 0)
		}
	}
}
