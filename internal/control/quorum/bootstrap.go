package quorum

import (
	"cmp"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// bootstrapDecision is how a node with an empty directory may enter the quorum.
type bootstrapDecision int

const (
	keepWaiting   bootstrapDecision = iota // more reports are needed
	joinAsVoter                            // vote under the initial Raft id
	joinAsLearner                          // never vote under it: the quorum began without this directory
)

// decideBootstrap decides whether a node with an empty directory may vote under its initial Raft
// id. It may only if every configured voter reports that it is empty too, or that it began with
// this very directory. Otherwise the directory may have been wiped, and have forgotten its votes.
//
// Before a bootstrapping node responds to another, it durably records the first directory that it
// has seen of that node. So at most one directory of a node can ever become an initial voter: all
// the others know which.
func decideBootstrap(self Identity, voters []ids.NodeID, reports map[ids.NodeID]Report) bootstrapDecision {
	if len(voters) == 0 {
		return joinAsLearner // it joins an existing quorum
	}
	known := 1
	for _, node := range voters {
		r, found := reports[node]
		if node == self.Node || !found {
			continue // a later report may still rule out voting
		}
		own := slices.IndexFunc(r.FirstSeen, func(p Peer) bool { return p.Node == self.Node })
		if own >= 0 && r.FirstSeen[own].Identity != self || own < 0 && r.Formed {
			return joinAsLearner
		}
		known++
	}
	if known < len(voters) {
		return keepWaiting
	}
	return joinAsVoter
}

// addFirstSeen returns a copy of the list with p added, or the list itself if it already has a
// directory of p's node. The list is sorted by node.
func addFirstSeen(seen []Peer, p Peer) (all []Peer, added bool) {
	at, known := slices.BinarySearchFunc(seen, p.Node, func(a Peer, node ids.NodeID) int { return cmp.Compare(a.Node, node) })
	if known {
		return seen, false
	}
	return slices.Insert(slices.Clone(seen), at, p), true
}

func (m *Member) workForming() (bool, error) {
	switch decideBootstrap(m.cfg.self(), m.cfg.Voters, m.learner.reports) {
	case joinAsVoter:
		if err := m.cfg.MayFound(); err != nil {
			return false, err
		}
		if seen, err := m.recordFirstSeen(Peer{Identity: m.cfg.self(), Endpoint: m.cfg.Endpoint}); !seen {
			return false, err
		}
		return true, m.finishBootstrap(roleVoter)
	case joinAsLearner:
		return true, m.finishBootstrap(roleLearner)
	}
	return false, nil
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

// report returns this directory's bootstrap state.
func (m *Member) report() Report {
	return Report{
		Identity: m.cfg.self(), Endpoint: m.cfg.Endpoint, FirstSeen: m.record.firstSeen,
		Formed: m.record.role != roleForming && m.record.role != roleLearner,
	}
}
