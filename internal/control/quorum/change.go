package quorum

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// VotersMax lets a quorum of five add two voters before it removes others.
	VotersMax = 7

	// confirmTicks is how long a change waits for the voters that it depends on to confirm that they
	// are running and caught up.
	confirmTicks = 4 * electionTicks
	// learnerTimeoutTicks is how long the leader lists a learner that has stopped fetching.
	learnerTimeoutTicks = uint64(observerSessionTimeout / tickInterval)
)

// Change adds one voter to the quorum, or removes one.
type Change struct {
	Voter  Identity
	Remove bool
}

// ChangeError explains why a Change was rejected. The voters are unchanged.
type ChangeError struct {
	Code   *kerr.Error
	Reason string
}

func (e *ChangeError) Error() string { return e.Reason }

// Unwrap makes errors.Is find the Kafka error.
func (e *ChangeError) Unwrap() error { return e.Code }

func rejectChange(code *kerr.Error, format string, args ...any) error {
	return &ChangeError{Code: code, Reason: fmt.Sprintf(format, args...)}
}

// pendingChange is a Change from BeginChange until ChangeDone has reported its outcome.
type pendingChange struct {
	Change
	term  uint64
	began uint64 // the tick at which the change began
	stage changeStage
	err   error // once finished
}

type changeStage int

const (
	confirming changeStage = iota // waiting to hear from the resulting quorum
	admitting                     // a new voter waits for its Raft id
	committing                    // Raft enters and leaves the joint configuration
	// A leader that has removed itself waits for its successor. Until then it may be the only node
	// that knows that the removal is committed, so the operator must not be told that its disk can
	// be discarded.
	handingOver
	finished
)

// learner is the leader's view of a controller that follows the log without a vote.
type learner struct {
	endpoint string
	next     uint64 // the index that it last requested
	replicaProgress[uint64]
}

func (m *Member) recordLearner(req *Probe) {
	who := req.Report.Identity
	if _, known := m.lead.learners[who]; !known {
		// A node has one directory at a time, which also bounds the map by the number of nodes.
		maps.DeleteFunc(m.lead.learners, func(old Identity, _ learner) bool { return old.Node == who.Node })
	}
	if m.lead.learners == nil {
		m.lead.learners = make(map[Identity]learner)
	}
	c := m.lead.learners[who]
	c.endpoint = req.Report.Endpoint
	c.next = req.Next
	c.update(req.Next-1, m.hard.Commit, m.ticks)
	m.lead.learners[who] = c
}

// prepareToGrow makes a sole voter write what a quorum of several needs: first quorum-member, then
// the founding entry. Until then its files remain readable by releases that cannot add voters.
func (m *Member) prepareToGrow() error {
	if !m.dynamic() || m.cfg.NodeID > founderIDMax || m.effects != nil {
		return nil
	}
	s := memberRecord{Identity: m.cfg.self(), role: roleVoter, id: m.core.id, firstSeen: []Peer{{Identity: m.cfg.self(), Endpoint: m.cfg.Endpoint}}}
	err := writeMemberRecord(m.cfg.FS, m.dir, s)
	if err == nil {
		err = m.markJoined()
	}
	if isExhausted(err) {
		return nil // the next probe retries
	}
	if err != nil {
		return err
	}
	m.record = s
	m.log.grouped = true
	return m.setLeading(m.leadingTerm)
}

// changeInFlight reports whether Raft would discard a configuration change that is proposed now.
func (m *Member) changeInFlight() bool {
	return m.effects != nil || m.core.changing || m.members.joint()
}

// BeginChange starts to add or remove a voter; ChangeDone reports the outcome. The error is
// ErrNotLeader or a *ChangeError.
func (m *Member) BeginChange(c Change) error {
	if m.leadingTerm == 0 {
		return ErrNotLeader
	}
	if m.change != nil || m.members.joint() {
		return rejectChange(kerr.RequestTimedOut, "another change of voters is in progress; try again when it has finished")
	}
	if err := m.validateChange(c); err != nil {
		return err
	}
	m.change = &pendingChange{Change: c, term: m.leadingTerm, began: m.ticks}
	return nil
}

func (m *Member) validateChange(c Change) error {
	node := c.Voter.Node
	voters := m.members.voters()
	id := m.members.voterOf(node)
	directory := m.peers()[id].Directory
	switch {
	case !m.dynamic():
		return rejectChange(kerr.UnsupportedVersion, "the cluster's feature level does not allow changing voters; upgrade every node, then run moldau cluster upgrade")
	case !c.Remove && id != 0:
		return rejectChange(kerr.DuplicateVoter, "node %d is already a voter, with directory %s", node, directory)
	case !c.Remove && len(voters) >= VotersMax:
		return rejectChange(kerr.InvalidRequest, "the quorum already has %d voters, which is the limit; remove one first", VotersMax)
	case !c.Remove && m.record.role == roleSole && m.cfg.NodeID > founderIDMax:
		return rejectChange(kerr.InvalidRequest, "a quorum cannot grow from node %d: the first voter's node.id must be at most %d", m.cfg.NodeID, founderIDMax)
	case c.Remove && id == 0:
		return rejectChange(kerr.VoterNotFound, "node %d is not a voter; the voters are %v", node, voters)
	case c.Remove && directory != c.Voter.Directory:
		return rejectChange(kerr.VoterNotFound, "voter %d has directory %s, not %s", node, directory, c.Voter.Directory)
	case c.Remove && len(voters) == 1:
		return rejectChange(kerr.InvalidRequest, "node %d is the only voter; add another before removing it", node)
	}
	return nil
}

// ChangeDone reports, once, that the change started by BeginChange has ended. After ErrNotLeader,
// the next leader may still complete the change.
func (m *Member) ChangeDone() (done bool, err error) {
	c := m.change
	if c == nil || c.stage != finished {
		return false, nil
	}
	m.change = nil
	return true, c.err
}

// advanceChange takes the next step of a pending change. If there is none, a leader whose own
// address has changed proposes the new one.
func (m *Member) advanceChange() error {
	switch c := m.change; {
	case c == nil && m.leadingTerm != 0 && m.addressChanged():
		return m.updateAddress(Peer{Identity: m.cfg.self(), Endpoint: m.cfg.Endpoint})
	case c == nil || c.stage == finished:
	case c.stage == committing && m.isApplied(c.Change):
		m.cfg.Logger.Info("the voters of the metadata quorum have changed", "voters", m.members.voters())
		c.stage = finished
		if c.Voter.Node == m.cfg.NodeID {
			c.stage = handingOver
		}
	case c.stage == handingOver:
		if m.leadingTerm != c.term && m.leader() != ids.NoNode {
			c.stage = finished
		}
	case m.leadingTerm != c.term:
		c.stage = finished
		c.err = ErrNotLeader
	case c.stage == confirming:
		return m.confirmChange(c)
	case c.stage == admitting && !m.changeInFlight():
		if id := m.members.admitted(c.Voter); id != 0 {
			c.stage = committing
			// The new voter keeps fetching as a learner until it has applied the change. Carry over
			// its progress, so that it is not mistaken for the replacement of an unreachable voter.
			m.lead.progress[id] = m.lead.learners[c.Voter].replicaProgress
			return m.ignoreNotLeader(m.core.ProposeChange(addition(id, m.members.Peers[id])))
		}
	}
	return nil
}

func (m *Member) isApplied(c Change) bool {
	return !m.members.joint() && c.Remove == (m.members.voterOf(c.Voter.Node) == 0)
}

// confirmChange makes the first proposal of a change once it is known to leave a working quorum.
func (m *Member) confirmChange(c *pendingChange) error {
	err := m.validateChange(c.Change) // a replacement may have been committed since BeginChange
	if err == nil {
		err = m.checkResultingQuorum(c)
	}
	switch {
	case err != nil && m.ticks-c.began >= confirmTicks:
		c.stage = finished
		c.err = err
	case err != nil || m.changeInFlight() || !m.members.founded():
	case c.Remove:
		c.stage = committing
		return m.ignoreNotLeader(m.core.ProposeChange(removal(m.members.voterOf(c.Voter.Node))))
	default:
		c.stage = admitting
		if m.members.admitted(c.Voter) == 0 {
			return m.admit(Peer{Identity: c.Voter, Endpoint: m.lead.learners[c.Voter].endpoint})
		}
	}
	return nil
}

// checkResultingQuorum requires the new voter, and a majority of the resulting voters, to have been
// caught up at some time after the change began. Earlier contact does not count, because a voter
// that died just before would appear to be running.
func (m *Member) checkResultingQuorum(c *pendingChange) error {
	size := 0
	if !c.Remove {
		switch joiner, known := m.lead.learners[c.Voter]; {
		case !known || joiner.lastContact <= c.began:
			return rejectChange(kerr.RequestTimedOut, "no controller with node.id %d and directory %s is following the metadata log; "+
				"start it with the controller role and --join, then try again", c.Voter.Node, c.Voter.Directory)
		case joiner.caughtUp <= c.began:
			return rejectChange(kerr.RequestTimedOut, "node %d has not caught up: it is at metadata offset %d of %d; try again later", c.Voter.Node, joiner.next, m.hard.Commit+1)
		}
		size++
	}
	var absent []ids.NodeID
	for _, id := range m.members.Conf.GetVoters() {
		node := m.members.nodeOf(id)
		if node == c.Voter.Node {
			continue
		}
		size++
		if id != m.core.id && m.lead.progress[id].caughtUp <= c.began {
			absent = append(absent, node)
		}
	}
	if up := size - len(absent); up <= size/2 {
		slices.Sort(absent)
		return rejectChange(kerr.InvalidRequest, "the change would lose the quorum: only %d of the resulting %d voters are up and caught up; "+
			"first start or remove the voters %v", up, size, absent)
	}
	return nil
}
