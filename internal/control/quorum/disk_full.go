package quorum

import (
	"errors"
	"syscall"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// StepDown ends the leadership of a member whose disk has been full for longer than the election
// timeout. It has sent no heartbeats meanwhile, so the others elect a new leader. Its pending work
// stays pending.
func (m *Member) StepDown() error {
	if m.core == nil || m.onlyVoter() {
		return nil
	}
	m.core.resign()
	return m.reportLostLeadership()
}

// ReceiveLeaderChange is Receive for a member whose disk is full. It processes only a heartbeat
// from a new leader. Other messages would pile up in memory with their responses, and are
// retransmitted anyway.
func (m *Member) ReceiveLeaderChange(msg Message) error {
	if m.core == nil || !m.core.announcesNewLeader(msg.Raft) {
		return nil
	}
	if err := m.Receive(msg); err != nil {
		return err
	}
	return m.reportLostLeadership()
}

// reportLostLeadership tells the state machine that it is no longer the leader, without waiting for
// the effects that are still pending from its term.
func (m *Member) reportLostLeadership() error {
	m.core.updateRole()
	if m.effects != nil {
		m.effects.Leading = m.core.leadingTerm
	}
	if m.leadingTerm == m.core.electedTerm {
		return nil
	}
	return m.setLeading(0)
}

// resign ticks a leader until Raft's quorum check makes it step down.
func (c *Core) resign() {
	for c.raw.BasicStatus().RaftState == raft.StateLeader {
		c.raw.Tick()
	}
}

// announcesNewLeader reports whether m is a heartbeat from a leader that the core does not know
// yet.
func (c *Core) announcesNewLeader(m *raftpb.Message) bool {
	s := c.raw.BasicStatus()
	return m.GetType() == raftpb.MsgHeartbeat && (m.GetTerm() > s.HardState.GetTerm() || m.GetTerm() == s.HardState.GetTerm() && s.Lead == raft.None)
}

// diskFullError marks an operation that failed for lack of disk space or file descriptors. It
// changed nothing and may be retried, unlike a failed sync.
type diskFullError struct{ error }

func (e diskFullError) Unwrap() error { return e.error }

// markRetryable wraps the error of a write in diskFullError if the write may be retried.
func markRetryable(err error) error {
	if isExhausted(err) {
		return diskFullError{error: err}
	}
	return err
}

func isExhausted(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// DiskFull reports whether Work failed for lack of disk space or file descriptors, and may be
// called again.
func DiskFull(err error) bool {
	var full diskFullError
	return errors.As(err, &full)
}
