package quorum

import "slices"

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
