package quorum

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// bootstrapProbeTicks is the interval between probes while bootstrapping or without a leader.
	bootstrapProbeTicks = 10
	// fetchTicks is the interval between a learner's fetches if the last one got a response.
	fetchTicks = 4
	// fetchRetryTicks is the interval if it did not. A large snapshot may still be in transit.
	fetchRetryTicks = electionTicks / 2
	// unansweredMax is how many fetches may go unanswered before a learner tries another node.
	unansweredMax = 3
	// leaderlessProbeTicks is how long a voter goes without a leader before it checks whether it
	// is still a voter.
	leaderlessProbeTicks = 2 * electionTicks

	// replayBatchMax is how many stored entries one call of Work applies again.
	replayBatchMax = 1000
)

// learnerState is the state of a member that has no Raft id: one that is bootstrapping, or that
// follows the committed log without a vote. A voter uses only replaced and commit.
type learnerState struct {
	reports    map[ids.NodeID]Report // from the other voters, while bootstrapping
	replay     []Committed           // stored and committed, but not applied yet
	tail       *Tail                 // received, but not yet stored and applied
	stage      int                   // the progress of tail, for resuming after a full disk
	source     ids.NodeID            // the node to fetch from
	unanswered int                   // fetches since the last useful response
	leader     ids.NodeID            // according to the last response
	replaced   bool                  // a response showed this voter to be replaced or removed
	commit     Position              // a former voter reported this entry as committed
}

func newLearnerState() learnerState {
	return learnerState{reports: make(map[ids.NodeID]Report), source: ids.NoNode, leader: ids.NoNode}
}

// fetchNext requests the next entries, from the leader if it is known, and otherwise from each
// contact in rotation until one responds.
func (m *Member) fetchNext() {
	f := &m.learner
	f.unanswered++
	if f.unanswered > unansweredMax || f.source == ids.NoNode {
		contacts := m.contacts()
		if len(contacts) == 0 {
			return
		}
		at, _ := slices.BinarySearch(contacts, f.source+1)
		f.source = contacts[at%len(contacts)]
		f.unanswered = 1
	}
	m.probe(f.source, m.hard.Commit+1)
}

// handleFetchResult processes the response to fetchNext, and chooses the node to fetch from next.
func (m *Member) handleFetchResult(a *ProbeResponse) {
	f := &m.learner
	if a.Tail == nil { // the node cannot serve the log
		f.unanswered = unansweredMax
		return
	}
	f.unanswered = 0
	f.leader = a.Leader
	switch {
	case a.Leader == m.cfg.NodeID: // an earlier directory of this node
		f.leader = ids.NoNode
	case a.Leader != ids.NoNode && m.endpointOf(a.Leader) != "":
		f.source = a.Leader
	case a.Leader == ids.NoNode && a.Tail.Commit <= m.hard.Commit: // it is a learner, or partitioned
		f.unanswered = unansweredMax
	}
	f.offer(a.Tail)
}

// workAsLearner is Work for a member that has no Raft id.
func (m *Member) workAsLearner() (bool, error) {
	if m.record.role == roleForming {
		return m.workForming()
	}
	if changed, err := m.reconcileRole(); changed || err != nil {
		return true, err
	}
	f := &m.learner
	switch {
	case len(f.replay) > 0:
		return true, m.applyReplay()
	case f.tail != nil:
		return true, m.storeTail()
	}
	return false, nil
}

// queueReplay queues the stored entries that are committed but not applied, because the state
// machine has restarted from a snapshot.
func (m *Member) queueReplay(entries []*raftpb.Entry) {
	for _, e := range entries {
		if i := e.GetIndex(); m.applied.Index < i && i <= m.hard.Commit {
			m.learner.replay = append(m.learner.replay, committedEntry(e))
		}
	}
}

func (m *Member) applyReplay() error {
	f := &m.learner
	n := min(len(f.replay), replayBatchMax)
	for i := range f.replay[:n] {
		if err := m.apply(&f.replay[i]); err != nil {
			return err
		}
	}
	f.replay = f.replay[n:]
	return nil
}

// storeTail stores and applies the fetched entries or snapshot, which are already committed.
func (m *Member) storeTail() error {
	f := &m.learner
	advanced := true
	var err error
	if f.tail.Snapshot != nil {
		advanced, err = m.storeSnapshot(f.tail.Snapshot)
	} else {
		advanced, err = m.storeEntries(f.tail.Batches)
	}
	if err != nil {
		return err
	}
	f.tail = nil
	if advanced {
		m.fetchNext() // there may be more
	}
	return m.maybeSnapshot()
}

// storeEntries writes entries, then the hard state, and then applies them, in the same order as a
// voter. It reports whether they continued the applied state. The log may already have some of
// them, from a write that a full disk interrupted.
func (m *Member) storeEntries(batches []byte) (bool, error) {
	entries, err := readEntries(batches, m.applied)
	if err != nil {
		m.cfg.Logger.Debug("dropped metadata entries that do not continue the log", "error", err)
		return false, nil // a stale or reordered response
	}
	if len(entries) == 0 {
		return false, nil
	}
	end := entries[len(entries)-1]
	if m.learner.stage == 0 {
		if err := m.log.append(entries); err != nil {
			return false, markRetryable(err)
		}
		m.learner.stage = 1
	}
	if m.learner.stage == 1 {
		if err := m.log.sync(); err != nil {
			return false, err
		}
		m.learner.stage = 2
	}
	if err := m.persistCommit(Position{Index: end.GetIndex(), Term: end.GetTerm()}); err != nil {
		return false, err
	}
	m.log.setCommitted(m.hard.Commit)
	for _, e := range entries {
		c := committedEntry(e)
		if err := m.apply(&c); err != nil {
			return false, err
		}
	}
	return true, nil
}

// persistCommit durably advances a learner's commit index to p. The term never decreases, and the
// vote is kept within its term, because this directory may have voted under an earlier Raft id.
func (m *Member) persistCommit(p Position) error {
	s := State{Term: max(m.hard.Term, p.Term), Vote: m.hard.Vote, Commit: p.Index}
	if s.Term > m.hard.Term {
		s.Vote = 0
	}
	if err := writeState(m.cfg.FS, m.dir, storedState{State: s}); err != nil {
		return markRetryable(err)
	}
	m.hard = s
	m.truncating = false
	return nil
}

func (m *Member) storeSnapshot(content []byte) (bool, error) {
	s, err := decodeSnapshot(content)
	if err != nil || s.Index <= m.hard.Commit && m.learner.stage == 0 {
		return false, nil // a damaged snapshot, or a stale response
	}
	if m.learner.stage == 0 {
		if err := writeReceived(m.cfg.FS, m.dir, s.Position, content); err != nil {
			return false, markRetryable(err)
		}
		m.learner.stage = 1
	}
	if err := m.persistCommit(s.Position); err != nil {
		return false, err
	}
	return true, m.install(s)
}
