package quorum

import (
	"fmt"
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

// Receive processes a message from another node.
func (m *Member) Receive(msg Message) error {
	if !m.accepts(&msg) {
		return nil
	}
	switch {
	case msg.Probe != nil:
		return m.handleProbe(msg.From, msg.Probe)
	case msg.ProbeResponse != nil:
		return m.handleProbeResponse(msg.From, msg.ProbeResponse)
	case msg.Read != nil:
		m.handleRemoteRead(msg.From.Node, msg.Read)
		return nil
	case msg.Commit != nil:
		m.learner.commit = *msg.Commit
		return nil
	case msg.Raft == nil || m.core == nil:
		return nil
	}
	from := msg.Raft.GetFrom()
	t := m.lead.progress[from]
	t.update(m.core.match(from), m.log.last(), m.ticks)
	m.lead.progress[from] = t
	if from == m.core.Leader() {
		m.leaderContactTick = m.ticks
	}
	m.recordRoute(&msg)
	if s := msg.Raft.GetSnapshot(); s != nil {
		return m.stepSnapshot(msg)
	}
	return m.stepCore(msg.Raft)
}

// stepCore passes a message to Raft, and adds advice for the operator if the logs conflict.
func (m *Member) stepCore(msg *raftpb.Message) error {
	if err := m.core.Step(msg); err != nil {
		return fmt.Errorf("%w; the disk of one of the two nodes was rolled back to an older state. If it is this node's, %s", err, m.cfg.remedy())
	}
	return nil
}

// stepSnapshot validates a snapshot and passes it to Raft. It drains the pending work before and
// after, so that a snapshot never shares an Effects with entries, whose writes would have to be
// ordered against it.
func (m *Member) stepSnapshot(msg Message) error {
	meta := msg.Raft.GetSnapshot().GetMetadata()
	s, err := decodeSnapshot(msg.Raft.GetSnapshot().GetData())
	if err != nil || s.Position != (Position{Index: meta.GetIndex(), Term: meta.GetTerm()}) {
		m.cfg.Logger.Warn("dropped a damaged metadata snapshot", "node", msg.From.Node, "error", err)
		return nil
	}
	if done, err := m.drain(); !done || m.core == nil {
		return err // the leader sends the snapshot again
	}
	if err := m.stepCore(msg.Raft); err != nil {
		return err
	}
	_, err = m.drain()
	return err
}

// drain calls Work until nothing is pending. done is false if it stopped early, as on a full disk.
func (m *Member) drain() (done bool, err error) {
	for worked := true; worked; {
		if worked, err = m.Work(); err != nil {
			if DiskFull(err) {
				err = nil // the next Work reports it
			}
			return false, err
		}
	}
	return true, nil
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
		tail, err := m.committedView().read(req.Next)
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
	}
	return nil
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
	if f.tail == nil {
		f.tail = a.Tail
		f.stage = 0
	}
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

func (m *Member) workForming() (bool, error) {
	switch decideBootstrap(m.cfg.self(), m.cfg.Voters, m.learner.reports) {
	case joinAsVoter:
		if err := m.cfg.MayFound(); err != nil {
			return false, err
		}
		if seen, err := m.recordFirstSeen(Peer{Identity: m.cfg.self(), Endpoint: m.cfg.Endpoint}); !seen {
			return false, err
		}
		return true, m.finishBootstrap(roleVoter)
	case joinAsLearner:
		return true, m.finishBootstrap(roleLearner)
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
