package quorum

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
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

	addresses  Addresses
	change     *pendingChange // nil if no change is pending
	needsPeers bool           // the log named another voter when it was opened
}

// OpenMember reads this node's quorum state, and restores the state machine from the latest
// snapshot if there is one. The error wraps ErrDamaged or ErrForeign if the directory is unfit to
// vote. send must not block, and may drop messages.
func OpenMember(cfg Config, state StateMachine, send func(Message)) (*Member, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	m := &Member{
		cfg: cfg, dir: filepath.Join(cfg.Dir, metadataLog.String()), state: state, send: send,
		snapshotMax: snapshotDataBytesMax, loggedDrops: make(map[dropKey]struct{}), routes: make(map[uint64]ids.NodeID),
	}
	m.lead.progress = make(map[uint64]replicaProgress[uint64])
	m.learner = newLearnerState()
	if err := m.open(); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}

func (m *Member) open() error {
	if err := m.makeDir(); err != nil {
		return err
	}
	// Read quorum-state first, to detect a foreign directory before anything is changed.
	state, found, err := readState(m.cfg.FS, m.dir)
	if errors.Is(err, ErrDamaged) {
		return fmt.Errorf("%w; %s", err, m.cfg.remedy())
	}
	if err != nil {
		return err
	}
	if err := m.openRecord(); err != nil {
		return err
	}
	snap, err := m.openSnapshot(state.State)
	if err != nil {
		return err
	}
	if err := m.openLog(state, found, snap); err != nil {
		return err
	}
	entries, err := m.log.entries(max(snap.Index+1, m.log.first()))
	if err != nil {
		return err
	}
	if err := m.openMembers(snap, entries, state.Commit); err != nil {
		return err
	}
	m.hard = state.State
	m.truncating = state.cut > 0
	m.applied = snap.Position
	m.lastSnapshot = snap.Position
	m.snapshotBytes = int64(len(snap.data))
	m.log.setCommitted(state.Commit)
	if err := m.assumeRole(entries); err != nil {
		return err
	}
	if snap.Index == 0 {
		return nil
	}
	if err := m.state.Restore(ids.Offset(snap.Index), ids.LeaderEpoch(snap.Term), snap.data); err != nil {
		return fmt.Errorf("restoring the metadata snapshot at %d: %w", snap.Index, err)
	}
	return nil
}

// openMembers determines the membership as of the snapshot, from which the entries are replayed.
func (m *Member) openMembers(snap snapshot, entries []*raftpb.Entry, commit uint64) error {
	switch founders := foundersIn(entries); {
	case snap.Index > 0:
		m.members = snap.members
	case founders != nil:
		m.members = firstMembership(founders)
	case m.record.role == roleLearner || m.record.role == roleRetired:
		m.members = firstMembership(nil)
	case m.record.role == roleVoter && len(m.record.firstSeen) == 1:
		m.members = firstMembership([]ids.NodeID{m.cfg.NodeID}) // it stopped during prepareToGrow
	case m.record.role != roleSole && m.cfg.bootstrapsAlone():
		return fmt.Errorf("%w: %s belongs to a quorum of several voters, but node %d is configured as the only voter", ErrForeign, m.dir, m.cfg.NodeID)
	default:
		m.members = firstMembership(m.cfg.Voters)
	}
	committed, err := m.members.after(entries, commit)
	if err != nil {
		return fmt.Errorf("%w %s: %w; %s", ErrDamaged, m.dir, err, m.cfg.remedy())
	}
	m.needsPeers = !committed.onlyVoter(m.cfg.self()) || slices.ContainsFunc(entries, func(e *raftpb.Entry) bool {
		return e.GetIndex() > commit && e.GetType() == raftpb.EntryConfChangeV2
	})
	if nodes := committed.voters(); len(m.cfg.Voters) > 1 && len(nodes) > 0 && !slices.Equal(nodes, slices.Sorted(slices.Values(m.cfg.Voters))) {
		m.cfg.Logger.Warn("the quorum's voters differ from controller.quorum.voters, which only applies when a cluster is first created", "voters", nodes, "configured", m.cfg.Voters)
	}
	m.restrictDir(othersAccess) // an existing directory keeps its group's access, which a backup may rely on
	m.publishAddresses()
	return nil
}

// makeDir creates the log's directory, in which quorum-state is the first file. Opening the log
// makes the directory durable.
func (m *Member) makeDir() error {
	if _, err := m.cfg.FS.Stat(m.dir); err == nil {
		return nil
	}
	if err := m.cfg.FS.MkdirAll(m.dir); err != nil {
		return fmt.Errorf("creating the metadata directory: %w", err)
	}
	m.restrictDir(groupAccess | othersAccess)
	return nil
}

const groupAccess, othersAccess fs.FileMode = 0o070, 0o007

// restrictDir removes permissions from the directory, because the log and the snapshots contain
// users' SCRAM keys. A failure is only logged, since the directory may belong to another user.
func (m *Member) restrictDir(access fs.FileMode) {
	info, err := m.cfg.FS.Stat(m.dir)
	if err == nil && info.Mode()&access != 0 {
		err = m.cfg.FS.Chmod(m.dir, info.Mode()&^access)
	}
	if err != nil {
		m.cfg.Logger.Warn("cannot make the metadata directory private; other users of this machine may be able to read password hashes", "dir", m.dir, "err", err)
	}
}

// openRecord reads quorum-member. A quorum that has only ever had one voter has no such file.
func (m *Member) openRecord() error {
	s, found, err := readMemberRecord(m.cfg.FS, m.dir)
	switch {
	case err != nil:
		return fmt.Errorf("%w; %s", err, m.cfg.remedy())
	case found && s.Identity != m.cfg.self():
		return fmt.Errorf("%w: %s belongs to node %d, directory %s, but this is node %d, directory %s: is it another node's disk?",
			ErrForeign, m.dir, s.Node, s.Directory, m.cfg.NodeID, m.cfg.DirectoryID)
	}
	m.record = s
	switch {
	case found && s.role != roleForming:
		return m.markJoined()
	case found:
		return nil
	case !m.cfg.bootstrapsAlone():
		m.record = memberRecord{Identity: m.cfg.self(), role: roleForming}
	}
	return m.checkNew()
}

// openSnapshot reads the latest snapshot. If a crash interrupted the installation of a received
// snapshot that quorum-state already counts as committed, it completes the installation.
func (m *Member) openSnapshot(state State) (snapshot, error) {
	received, err := newestReceived(m.cfg.FS, m.dir)
	if err != nil {
		return snapshot{}, fmt.Errorf("%w; %s", err, m.cfg.remedy())
	}
	if received.Index > 0 && received.Index <= state.Commit {
		if err := m.resetLog(received.Index); err != nil {
			return snapshot{}, err
		}
		if err := finishReceived(m.cfg.FS, m.dir, received.Position); err != nil {
			return snapshot{}, err
		}
	}
	snap, err := readNewestSnapshot(m.cfg.FS, m.dir)
	if err != nil {
		return snapshot{}, fmt.Errorf("%w; %s", err, m.cfg.remedy())
	}
	return snap, nil
}

// resetLog replaces whatever a crash has left of the log with an empty log that continues after the
// given index.
func (m *Member) resetLog(after uint64) error {
	names, err := m.cfg.FS.List(m.dir)
	if err != nil {
		return fmt.Errorf("listing the metadata directory: %w", err)
	}
	for _, name := range names {
		if !log.IsSegmentFile(name) && name != "leader-epoch-checkpoint" {
			continue // not a file of the log
		}
		if err := m.cfg.FS.Remove(filepath.Join(m.dir, name)); err != nil {
			return fmt.Errorf("removing files that a snapshot replaces: %w", err)
		}
	}
	l, err := openEntryLog(&m.cfg, after+1, 0)
	if err != nil {
		return err
	}
	// The next start finds the beginning of the log from its first segment, so that must exist.
	return errors.Join(l.restart(after), l.close())
}

// openLog opens the log, and checks that quorum-state, the snapshot and the log are consistent. If
// they are not, this node has lost a vote or an acknowledged entry, and must not vote again.
func (m *Member) openLog(state storedState, found bool, snap snapshot) error {
	switch {
	case !found && m.record.id > 0:
		return m.lostStateError("it has a %s that records a vote, but no %s", memberFile, stateFile)
	case !found && snap.Index > 0:
		return m.lostStateError("it has a snapshot of %d entries and no %s", snap.Index, stateFile)
	case state.Commit < snap.Index:
		return m.lostStateError("its %s records %d committed entries, but its snapshot has %d", stateFile, state.Commit, snap.Index)
	}
	if m.record.role == roleVoter {
		if err := checkTail(m.cfg.FS, m.dir, state.Commit, state.cut); err != nil {
			return fmt.Errorf("%w; %s", err, m.cfg.remedy())
		}
	}
	var err error
	if m.log, err = openEntryLog(&m.cfg, snap.Index, state.Commit); err != nil {
		return err
	}
	switch first, last := m.log.first(), m.log.last(); {
	case !found && last > 0:
		return m.lostStateError("it has entries up to %d and no %s", last, stateFile)
	case last < state.Commit:
		return m.lostStateError("its log ends with entry %d, but %d had been committed", last, state.Commit)
	case first > snap.Index+1:
		return m.lostStateError("its log begins with entry %d, and its snapshot ends with %d", first, snap.Index)
	}
	m.log.grouped = m.record.role != roleSole
	if m.log.grouped {
		// A killed process may have left an unsynced write group, and the next group would vouch
		// for it.
		return m.log.sync()
	}
	return nil
}

func (m *Member) lostStateError(format string, args ...any) error {
	return fmt.Errorf("%w %s: %s; voting with it could lose committed metadata: %s", ErrDamaged, m.dir, fmt.Sprintf(format, args...), m.cfg.remedy())
}

// assumeRole starts the member in the role that quorum-member records.
func (m *Member) assumeRole(entries []*raftpb.Entry) error {
	used := m.hard != (State{}) || m.lastSnapshot.Index > 0 || len(entries) > 0
	switch {
	case m.record.role == roleSole:
		return m.startCore(RaftID(m.cfg.NodeID), entries)
	case m.record.role == roleForming && used:
		return fmt.Errorf("%w: %s belongs to a single-voter cluster, which cannot become part of another one. To grow that cluster, make node %d the only voter again, "+
			"set controller.listener.enable=true, and start the other nodes with --join. To join another cluster, give this node empty directories, "+
			"and copy its records with Apache Kafka's MirrorMaker 2", ErrForeign, m.dir, m.cfg.NodeID)
	case m.record.role == roleForming:
		return nil
	case m.record.role == roleVoter:
		return m.startCore(m.record.id, entries)
	}
	// Uncommitted entries were accepted under a Raft id that this directory no longer has.
	if err := m.log.truncate(m.hard.Commit); err != nil {
		return err
	}
	m.queueReplay(entries)
	return nil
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
