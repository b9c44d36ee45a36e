package quorum

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// entryOverheadBytes is the approximate size of an entry in the log, excluding its data.
const entryOverheadBytes = 80

// Work executes the next batch of pending work, and reports whether there was any.
func (m *Member) Work() (worked bool, err error) {
	if err := m.advanceChange(); err != nil {
		return true, err
	}
	if m.core == nil {
		return m.workAsLearner()
	}
	if m.effects == nil {
		if changed, err := m.reconcileRole(); changed || err != nil {
			return true, err
		}
		e, ok := m.core.Effects()
		if !ok {
			return false, nil
		}
		m.effects = &e
		m.step = 0
	}
	if err := m.execute(m.effects); err != nil {
		return true, err
	}
	m.effects = nil
	if err := m.core.Done(); err != nil {
		return true, err
	}
	return true, m.maybeSnapshot()
}

// execute performs the steps of e in the order that keeps Member's invariants. After a full disk,
// the next call resumes at the step that failed.
func (m *Member) execute(e *Effects) error {
	steps := [...]func(*Effects) error{
		m.sendEarly,
		m.writeEntries,
		m.syncEntries,
		m.receiveSnapshot,
		m.persist,
		m.restore,
		m.sendRest,
		m.applyAll,
	}
	for ; m.step < len(steps); m.step++ {
		if err := steps[m.step](e); err != nil {
			return err
		}
	}
	m.takeReads(e.Reads)
	return m.setLeading(e.Leading)
}

func (m *Member) writeEntries(e *Effects) error {
	if len(e.Entries) == 0 {
		return nil
	}
	if e.Restore != nil {
		return fmt.Errorf("entries from %d on come together with a snapshot at %d", e.Entries[0].GetIndex(), e.Restore.GetMetadata().GetIndex())
	}
	if first := e.Entries[0].GetIndex(); first <= m.log.last() && m.record.role != roleSole {
		if err := writeState(m.cfg.FS, m.dir, storedState{State: m.hard, cut: first}); err != nil {
			return markRetryable(err)
		}
		m.truncating = true
	}
	return markRetryable(m.log.append(e.Entries))
}

// syncEntries is a separate step, so that retrying the sync does not write the entries again.
func (m *Member) syncEntries(e *Effects) error {
	if len(e.Entries) == 0 {
		return nil
	}
	return m.log.sync()
}

// receiveSnapshot makes a snapshot durable before quorum-state counts it as committed.
func (m *Member) receiveSnapshot(e *Effects) error {
	if e.Restore == nil {
		return nil
	}
	meta := e.Restore.GetMetadata()
	return markRetryable(writeReceived(m.cfg.FS, m.dir, Position{Index: meta.GetIndex(), Term: meta.GetTerm()}, e.Restore.GetData()))
}

func (m *Member) persist(e *Effects) error {
	if e.State == nil && !m.truncating {
		return nil
	}
	state := m.hard
	if e.State != nil {
		state = *e.State
	}
	end := m.log.last()
	if e.Restore != nil {
		end = e.Restore.GetMetadata().GetIndex()
	}
	if state.Commit > end {
		return fmt.Errorf("entry %d is marked as committed, but the log ends at %d", state.Commit, end)
	}
	if err := writeState(m.cfg.FS, m.dir, storedState{State: state}); err != nil {
		return markRetryable(err)
	}
	m.hard = state
	m.truncating = false
	if e.Restore == nil {
		m.log.setCommitted(state.Commit)
	}
	return nil
}

// restore installs the received snapshot, if there is one.
func (m *Member) restore(e *Effects) error {
	if e.Restore == nil {
		return nil
	}
	s, err := decodeSnapshot(e.Restore.GetData())
	if err != nil {
		return fmt.Errorf("decoding a received snapshot: %w", err)
	}
	return m.install(s)
}

// install replaces the log and the state with a received snapshot that quorum-state already counts
// as committed.
func (m *Member) install(s snapshot) error {
	if err := m.log.restart(s.Index); err != nil {
		return err
	}
	if err := finishReceived(m.cfg.FS, m.dir, s.Position); err != nil {
		return err
	}
	m.log.setCommitted(s.Index)
	m.lastSnapshot = s.Position
	m.applied = s.Position
	m.members = s.members
	m.bytesApplied = 0
	m.snapshotBytes = int64(len(s.data))
	m.publishAddresses()
	if err := m.state.Restore(ids.Offset(s.Index), ids.LeaderEpoch(s.Term), s.data); err != nil {
		return fmt.Errorf("restoring the metadata snapshot at %d: %w", s.Index, err)
	}
	return nil
}

// earlyMessages are the message types that confirm leadership and serve read index requests. They
// carry neither a vote nor an acknowledgement of entries, so they need not wait for the disk. Raft
// itself sends them at any time.
var earlyMessages = map[raftpb.MessageType]bool{raftpb.MsgHeartbeat: true, raftpb.MsgHeartbeatResp: true, raftpb.MsgReadIndex: true, raftpb.MsgReadIndexResp: true}

// sendEarly sends the earlyMessages, so that reads wait for a slow disk as little as possible.
func (m *Member) sendEarly(e *Effects) error { return m.sendMessages(e, true) }

func (m *Member) sendRest(e *Effects) error { return m.sendMessages(e, false) }

func (m *Member) sendMessages(e *Effects, early bool) error {
	for _, r := range e.Messages {
		if earlyMessages[r.GetType()] != early {
			continue
		}
		if r.GetType() == raftpb.MsgSnap {
			var err error
			if r, err = m.withSnapshot(r); err != nil {
				return err
			}
		}
		if to := m.routeTo(r.GetTo()); to != ids.NoNode {
			m.post(Message{To: to, Raft: r})
		}
	}
	return nil
}

func (m *Member) post(msg Message) {
	msg.ClusterID = m.members.ClusterID
	msg.From = m.cfg.self()
	m.send(msg)
}

// withSnapshot returns a copy of the message that contains the latest snapshot. Raft knows only a
// snapshot's position, and may be referring to an older one.
func (m *Member) withSnapshot(r *raftpb.Message) (*raftpb.Message, error) {
	content, err := readSnapshot(m.cfg.FS, m.dir, m.lastSnapshot)
	if err != nil {
		return nil, markRetryable(err)
	}
	s, err := decodeSnapshot(content)
	if err != nil {
		return nil, fmt.Errorf("%w: snapshot at %d: %w", ErrDamaged, m.lastSnapshot.Index, err)
	}
	r = proto.CloneOf(r)
	r.Snapshot = &raftpb.Snapshot{Data: content, Metadata: &raftpb.SnapshotMetadata{ConfState: s.members.Conf, Index: &s.Index, Term: &s.Term}}
	return r, nil
}

func (m *Member) applyAll(e *Effects) error {
	for i := range e.Apply {
		if err := m.apply(&e.Apply[i]); err != nil {
			return err
		}
	}
	return nil
}

func (m *Member) apply(c *Committed) error {
	m.bytesApplied += entryOverheadBytes + int64(len(c.Data))
	switch c.Kind {
	case kindNoOp:
	case kindData:
		if err := m.state.Apply(ids.Offset(c.Index), ids.LeaderEpoch(c.Term), c.Data); err != nil {
			return fmt.Errorf("applying metadata entry %d: %w", c.Index, err)
		}
	case kindFounding, kindAdmission, kindConfiguration:
		if err := m.members.apply(c); err != nil {
			return fmt.Errorf("changing the members of the metadata quorum: %w", err)
		}
		m.publishAddresses()
	default:
		return fmt.Errorf("metadata entry %d has kind %d, which this release does not support", c.Index, c.Kind)
	}
	m.applied = c.Position
	return nil
}

// A small state is snapshotted sooner than Config.SnapshotBytes requires, because a member keeps
// all entries since the latest snapshot in memory. The entries must reach both of these limits.
const (
	snapshotEntryBytesMin = 1 << 20 // an absolute size
	snapshotSizeRatio     = 4       // a multiple of the latest snapshot's size
)

// snapshotDue reports whether enough has been applied that a new snapshot costs less than the
// entries it replaces.
func (m *Member) snapshotDue() bool {
	soon := max(snapshotEntryBytesMin, snapshotSizeRatio*m.snapshotBytes)
	return m.bytesApplied >= max(min(m.cfg.SnapshotBytes, soon), m.snapshotBytes)
}

// maybeSnapshot writes a snapshot if one is due, and then releases the entries that it covers. The
// entries since the previous snapshot stay on disk, for observers that lag slightly.
func (m *Member) maybeSnapshot() error {
	// A snapshot names the voters, which a node that has joined learns from the log.
	if !m.snapshotDue() || len(m.members.Conf.GetVoters()) == 0 {
		return nil
	}
	m.bytesApplied = 0
	data, err := m.state.Snapshot()
	if err != nil {
		return fmt.Errorf("taking a metadata snapshot at %d: %w", m.applied.Index, err)
	}
	if len(data) > m.snapshotMax {
		m.cfg.Logger.Error("the metadata is too large for a snapshot, so its log keeps growing; delete unused topics or configs", "bytes", len(data), "max", m.snapshotMax)
		m.snapshotBytes = int64(len(data))
		return nil
	}
	err = writeSnapshot(m.cfg.FS, m.dir, snapshot{Position: m.applied, members: m.members, data: data})
	if isExhausted(err) {
		m.cfg.Logger.Warn("not enough disk space for a metadata snapshot; the log grows until the next one", "error", err)
		return nil
	}
	if err != nil {
		return err
	}
	before := m.lastSnapshot.Index
	m.lastSnapshot = m.applied
	m.snapshotBytes = int64(len(data))
	if m.core != nil {
		if err := m.core.Compact(m.lastSnapshot, m.members.Conf); err != nil {
			return err
		}
	}
	err = m.log.deletePrefix(before)
	if err == nil {
		err = removeSnapshotsExcept(m.cfg.FS, m.dir, snapshotName(m.lastSnapshot))
	}
	if isExhausted(err) {
		m.cfg.Logger.Warn("failed to remove files that a metadata snapshot replaces; retrying at the next snapshot", "error", err)
		return nil
	}
	return err
}
