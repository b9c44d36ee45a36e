package quorum

import (
	"maps"
	"slices"
)

const (
	// handoverTicks is how long a leader holds proposals back for its successor to catch up and campaign.
	handoverTicks = electionTicks
	// handoverRetryTicks is the time from one attempt to the next.
	handoverRetryTicks = 8 * electionTicks
)

// handover is a leader's latest attempt to have another voter lead.
type handover struct {
	began     uint64 // a tick; 0 before the first attempt of a term
	successor uint64 // a Raft id; 0 once it was told to campaign
}

// handingOver reports whether proposals should wait. One that does not is not lost, but may cost the
// successor the election.
func (m *Member) handingOver() bool {
	began := m.lead.handover.began
	return began != 0 && m.ticks-began < handoverTicks
}

// tickHandover passes the leadership on if this node is in maintenance mode. Such a node still
// campaigns, because it may be the only one that can win.
func (m *Member) tickHandover() {
	if m.leadingTerm == 0 || !m.cfg.InMaintenance(m.cfg.NodeID) || m.change != nil || m.changeInFlight() {
		return
	}
	h := &m.lead.handover
	if h.began == 0 || m.ticks-h.began >= handoverRetryTicks {
		if id := m.successor(); id != 0 {
			m.cfg.Logger.Info("this node is in maintenance mode, and hands over the metadata quorum", "node", m.members.nodeOf(id))
			*h = handover{began: m.ticks, successor: id}
		}
	}
	if m.handingOver() && h.successor != 0 && m.core.match(h.successor) == m.log.last() {
		m.core.askToCampaign(h.successor)
		h.successor = 0
	}
}

// successor returns the voter out of maintenance mode that was caught up last, or 0 if none keeps up.
func (m *Member) successor() (best uint64) {
	for _, id := range slices.Sorted(maps.Keys(m.lead.progress)) {
		caughtUp := m.lead.progress[id].caughtUp
		if !m.members.isVoter(id) || m.cfg.InMaintenance(m.members.nodeOf(id)) || m.ticks-caughtUp >= electionTicks {
			continue
		}
		if caughtUp > m.lead.progress[best].caughtUp {
			best = id
		}
	}
	return best
}

// askToCampaign tells a voter that has the whole log to start an election at once.
//
// Raft drops proposals during a transfer, and stays the leader if the transfer fails, so the
// controller would wait for those entries forever. A transfer to the leader itself ends that state.
func (c *Core) askToCampaign(id uint64) {
	c.raw.TransferLeader(id)
	c.raw.TransferLeader(c.id)
}
