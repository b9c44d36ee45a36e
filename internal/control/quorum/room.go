package quorum

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// GiveWay ends the leadership of a member whose disk has been full for longer than an election takes: it cannot say that it is there, and
// the others elect another. What it has not carried out yet waits as before.
func (m *Member) GiveWay() error {
	if m.core == nil || m.onlyVoter() {
		return nil
	}
	m.core.resign()
	return m.noteLost()
}

// Overhear takes from a message no more than that another leads. A member whose disk is full hears of it so: whatever
// else it is told would wait in memory with its answers, and is sent again.
func (m *Member) Overhear(msg Message) error {
	if m.core == nil || !m.core.newLeader(msg.Raft) {
		return nil
	}
	if err := m.Receive(msg); err != nil {
		return err
	}
	return m.noteLost()
}

// noteLost tells the state machine that it leads no more before the effects are carried out that were due while it did.
func (m *Member) noteLost() error {
	m.core.noteRole()
	if m.effects != nil {
		m.effects.Leading = m.core.leading
	}
	if m.leading == m.core.elected {
		return nil
	}
	return m.noteLeading(0)
}

// resign has the time pass in which raft finds out that nobody answers a leader.
func (c *Core) resign() {
	for c.raw.BasicStatus().RaftState == raft.StateLeader {
		c.raw.Tick()
	}
}

// newLeader tells whether a message says that somebody leads of whom the core has not heard.
func (c *Core) newLeader(m *raftpb.Message) bool {
	s := c.raw.BasicStatus()
	return m.GetType() == raftpb.MsgHeartbeat && (m.GetTerm() > s.HardState.GetTerm() || m.GetTerm() == s.HardState.GetTerm() && s.Lead == raft.None)
}
