package quorum

import (
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// ReadIndex starts a linearizable read. ReadsDone returns its number once the read index is
// applied. That may never happen, so the caller must retry. The number must not have been used by
// this node for another read, even before a restart.
func (m *Member) ReadIndex(number uint64) {
	switch {
	case m.onlyVoter() && m.leadingTerm == 0:
		// Raft would respond at once, before the entries of earlier terms are known to be committed.
	case m.core != nil:
		m.core.ReadIndex(number)
	case slices.Contains(m.members.allVoters(), m.cfg.NodeID):
		// A directory that replaces a voter waits for its vote, so that its node is not ready without it.
	case m.learner.leader != ids.NoNode && m.dynamic():
		m.post(Message{To: m.learner.leader, Read: &RemoteRead{Number: number}})
	}
}

// handleRemoteRead processes a learner's read index request, or the leader's response to one.
func (m *Member) handleRemoteRead(from ids.NodeID, r *RemoteRead) {
	if r.Index == 0 {
		if m.leadingTerm != 0 {
			m.core.ReadIndexFor(from, r.Number)
		}
		return
	}
	m.reads = append(m.reads, Read{Number: r.Number, Index: r.Index, For: ids.NoNode})
	if m.core == nil && m.learner.unanswered == 0 && r.Index > m.hard.Commit {
		m.fetchNext()
	}
}

// takeReads queues this member's reads until their index is applied, and sends the others to the
// learners that requested them.
func (m *Member) takeReads(reads []Read) {
	for _, r := range reads {
		if r.For == ids.NoNode {
			m.reads = append(m.reads, r)
		} else {
			m.post(Message{To: r.For, Read: &RemoteRead{Number: r.Number, Index: r.Index}})
		}
	}
}

// ReadsDone returns, once, the numbers of the reads whose index has been applied.
func (m *Member) ReadsDone() (numbers []uint64) {
	waiting := m.reads[:0]
	for _, r := range m.reads {
		if r.Index <= m.applied.Index {
			numbers = append(numbers, r.Number)
		} else {
			waiting = append(waiting, r)
		}
	}
	m.reads = waiting
	return numbers
}
