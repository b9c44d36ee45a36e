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

// Member is one node's part in the metadata quorum, with its disk: it takes events, and carries
// out what follows from them. It has no goroutine and no lock: whoever drives it, a Node or a
// simulator, makes one call at a time. An error ends it for good, but for one that DiskFull
// knows: the disk was full, and Work may be called again.
type Member struct {
	cfg   Config
	dir   string // of the log, quorum-state, quorum-member and the snapshot
	state StateMachine
	send  func(Message)

	log      *entryLog
	core     *Core    // nil while the directory votes under no raft id
	standing standing // as quorum-member has it; zero without that file
	members  Membership
	hard     State    // as quorum-state has it
	cutting  bool     // quorum-state says that entries are being given up
	applied  Position // what the state machine has
	newest   Position // snapshot

	bytesApplied  int64 // since the newest snapshot
	snapshotBytes int64 // size of the newest snapshot
	snapshotMax   int   // bytes of one that can be read again

	effects *Effects              // being carried out
	step    int                   // of carryOut: those before are done
	leading uint64                // the term that the state machine knows to lead, 0 for none
	reads   []Read                // whose entry is not applied yet
	lead    leadership            // while core leads
	follow  following             // while core is nil
	asked   int                   // ticks since the last Ask
	mute    int                   // ticks without a leader
	misfits map[misfit]struct{}   // that were logged
	routes  map[uint64]ids.NodeID // to members whose admission is still to be applied
	dropped uint64                // messages that did not fit
	ticks   uint64
	led     uint64 // the tick at which the leader was heard last

	addresses  Addresses
	change     *pendingChange // nil while nobody waits for one
	needsPeers bool           // when it was opened, the log named another voter
}

// OpenMember reads what this node knows of the quorum and gives the newest snapshot, if there is one, to
// the state machine. The error wraps ErrDamaged or ErrForeign where the directory is unfit to vote.
// send passes a message on; it never blocks, and may lose it.
func OpenMember(cfg Config, state StateMachine, send func(Message)) (*Member, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	m := &Member{
		cfg: cfg, dir: filepath.Join(cfg.Dir, metadataLog.String()), state: state, send: send,
		snapshotMax: snapshotDataBytesMax, misfits: make(map[misfit]struct{}), routes: make(map[uint64]ids.NodeID),
	}
	m.lead.heard = make(map[uint64]trail[uint64])
	m.follow = newFollowing()
	if err := m.open(); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}

func (m *Member) open() error {
	if err := m.makeDir(); err != nil {
		return err
	}
	state, found, err := readState(m.cfg.FS, m.dir) // first: it tells a foreign directory before anything is touched
	if errors.Is(err, ErrDamaged) {
		return fmt.Errorf("%w; %s", err, m.cfg.remedy())
	}
	if err != nil {
		return err
	}
	if err := m.openStanding(); err != nil {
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
	m.hard, m.cutting = state.State, state.cut > 0
	m.applied, m.newest = snap.Position, snap.Position
	m.snapshotBytes = int64(len(snap.data))
	m.log.committed(state.Commit)
	if err := m.takeRole(entries); err != nil {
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

// openMembers finds the membership as of the snapshot, from which the entries are applied again.
func (m *Member) openMembers(snap snapshot, entries []*raftpb.Entry, commit uint64) error {
	switch founders := foundersIn(entries); {
	case snap.Index > 0:
		m.members = snap.members
	case founders != nil:
		m.members = firstMembership(founders)
	case m.standing.role == follower || m.standing.role == succeeded:
		m.members = firstMembership(nil)
	case m.standing.role == voter && len(m.standing.with) == 1:
		m.members = firstMembership([]ids.NodeID{m.cfg.NodeID}) // it stopped while it began to grow
	case m.standing.role != sole && m.cfg.foundsAlone():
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

// makeDir makes the log's directory: quorum-state is the first file in it. Opening the log makes its name durable.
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

// restrictDir takes permissions away from the directory, whose log and snapshots have the users' SCRAM
// keys. A failure is no reason to stay down: the directory may belong to another user.
func (m *Member) restrictDir(access fs.FileMode) {
	info, err := m.cfg.FS.Stat(m.dir)
	if err == nil && info.Mode()&access != 0 {
		err = m.cfg.FS.Chmod(m.dir, info.Mode()&^access)
	}
	if err != nil {
		m.cfg.Logger.Warn("cannot make the metadata directory private; other users of this machine may be able to read password hashes", "dir", m.dir, "err", err)
	}
}

// openStanding reads quorum-member, which a quorum that has only ever had one voter lacks.
func (m *Member) openStanding() error {
	s, found, err := readStanding(m.cfg.FS, m.dir)
	switch {
	case err != nil:
		return fmt.Errorf("%w; %s", err, m.cfg.remedy())
	case found && s.Identity != m.cfg.self():
		return fmt.Errorf("%w: %s belongs to node %d, directory %s, but this is node %d, directory %s: is it another node's disk?",
			ErrForeign, m.dir, s.Node, s.Directory, m.cfg.NodeID, m.cfg.DirectoryID)
	}
	switch m.standing = s; {
	case found && s.role != forming:
		return m.markJoined()
	case found:
		return nil
	case !m.cfg.foundsAlone():
		m.standing = standing{Identity: m.cfg.self(), role: forming}
	}
	return m.checkNew()
}

// openSnapshot reads the newest snapshot. One that was on its way from elsewhere is in force if
// quorum-state counts it as committed, and then the log begins anew behind it.
func (m *Member) openSnapshot(state State) (snapshot, error) {
	received, err := newestReceived(m.cfg.FS, m.dir)
	if err != nil {
		return snapshot{}, fmt.Errorf("%w; %s", err, m.cfg.remedy())
	}
	if received.Index > 0 && received.Index <= state.Commit {
		if err := m.beginAnew(received.Index); err != nil {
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

// beginAnew makes the log an empty one that goes on after an index, whatever a crash has left of it.
func (m *Member) beginAnew(after uint64) error {
	names, err := m.cfg.FS.List(m.dir)
	if err != nil {
		return fmt.Errorf("listing the metadata directory: %w", err)
	}
	for _, name := range names {
		if !log.IsSegmentFile(name) && name != "leader-epoch-checkpoint" {
			continue // not the log's
		}
		if err := m.cfg.FS.Remove(filepath.Join(m.dir, name)); err != nil {
			return fmt.Errorf("removing files that a snapshot replaces: %w", err)
		}
	}
	l, err := openEntryLog(&m.cfg, after+1, 0)
	if err != nil {
		return err
	}
	// The next start tells by the first segment where the log begins: that one has to be there.
	return errors.Join(l.restart(after), l.close())
}

// openLog opens the log, and checks that quorum-state, snapshot and log fit each other. Where they do not,
// something that this node has promised is gone, and it must not vote as if it had never promised it.
func (m *Member) openLog(state storedState, found bool, snap snapshot) error {
	switch {
	case !found && m.standing.id > 0:
		return m.forgetful("it has a %s that records a vote, but no %s", memberFile, stateFile)
	case !found && snap.Index > 0:
		return m.forgetful("it has a snapshot of %d entries and no %s", snap.Index, stateFile)
	case state.Commit < snap.Index:
		return m.forgetful("its %s records %d committed entries, but its snapshot has %d", stateFile, state.Commit, snap.Index)
	}
	if m.standing.role == voter {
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
		return m.forgetful("it has entries up to %d and no %s", last, stateFile)
	case last < state.Commit:
		return m.forgetful("its log ends with entry %d, but %d had been committed", last, state.Commit)
	case first > snap.Index+1:
		return m.forgetful("its log begins with entry %d, and its snapshot ends with %d", first, snap.Index)
	}
	if m.log.grouped = m.standing.role != sole; m.log.grouped {
		return m.log.sync() // a process that was killed may have left a group, and the next one says that it was synced
	}
	return nil
}

func (m *Member) forgetful(format string, args ...any) error {
	return fmt.Errorf("%w %s: %s; voting with it could lose committed metadata: %s", ErrDamaged, m.dir, fmt.Sprintf(format, args...), m.cfg.remedy())
}

// takeRole begins as what quorum-member says.
func (m *Member) takeRole(entries []*raftpb.Entry) error {
	used := m.hard != (State{}) || m.newest.Index > 0 || len(entries) > 0
	switch {
	case m.standing.role == sole:
		return m.vote(RaftID(m.cfg.NodeID), entries)
	case m.standing.role == forming && used:
		return fmt.Errorf("%w: %s belongs to a single-voter cluster, which cannot become part of another one. To grow that cluster, make node %d the only voter again, "+
			"set controller.listener.enable=true, and start the other nodes with --join. To join another cluster, give this node empty directories, "+
			"and copy its records with Apache Kafka's MirrorMaker 2", ErrForeign, m.dir, m.cfg.NodeID)
	case m.standing.role == forming:
		return nil
	case m.standing.role == voter:
		return m.vote(m.standing.id, entries)
	}
	// What was not committed was promised under a raft id that this directory does not have any more.
	if err := m.log.truncate(m.hard.Commit); err != nil {
		return err
	}
	m.applyLater(entries)
	return nil
}

// vote starts raft under an id.
func (m *Member) vote(id uint64, entries []*raftpb.Entry) (err error) {
	m.core, err = NewCore(Stored{
		ID: id, State: m.hard, Snapshot: m.newest, Entries: entries, Applied: m.applied.Index, Conf: m.members.Conf,
	}, m.cfg.Logger, func(id uint64) ids.NodeID { return m.members.nodeOf(id) })
	return err
}

// Close closes the log. What was not carried out is not.
func (m *Member) Close() error {
	if m.log == nil {
		return nil
	}
	if m.leading != 0 {
		m.state.LeaderChanged(false, ids.LeaderEpoch(m.leading))
		m.leading = 0
	}
	return m.log.close()
}

// onlyVoter reports whether this member is the whole quorum, as of what is applied.
func (m *Member) onlyVoter() bool { return m.core != nil && m.members.onlyVoter(m.cfg.self()) }

// dynamic reports whether the cluster's feature level allows voters to be added, removed and moved.
func (m *Member) dynamic() bool {
	_, dynamic := m.cfg.Cluster()
	return dynamic
}

// Campaign stands for election at once, which the only voter does when it starts.
func (m *Member) Campaign() error { return m.core.Campaign() }

// Propose offers an entry on behalf of the term that the state machine knows to lead. It drops
// what comes too late: LeaderChanged tells.
func (m *Member) Propose(data []byte) error {
	if m.leading == 0 {
		return ErrNotLeader
	}
	return m.core.Propose(withKind(kindDecision, data))
}

// Tick says that a fortieth of an election's time has passed.
func (m *Member) Tick() {
	m.ticks++
	m.asked++
	if m.core != nil {
		m.core.Tick()
		m.mute++
		if m.core.Leader() != 0 {
			m.mute = 0
		}
	}
	m.tickAsk()
}

// Status returns what this member knows of the quorum.
func (m *Member) Status() Status {
	s := Status{
		Leader: ids.NoNode, Epoch: ids.LeaderEpoch(m.hard.Term), HighWatermark: ids.Offset(m.hard.Commit + 1),
		LogStart: ids.Offset(m.log.first()), LogEnd: ids.Offset(m.log.last() + 1),
	}
	if m.newest.Index > 0 {
		s.SnapshotEnd = ids.Offset(m.newest.Index + 1)
	}
	s.Leader = m.leader()
	switch {
	case m.leading != 0:
		s.LeaderAt = m.cfg.Endpoint
	case s.Leader != ids.NoNode && m.core != nil:
		s.LeaderAt, s.Epoch = m.endpointOf(s.Leader), ids.LeaderEpoch(m.core.term) // which a full disk may not have yet
	case s.Leader != ids.NoNode:
		s.LeaderAt = m.endpointOf(s.Leader)
	}
	return s
}

// leader returns the node that leads as far as is known. One that wins and has not begun to decide is none yet.
func (m *Member) leader() ids.NodeID {
	switch {
	case m.leading != 0:
		return m.cfg.NodeID
	case m.core == nil:
		return m.follow.leader
	case m.core.Leader() == m.core.id:
		return ids.NoNode
	}
	return m.members.nodeOf(m.core.Leader())
}

// RaftID returns the raft id that this directory votes under, 0 while it votes under none.
func (m *Member) RaftID() uint64 {
	if m.core == nil {
		return 0
	}
	return m.core.id
}

// Applied returns the offset of the last entry that is applied.
func (m *Member) Applied() ids.Offset { return ids.Offset(m.applied.Index) }

// Membership returns who the quorum consists of, as of what is applied.
func (m *Member) Membership() Membership { return m.members.clone() }

// Dropped returns how many messages were dropped because they were not for this member, or not of one of its quorum.
func (m *Member) Dropped() uint64 { return m.dropped }
