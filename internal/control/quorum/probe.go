package quorum

import (
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// tickProbes sends the periodic probes that this member's role calls for.
func (m *Member) tickProbes() {
	switch {
	case m.leadingTerm != 0:
		if m.ticksSinceProbe >= electionTicks {
			m.probeSilentVoters()
		}
	case m.core != nil && m.ticksWithoutLeader >= leaderlessProbeTicks, m.record.role == roleForming:
		if m.ticksSinceProbe >= bootstrapProbeTicks {
			m.probeAll()
		}
	case m.core != nil:
		if leader := m.leader(); m.ticksSinceProbe >= electionTicks && leader != ids.NoNode && m.addressChanged() {
			m.probe(leader, 0) // the probe reports the new address to the leader
		}
	case m.ticksSinceProbe >= fetchTicks && m.learner.unanswered == 0 || m.ticksSinceProbe >= fetchRetryTicks:
		m.fetchNext()
	}
}

func (m *Member) probe(node ids.NodeID, next uint64) {
	m.ticksSinceProbe = 0
	m.post(Message{To: node, Probe: &Probe{Report: m.report(), Next: next}})
}

// contacts returns the other nodes that may know the quorum, sorted: its voters as far as this
// member has applied them, and the configured ones.
func (m *Member) contacts() []ids.NodeID {
	nodes := slices.Concat(m.members.allVoters(), m.cfg.Voters, m.cfg.Contacts)
	slices.Sort(nodes)
	return slices.DeleteFunc(slices.Compact(nodes), func(node ids.NodeID) bool { return node == m.cfg.NodeID })
}

// probeAll probes every contact whose node id is known. It skips those known only by address,
// because a second connection to a voter would displace the one that carries an election.
func (m *Member) probeAll() {
	for _, node := range m.contacts() {
		if node >= 0 {
			m.probe(node, 0)
		}
	}
}

// handleProbe responds to a probe with this node's view of the quorum, and any requested entries.
func (m *Member) handleProbe(who Identity, req *Probe) error {
	if req.Report.Identity != who {
		return nil
	}
	m.recordAddress(&req.Report)
	if m.record.role == roleForming {
		if seen, err := m.recordFirstSeen(Peer{Identity: who, Endpoint: req.Report.Endpoint}); !seen {
			return err
		}
	}
	a := &ProbeResponse{
		Directory: who.Directory,
		Report:    m.report(),
		Founded:   m.members.founded(),
		Applied:   m.applied.Index,
		Leader:    ids.NoNode,
	}
	// Only voters name a leader. Learners would keep pointing each other to one that is gone.
	if m.core != nil {
		a.Leader = m.leader()
	}
	for id, p := range m.members.Peers {
		if p.Identity == who && m.members.isVoter(id) {
			a.RaftID = max(a.RaftID, id)
		}
	}
	// A former voter may be the only contact that a node has. Its log leads to the current voters.
	if req.Next > 0 && (m.core != nil || m.dynamic()) {
		tail, err := m.tailFor(who, req.Next)
		if isExhausted(err) {
			return nil // the learner retries
		}
		if err != nil {
			return err
		}
		a.Tail = tail
	}
	m.post(Message{To: who.Node, ProbeResponse: a})
	if m.record.role == roleRetired && req.Next == 0 && m.dynamic() {
		m.post(Message{To: who.Node, Commit: new(m.applied)})
	}
	return m.handleProbeAsLeader(req)
}

// handleProbeResponse processes the response to one of this member's probes.
func (m *Member) handleProbeResponse(from Identity, a *ProbeResponse) error {
	if a.Directory != m.cfg.DirectoryID || a.Report.Identity != from {
		return nil
	}
	m.recordAddress(&a.Report)
	f := &m.learner
	switch {
	case m.record.role == roleForming:
		seen, err := m.recordFirstSeen(Peer{Identity: from, Endpoint: a.Report.Endpoint})
		if seen {
			f.reports[from.Node] = a.Report
		}
		return err
	case m.core != nil:
		// The responder's membership is authoritative if it has applied more than is committed
		// here.
		if a.Founded && a.RaftID != m.core.id && a.Applied > m.hard.Commit {
			f.replaced = true
		}
	case from.Node == f.source || f.source < ids.NoNode:
		m.handleFetchResult(a)
	case a.Tail != nil && a.Tail.Snapshot != nil: // it took so long that another node was asked
		f.offer(a.Tail)
	}
	return nil
}
