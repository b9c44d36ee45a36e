package quorum

import (
	"errors"
	"fmt"
	"syscall"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// entryOverheadBytes is about what an entry takes in the log beside its data.
const entryOverheadBytes = 80

// Work carries out what is due next; it returns false where nothing is.
func (m *Member) Work() (worked bool, err error) {
	if err := m.advanceChange(); err != nil {
		return true, err
	}
	if m.core == nil {
		return m.workWithoutVote()
	}
	if m.effects == nil {
		if changed, err := m.settle(); changed || err != nil {
			return true, err
		}
		e, ok := m.core.Effects()
		if !ok {
			return false, nil
		}
		m.effects, m.step = &e, 0
	}
	if err := m.carryOut(m.effects); err != nil {
		return true, err
	}
	m.effects = nil
	if err := m.core.Done(); err != nil {
		return true, err
	}
	return true, m.maySnapshot()
}

// carryOut does what e says, in its order. After a failure for want of room it goes on where it was.
func (m *Member) carryOut(e *Effects) error {
	steps := [...]func(*Effects) error{m.sendAtOnce, m.writeEntries, m.syncEntries, m.receiveSnapshot, m.persist, m.restore, m.sendAll, m.applyAll}
	for ; m.step < len(steps); m.step++ {
		if err := steps[m.step](e); err != nil {
			return err
		}
	}
	m.takeReads(e.Reads)
	return m.noteLeading(e.Leading)
}

func (m *Member) writeEntries(e *Effects) error {
	if len(e.Entries) == 0 {
		return nil
	}
	if e.Restore != nil {
		return fmt.Errorf("entries from %d on come together with a snapshot at %d", e.Entries[0].GetIndex(), e.Restore.GetMetadata().GetIndex())
	}
	if first := e.Entries[0].GetIndex(); first <= m.log.last() && m.standing.role != sole {
		if err := writeState(m.cfg.FS, m.dir, storedState{m.hard, first}); err != nil {
			return mayWait(err)
		}
		m.cutting = true
	}
	return mayWait(m.log.append(e.Entries))
}

// syncEntries is a step of its own: what is written is not written again where only its sync has to wait.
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
	return mayWait(writeReceived(m.cfg.FS, m.dir, Position{meta.GetIndex(), meta.GetTerm()}, e.Restore.GetData()))
}

func (m *Member) persist(e *Effects) error {
	if e.State == nil && !m.cutting {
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
		return mayWait(err)
	}
	m.hard, m.cutting = state, false
	if e.Restore == nil {
		m.log.committed(state.Commit)
	}
	return nil
}

// restore brings a received snapshot in force.
func (m *Member) restore(e *Effects) error {
	if e.Restore == nil {
		return nil
	}
	s, err := decodeSnapshot(e.Restore.GetData())
	if err != nil {
		return fmt.Errorf("a snapshot that was received: %w", err)
	}
	return m.install(s)
}

// install has a received snapshot, which quorum-state counts as committed, take the place of log and state.
func (m *Member) install(s snapshot) error {
	if err := m.log.restart(s.Index); err != nil {
		return err
	}
	if err := finishReceived(m.cfg.FS, m.dir, s.Position); err != nil {
		return err
	}
	m.log.committed(s.Index)
	m.newest, m.applied, m.members = s.Position, s.Position, s.members
	m.bytesApplied, m.snapshotBytes = 0, int64(len(s.data))
	m.publishAddresses()
	if err := m.state.Restore(ids.Offset(s.Index), ids.LeaderEpoch(s.Term), s.data); err != nil {
		return fmt.Errorf("restoring the metadata snapshot at %d: %w", s.Index, err)
	}
	return nil
}

// atOnce are the messages by which a leader finds out that it still leads, and whoever reads the metadata how far it has to be. None of them says
// what has to be durable first, neither a vote nor that entries are there: raft itself sends them at any time.
var atOnce = map[raftpb.MessageType]bool{raftpb.MsgHeartbeat: true, raftpb.MsgHeartbeatResp: true, raftpb.MsgReadIndex: true, raftpb.MsgReadIndexResp: true}

// sendAtOnce has reads not wait for a slow disk more often than they have to.
func (m *Member) sendAtOnce(e *Effects) error { return m.sendThose(e, true) }

func (m *Member) sendAll(e *Effects) error { return m.sendThose(e, false) }

func (m *Member) sendThose(e *Effects, now bool) error {
	for _, r := range e.Messages {
		if atOnce[r.GetType()] != now {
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
	msg.ClusterID, msg.From = m.members.ClusterID, m.cfg.self()
	m.send(msg)
}

// withSnapshot puts the newest snapshot into the message: raft knows only where it ends, and may
// mean the one before.
func (m *Member) withSnapshot(r *raftpb.Message) (*raftpb.Message, error) {
	content, err := readSnapshot(m.cfg.FS, m.dir, m.newest)
	if err != nil {
		return nil, mayWait(err)
	}
	s, err := decodeSnapshot(content)
	if err != nil {
		return nil, fmt.Errorf("%w: snapshot at %d: %w", ErrDamaged, m.newest.Index, err)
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
	case kindOpening:
	case kindDecision:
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

// Where the state is small a snapshot comes sooner than the config asks: a member has all entries since the newest one in memory.
const (
	snapshotLeastBytes = 1 << 20 // of entries, for the next snapshot
	snapshotShare      = 4       // how many times as large as the newest snapshot they have to be
)

// snapshotDue tells whether enough was applied for another snapshot, which costs less than the entries have that it replaces.
func (m *Member) snapshotDue() bool {
	soon := max(snapshotLeastBytes, snapshotShare*m.snapshotBytes)
	return m.bytesApplied >= max(min(m.cfg.SnapshotBytes, soon), m.snapshotBytes)
}

// maySnapshot writes the state down as it is once enough was applied, and lets go of the entries in it. The
// snapshot is durable before any of them goes. Those since the snapshot before stay on disk, for observers that lag a little.
func (m *Member) maySnapshot() error {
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
	err = writeSnapshot(m.cfg.FS, m.dir, snapshot{m.applied, m.members, data})
	if isFull(err) {
		m.cfg.Logger.Warn("not enough disk space for a metadata snapshot; the log grows until the next one", "error", err)
		return nil
	}
	if err != nil {
		return err
	}
	before := m.newest.Index
	m.newest, m.snapshotBytes = m.applied, int64(len(data))
	if m.core != nil {
		if err := m.core.Compact(m.newest, m.members.Conf); err != nil {
			return err
		}
	}
	err = m.log.cut(before)
	if err == nil {
		err = removeSnapshotsBut(m.cfg.FS, m.dir, snapshotName(m.newest))
	}
	if isFull(err) {
		m.cfg.Logger.Warn("failed to remove files that a metadata snapshot replaces; retrying at the next snapshot", "error", err)
		return nil
	}
	return err
}

// noRoom is what a full disk has refused, or a process or system without a free descriptor. It has changed nothing,
// unlike a failed sync, which is never tried again.
type noRoom struct{ error }

func (e noRoom) Unwrap() error { return e.error }

// mayWait marks the error of a write that may be tried again.
func mayWait(err error) error {
	if isFull(err) {
		return noRoom{err}
	}
	return err
}

func isFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// DiskFull tells an error after which Work may be called again: there was no room on the disk, or no descriptor.
func DiskFull(err error) bool {
	var full noRoom
	return errors.As(err, &full)
}
