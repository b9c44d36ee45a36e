package quorum

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Member is one controller's participation in the metadata quorum: its Raft state, its files and
// its role. Messages, ticks and proposals only change memory. Work then performs the writes, sends
// and applies that follow from them, so that one sync covers many inputs.
//
// A member is either a voter or a learner. A voter has a Raft id and a Core. A learner has neither,
// and is not known to Raft: it fetches committed entries with probes and stores them, until the
// leader makes it a voter. Its role is recorded in quorum-member; see memberRecord.
//
// Work maintains these invariants by the order of its steps:
//
//   - No vote or acknowledgement is sent before it is durable.
//   - The stored commit index is never above the durable end of the log.
//   - The applied index is never above the stored commit index.
//
// OpenMember verifies them, and rejects a directory that has lost durable state, since voting with
// it could undo a commit.
//
// A Member has no goroutine and no lock, so that the simulator can run a whole quorum
// deterministically. Its driver, a Node or the simulator, makes one call at a time. Every error is
// fatal, unless DiskFull reports true for it. In that case, calling Work again resumes at the step
// that failed.
type Member struct {
	cfg   Config
	dir   string // holds the log, quorum-state, quorum-member and the snapshot
	state StateMachine
	send  func(Message)

	log          *entryLog
	core         *Core        // nil while this member is not a voter
	record       memberRecord // the content of quorum-member; zero for a sole voter
	members      Membership
	hard         State    // the content of quorum-state
	truncating   bool     // quorum-state records a truncation in progress
	applied      Position // the last applied entry
	lastSnapshot Position // the last entry in the latest snapshot

	bytesApplied  int64 // since the latest snapshot
	snapshotBytes int64 // the size of the latest snapshot
	snapshotMax   int   // the largest snapshot that could be read back

	effects            *Effects     // being executed, or nil
	step               int          // the next step of execute
	leadingTerm        uint64       // the term reported to LeaderChanged, or 0
	reads              []Read       // waiting for their index to be applied
	lead               leaderState  // used while this member is the leader
	learner            learnerState // used mainly while core is nil
	ticksSinceProbe    int
	ticksWithoutLeader int
	loggedDrops        map[dropKey]struct{}  // the drops that have been logged
	routes             map[uint64]ids.NodeID // to members whose admission is not applied yet
	dropped            uint64                // the number of dropped messages
	ticks              uint64
	leaderContactTick  uint64 // when the leader's last message arrived

	snapshotsSent map[snapshotRequest]uint64 // the tick until which each counts as on its way

	addresses  Addresses
	change     *pendingChange // nil if no change is pending
	needsPeers bool           // the log named another voter when it was opened
}

// startCore starts Raft under the given id.
func (m *Member) startCore(id uint64, entries []*raftpb.Entry) (err error) {
	m.core, err = NewCore(Stored{
		ID:       id,
		State:    m.hard,
		Snapshot: m.lastSnapshot,
		Entries:  entries,
		Applied:  m.applied.Index,
		Conf:     m.members.Conf,
	}, m.cfg.Logger, func(id uint64) ids.NodeID { return m.members.nodeOf(id) })
	return err
}

// Close closes the log. Pending work is dropped.
func (m *Member) Close() error {
	if m.log == nil {
		return nil
	}
	if m.leadingTerm != 0 {
		m.state.LeaderChanged(false, ids.LeaderEpoch(m.leadingTerm))
		m.leadingTerm = 0
	}
	return m.log.close()
}

// onlyVoter reports whether this member is the only voter in the applied membership.
func (m *Member) onlyVoter() bool { return m.core != nil && m.members.onlyVoter(m.cfg.self()) }

// dynamic reports whether the cluster's feature level allows voters to be added, removed and moved.
func (m *Member) dynamic() bool {
	_, dynamic := m.cfg.Cluster()
	return dynamic
}

// Campaign starts an election immediately. The only voter of a quorum does that at startup.
func (m *Member) Campaign() error { return m.core.Campaign() }

// Propose proposes an entry in the term that the state machine knows it leads. If leadership ends
// first, the entry may be dropped; the state machine learns of that through LeaderChanged.
func (m *Member) Propose(data []byte) error {
	if m.leadingTerm == 0 {
		return ErrNotLeader
	}
	return m.core.Propose(withKind(kindData, data))
}

// Tick advances the member's clock by one tick, a fortieth of the election timeout.
func (m *Member) Tick() {
	m.ticks++
	m.ticksSinceProbe++
	if m.core != nil {
		m.core.Tick()
		m.ticksWithoutLeader++
		if m.core.Leader() != 0 {
			m.ticksWithoutLeader = 0
		}
	}
	m.tickHandover()
	m.tickProbes()
}

// Status returns what this member knows of the quorum.
func (m *Member) Status() Status {
	s := Status{
		Leader:        ids.NoNode,
		Epoch:         ids.LeaderEpoch(m.hard.Term),
		HighWatermark: ids.Offset(m.hard.Commit + 1),
		LogStart:      ids.Offset(m.log.first()),
		LogEnd:        ids.Offset(m.log.last() + 1),
	}
	if m.lastSnapshot.Index > 0 {
		s.SnapshotEnd = ids.Offset(m.lastSnapshot.Index + 1)
	}
	s.Leader = m.leader()
	switch {
	case m.leadingTerm != 0:
		s.LeaderAddress = m.cfg.Endpoint
	case s.Leader != ids.NoNode && m.core != nil:
		s.LeaderAddress = m.endpointOf(s.Leader)
		s.Epoch = ids.LeaderEpoch(m.core.term) // on a full disk, the stored term may lag
	case s.Leader != ids.NoNode:
		s.LeaderAddress = m.endpointOf(s.Leader)
	}
	return s
}

// leader returns the known leader, or NoNode. This member counts as the leader only once the state
// machine has been told so.
func (m *Member) leader() ids.NodeID {
	switch {
	case m.leadingTerm != 0:
		return m.cfg.NodeID
	case m.core == nil:
		return m.learner.leader
	case m.core.Leader() == m.core.id:
		return ids.NoNode
	}
	return m.members.nodeOf(m.core.Leader())
}

// RaftID returns the Raft id under which this directory votes, or 0 if it is not a voter.
func (m *Member) RaftID() uint64 {
	if m.core == nil {
		return 0
	}
	return m.core.id
}

// Applied returns the offset of the last applied entry.
func (m *Member) Applied() ids.Offset { return ids.Offset(m.applied.Index) }

// Membership returns a copy of the applied membership.
func (m *Member) Membership() Membership { return m.members.clone() }

// Dropped returns how many messages were dropped because they were addressed to another member or
// came from outside the quorum.
func (m *Member) Dropped() uint64 { return m.dropped }
