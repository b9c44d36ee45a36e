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

// OpenMember reads this node's quorum state, and restores the state machine from the latest
// snapshot if there is one. The error wraps ErrDamaged or ErrForeign if the directory is unfit to
// vote. send must not block, and may drop messages.
func OpenMember(cfg Config, state StateMachine, send func(Message)) (*Member, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	m := &Member{
		cfg: cfg, dir: filepath.Join(cfg.Dir, DirName()), state: state, send: send,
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
