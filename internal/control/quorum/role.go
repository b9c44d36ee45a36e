package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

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
	progress         map[uint64]replicaProgress[uint64] // in ticks, by raft id

	learners map[Identity]learner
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

// reconcileRole brings this directory's role in line with the membership, and reports whether it
// changed anything.
func (m *Member) reconcileRole() (changed bool, err error) {
	if m.record.role == roleSole || m.record.role == roleForming {
		return false, nil
	}
	mine := m.members.admitted(m.cfg.self())
	switch {
	case mine > m.record.id && slices.Contains(m.members.Conf.GetVoters(), mine):
		return true, m.becomeVoter(mine)
	case m.core == nil:
		return false, nil
	case m.learner.replaced:
		return true, m.retire()
	case m.applied.Index < m.hard.Commit:
		// Still replaying the log: the entry that admitted this directory may be yet to come.
	case m.members.founded() && m.members.Peers[m.record.id].Identity != m.cfg.self():
		return true, m.retire()
	case m.learner.commit.Index > m.hard.Commit && m.core.Leader() == 0 && m.core.has(m.learner.commit):
		return true, m.learnCommit()
	}
	return false, nil
}

// learnCommit advances the commit index on a former voter's notice. A leader that removes itself
// may be the only node to know that the removal is committed, and the others would wait forever for
// its vote. Raft accepts a commit index only from a leader, so it is restarted from the disk.
func (m *Member) learnCommit() error {
	state := m.hard
	state.Commit = m.learner.commit.Index
	entries, err := m.log.entries(max(m.lastSnapshot.Index+1, m.log.first()))
	if err != nil {
		return err
	}
	if err := writeState(m.cfg.FS, m.dir, storedState{State: state}); err != nil {
		return markRetryable(err)
	}
	m.hard = state
	m.log.setCommitted(state.Commit)
	return m.startCore(m.core.id, entries)
}

// becomeVoter starts voting under the Raft id with which this directory was admitted.
func (m *Member) becomeVoter(id uint64) error {
	s := memberRecord{Identity: m.cfg.self(), role: roleVoter, id: id}
	if err := writeMemberRecord(m.cfg.FS, m.dir, s); err != nil {
		return markRetryable(err)
	}
	m.cfg.Logger.Info("this node is now a voter of the metadata quorum", "node", m.cfg.NodeID, "raft_id", id)
	m.record = s
	entries, err := m.log.entries(max(m.lastSnapshot.Index+1, m.log.first()))
	if err != nil {
		return err
	}
	m.learner = newLearnerState()
	if err := m.setLeading(0); err != nil {
		return err
	}
	return m.startCore(id, entries)
}

// recordFirstSeen durably records p if it is the first directory seen of a configured voter. That
// must precede any response to p. It returns false if the write failed, with a nil error if the
// disk is full.
func (m *Member) recordFirstSeen(p Peer) (bool, error) {
	if !slices.Contains(m.cfg.Voters, p.Node) {
		return true, nil
	}
	s := m.record
	var added bool
	s.firstSeen, added = addFirstSeen(s.firstSeen, p)
	if !added {
		return true, nil
	}
	err := writeMemberRecord(m.cfg.FS, m.dir, s)
	if isExhausted(err) {
		return false, nil
	}
	if err == nil {
		m.record = s
	}
	return err == nil, err
}

// finishBootstrap leaves roleForming. From now on the directory has a quorum-state, so a missing
// one means that data was lost.
func (m *Member) finishBootstrap(as role) error {
	s := m.record
	s.role = as
	if as == roleVoter {
		s.id = RaftID(m.cfg.NodeID)
	} else {
		s.firstSeen = nil
	}
	err := writeState(m.cfg.FS, m.dir, storedState{State: m.hard})
	if err == nil {
		err = writeMemberRecord(m.cfg.FS, m.dir, s)
	}
	if err == nil {
		err = m.markJoined()
	}
	if err != nil {
		return markRetryable(err)
	}
	m.record = s
	if as == roleVoter {
		return m.startCore(s.id, nil)
	}
	m.members = firstMembership(nil) // the voters are learned from the log
	return nil
}

// retire gives up the Raft id permanently, because the quorum has replaced or removed this voter.
// Once that is durable, it discards the uncommitted entries and continues as a learner.
func (m *Member) retire() error {
	s := memberRecord{Identity: m.cfg.self(), role: roleRetired, id: m.record.id}
	if err := writeMemberRecord(m.cfg.FS, m.dir, s); err != nil {
		return markRetryable(err)
	}
	m.cfg.Logger.Warn("this node is no longer a voter of the metadata quorum", "node", m.cfg.NodeID, "raft_id", m.record.id)
	m.record = s
	m.core = nil
	m.reads = nil
	m.learner = newLearnerState()
	if err := m.setLeading(0); err != nil {
		return err
	}
	if err := m.log.truncate(m.hard.Commit); err != nil {
		return err
	}
	entries, err := m.log.entries(max(m.lastSnapshot.Index+1, m.log.first()))
	if err != nil {
		return err
	}
	m.queueReplay(entries)
	return nil
}

// report returns this directory's bootstrap state.
func (m *Member) report() Report {
	return Report{
		Identity: m.cfg.self(), Endpoint: m.cfg.Endpoint, FirstSeen: m.record.firstSeen,
		Formed: m.record.role != roleForming && m.record.role != roleLearner,
	}
}

// dropKey identifies a kind of dropped message, so that each kind is logged only once.
type dropKey struct {
	from   Identity
	reason string
}

// accepts reports whether a message is addressed to this member and comes from its quorum. It
// counts and logs those that are not.
func (m *Member) accepts(msg *Message) bool {
	reason := ""
	switch {
	case msg.ClusterID != "" && m.members.founded() && msg.ClusterID != m.members.ClusterID:
		reason = fmt.Sprintf("it belongs to cluster %s", msg.ClusterID)
	case msg.Raft != nil && m.core == nil:
		return false // expected just before this node learns of its admission, and just after its removal
	case msg.Raft != nil:
		reason = m.misaddressed(msg)
	}
	if reason == "" {
		return true
	}
	m.dropped++
	k := dropKey{from: msg.From, reason: reason}
	if _, logged := m.loggedDrops[k]; !logged && len(m.loggedDrops) < loggedDropsMax {
		m.loggedDrops[k] = struct{}{}
		m.cfg.Logger.Warn("dropped a metadata quorum message; similar ones are not logged", "node", msg.From.Node,
			"directory", msg.From.Directory.String(), "reason", reason)
	}
	return false
}

// routeTo returns the node to which messages for a Raft id are sent, or NoNode if it is unknown.
func (m *Member) routeTo(id uint64) ids.NodeID {
	if node := m.members.nodeOf(id); node != ids.NoNode {
		return node
	}
	if node, known := m.routes[id]; known {
		return node
	}
	return ids.NoNode
}

// recordRoute remembers the node of a member whose admission has not been applied here yet, so that
// this member can respond to it.
func (m *Member) recordRoute(msg *Message) {
	id := msg.Raft.GetFrom()
	if _, known := m.members.Peers[id]; known || id < admittedIDBase {
		return
	}
	if len(m.routes) >= routesMax {
		clear(m.routes)
	}
	m.routes[id] = msg.From.Node
}

// routesMax bounds Member.routes. It exceeds the number of members that are ever admitted at once.
const routesMax = 100

// loggedDropsMax bounds Member.loggedDrops.
const loggedDropsMax = 100

// misaddressed returns why a Raft message must be dropped, or "" if it is acceptable.
func (m *Member) misaddressed(msg *Message) string {
	from := msg.Raft.GetFrom()
	if msg.Raft.GetTo() != m.core.id {
		return "it is addressed to another quorum membership of this node"
	}
	known, found := m.members.Peers[from]
	switch {
	case found && known.Identity != msg.From:
		return "the sender's quorum membership belongs to another directory"
	case found:
	case from > admittedID(m.applied.Index):
		// The sender was admitted by an entry that has not been applied here yet.
	case m.members.founded():
		return "the sender is no longer a quorum member"
	case from != RaftID(msg.From.Node) || !slices.ContainsFunc(m.record.firstSeen, func(p Peer) bool { return p.Identity == msg.From }):
		return "its directory is not the one that the quorum was formed with"
	}
	return ""
}
