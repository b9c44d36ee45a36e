package quorum

import (
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// ReadIndex asks from which entry on a read sees everything that was answered before. ReadsDone
// tells when that is applied, or never: whoever asks asks again. The number must not repeat one
// that this node used before, not even before a restart.
func (m *Member) ReadIndex(number uint64) {
	switch {
	case m.onlyVoter() && m.leading == 0:
		// Raft would respond at once, before the entries of earlier terms are known to be committed.
	case m.core != nil:
		m.core.ReadIndex(number)
	case slices.Contains(m.members.seats(), m.cfg.NodeID):
		// A directory that replaces a voter waits for its vote, so that its node is not ready without it.
	case m.follow.leader != ids.NoNode && m.dynamic():
		m.post(Message{To: m.follow.leader, Read: &RemoteRead{Number: number}})
	}
}

// hearRead takes the request of a node without a vote, or the leader's response to this one's.
func (m *Member) hearRead(from ids.NodeID, r *RemoteRead) {
	if r.Index == 0 {
		if m.leading != 0 {
			m.core.ReadIndexFor(from, r.Number)
		}
		return
	}
	m.reads = append(m.reads, Read{r.Number, r.Index, ids.NoNode})
	if m.core == nil && m.follow.silent == 0 && r.Index > m.hard.Commit {
		m.askOne()
	}
}

// takeReads keeps this member's reads until they are applied, and returns those of other nodes.
func (m *Member) takeReads(reads []Read) {
	for _, r := range reads {
		if r.For == ids.NoNode {
			m.reads = append(m.reads, r)
		} else {
			m.post(Message{To: r.For, Read: &RemoteRead{r.Number, r.Index}})
		}
	}
}

// ReadsDone returns the numbers of the reads that may be answered from what is applied now.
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
