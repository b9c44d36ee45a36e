package quorum

import (
	"cmp"
	"errors"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// replaceAfterTicks is how long a voter must be unreachable before the leader replaces it with
	// another directory of its node. Otherwise two nodes that share a node.id by mistake would keep
	// replacing each other.
	replaceAfterTicks = 3 * electionTicks
	// caughtUpEntries is how far a learner may be behind the commit index and still replace a
	// voter.
	caughtUpEntries = 1000
)

// leaderState is what the leader tracks in addition to Raft's own state. It is reset in each term.
type leaderState struct {
	term             uint64
	since            uint64 // the tick at which the term began
	foundingProposed bool
	lastChange       uint64                             // the tick of the last step of a replacement
	progress         map[uint64]replicaProgress[uint64] // in ticks, by Raft id

	learners map[Identity]learner
	handover handover
}

// setLeading reports a change of leadership to the state machine; term is 0 if this member is not
// the leader. In a quorum of several voters, the first leader proposes the founding entry instead,
// and is reported only once that is applied.
func (m *Member) setLeading(term uint64) error {
	if term != m.lead.term {
		m.lead = leaderState{term: term, since: m.ticks, lastChange: m.ticks, progress: make(map[uint64]replicaProgress[uint64])}
	}
	if term != 0 && m.record.role != roleSole && !m.members.founded() {
		if m.lead.foundingProposed {
			return nil
		}
		m.lead.foundingProposed = true
		return m.ignoreNotLeader(m.core.Propose(m.foundingEntry()))
	}
	before := m.leadingTerm
	m.leadingTerm = term
	if before == term {
		return nil
	}
	if before != 0 {
		m.state.LeaderChanged(false, ids.LeaderEpoch(before))
	}
	if term != 0 {
		m.state.LeaderChanged(true, ids.LeaderEpoch(term))
	}
	return nil
}

// ignoreNotLeader filters the result of one of the member's own proposals. If leadership was lost,
// the next leader makes the proposal again.
func (m *Member) ignoreNotLeader(err error) error {
	if errors.Is(err, ErrNotLeader) {
		return nil
	}
	return err
}

// foundingEntry returns the entry that records the cluster id and the directories with which this
// leader bootstrapped.
func (m *Member) foundingEntry() []byte {
	peers := make(map[uint64]Peer)
	for _, p := range m.record.firstSeen {
		if m.members.isVoter(RaftID(p.Node)) { // skip nodes that were dropped from the configuration
			peers[RaftID(p.Node)] = p
		}
	}
	applied, _ := m.cfg.Cluster() // a quorum that grows from one voter already has an id
	return withKind(kindFounding, appendPeers(nil, cmp.Or(applied, m.cfg.ClusterID), peers))
}

// handleProbeAsLeader acts on what a probe reveals about its sender, if this member is the leader.
func (m *Member) handleProbeAsLeader(req *Probe) error {
	switch {
	case m.leadingTerm == 0:
		return nil
	case req.Next == 0:
		return m.updateAddress(Peer{Identity: req.Report.Identity, Endpoint: req.Report.Endpoint})
	}
	m.recordLearner(req)
	if m.record.role == roleSole {
		return m.prepareToGrow()
	}
	return m.replaceVoter(req.Report.Identity, req)
}

// replaceVoter replaces an unreachable voter with a learner of the same node, in two steps. An
// admission entry gives the learner a Raft id, and then one joint change swaps it for the old id.
func (m *Member) replaceVoter(who Identity, req *Probe) error {
	old := m.members.voterOf(who.Node)
	switch {
	case old == 0 || old == m.core.id || m.change != nil || m.changeInFlight():
		return nil
	case req.Next+caughtUpEntries <= m.hard.Commit:
		return nil
	case m.ticks-max(m.lead.since, m.lead.progress[old].lastContact) < replaceAfterTicks || m.ticks-m.lead.lastChange < electionTicks:
		return nil
	}
	m.lead.lastChange = m.ticks
	if id := m.members.admitted(who); id != 0 && !m.members.isVoter(id) {
		m.cfg.Logger.Info("replacing a metadata quorum voter with the new directory of its node", "node", who.Node,
			"directory", who.Directory.String(), "old_raft_id", old, "raft_id", id)
		return m.ignoreNotLeader(m.core.ProposeChange(replacement(old, id, m.members.Peers[id])))
	}
	return m.admit(Peer{Identity: who, Endpoint: req.Report.Endpoint})
}

// admit proposes the admission entry, whose index determines the new member's Raft id.
func (m *Member) admit(p Peer) error {
	return m.ignoreNotLeader(m.core.Propose(withKind(kindAdmission, appendPeers(nil, "", map[uint64]Peer{0: p}))))
}
