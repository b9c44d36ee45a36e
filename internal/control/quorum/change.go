package quorum

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// VotersMax leaves a quorum of five room to add voters before it removes others.
	VotersMax = 7

	// confirmTicks is how long a change waits for the voters that it depends on to confirm that they
	// are running and caught up.
	confirmTicks = 4 * electionTicks
	// candidateTicks is how long a leader lists a controller without a vote that no longer asks.
	candidateTicks = uint64(observedFor / tickInterval)
)

// Change adds one voter to the quorum, or removes one.
type Change struct {
	Voter  Identity
	Remove bool
}

// ChangeError is why a Change was rejected. The voters are as they were.
type ChangeError struct {
	Code   *kerr.Error
	Reason string
}

func (e *ChangeError) Error() string { return e.Reason }

// Unwrap makes errors.Is find the Kafka error.
func (e *ChangeError) Unwrap() error { return e.Code }

func rejectChange(code *kerr.Error, format string, args ...any) error {
	return &ChangeError{code, fmt.Sprintf(format, args...)}
}

// pendingChange is a Change from BeginChange until ChangeDone has reported its outcome.
type pendingChange struct {
	Change
	term  uint64
	began uint64 // tick
	stage changeStage
	err   error // once finished
}

type changeStage int

const (
	confirming changeStage = iota // nothing is proposed until the resulting quorum has been heard from
	admitting                     // a new voter waits for its raft id
	committing                    // raft enters the joint configuration, and leaves it by itself
	// A leader that has removed itself waits for its successor. Until then it may be the only node
	// that knows the removal to be committed, so nobody must be told that its disk can go.
	handingOver
	finished
)

// candidate is what a leader knows of a controller that follows the log without a vote.
type candidate struct {
	endpoint string
	next     uint64 // the entry that it asked for
	trail[uint64]
}

func (m *Member) noteCandidate(ask *Ask) {
	who := ask.Report.Identity
	if _, known := m.lead.candidates[who]; !known {
		// A node has one directory at a time, which also bounds the map by the number of nodes.
		maps.DeleteFunc(m.lead.candidates, func(old Identity, _ candidate) bool { return old.Node == who.Node })
	}
	if m.lead.candidates == nil {
		m.lead.candidates = make(map[Identity]candidate)
	}
	c := m.lead.candidates[who]
	c.endpoint, c.next = ask.Report.Endpoint, ask.Next
	c.hear(ask.Next-1, m.hard.Commit, m.ticks)
	m.lead.candidates[who] = c
}

// prepareToGrow has a leader that has always been the only voter write what a quorum of several
// needs: quorum-member, and then the founding entry. Until then its files stay readable by releases
// that cannot grow.
func (m *Member) prepareToGrow() error {
	if !m.dynamic() || m.cfg.NodeID > founderIDMax || m.effects != nil {
		return nil
	}
	s := standing{Identity: m.cfg.self(), role: voter, id: m.core.id, with: []Peer{{m.cfg.self(), m.cfg.Endpoint}}}
	err := writeStanding(m.cfg.FS, m.dir, s)
	if err == nil {
		err = m.markJoined()
	}
	if isFull(err) {
		return nil // the next question tries again
	}
	if err != nil {
		return err
	}
	m.standing, m.log.grouped = s, true
	return m.noteLeading(m.leading)
}

// changing reports whether raft would discard a change of its configuration that is proposed now.
func (m *Member) changing() bool { return m.effects != nil || m.core.changing || m.members.joint() }

// BeginChange starts to add or remove a voter; ChangeDone reports the outcome. The error is
// ErrNotLeader or a *ChangeError.
func (m *Member) BeginChange(c Change) error {
	if m.leading == 0 {
		return ErrNotLeader
	}
	if m.change != nil || m.members.joint() {
		return rejectChange(kerr.RequestTimedOut, "another change of voters is in progress; try again when it has finished")
	}
	if err := m.validateChange(c); err != nil {
		return err
	}
	m.change = &pendingChange{Change: c, term: m.leading, began: m.ticks}
	return nil
}

func (m *Member) validateChange(c Change) error {
	node, voters := c.Voter.Node, m.members.voters()
	id := m.members.voterOf(node)
	directory := m.peers()[id].Directory
	switch {
	case !m.dynamic():
		return rejectChange(kerr.UnsupportedVersion, "the cluster's feature level does not allow changing voters; upgrade every node, then run moldau cluster upgrade")
	case !c.Remove && id != 0:
		return rejectChange(kerr.DuplicateVoter, "node %d is already a voter, with directory %s", node, directory)
	case !c.Remove && len(voters) >= VotersMax:
		return rejectChange(kerr.InvalidRequest, "the quorum already has %d voters, which is the limit; remove one first", VotersMax)
	case !c.Remove && m.standing.role == sole && m.cfg.NodeID > founderIDMax:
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

// ChangeDone reports, once, that the change of BeginChange has ended. After ErrNotLeader it may
// still be completed by the next leader.
func (m *Member) ChangeDone() (done bool, err error) {
	c := m.change
	if c == nil || c.stage != finished {
		return false, nil
	}
	m.change = nil
	return true, c.err
}

// advanceChange takes the next step of a pending change, or has a leader commit its own new address.
func (m *Member) advanceChange() error {
	switch c := m.change; {
	case c == nil && m.leading != 0 && m.hasMoved():
		return m.relocate(Peer{m.cfg.self(), m.cfg.Endpoint})
	case c == nil || c.stage == finished:
	case c.stage == committing && m.isApplied(c.Change):
		m.cfg.Logger.Info("the voters of the metadata quorum have changed", "voters", m.members.voters())
		if c.stage = finished; c.Voter.Node == m.cfg.NodeID {
			c.stage = handingOver
		}
	case c.stage == handingOver:
		if m.leading != c.term && m.leader() != ids.NoNode {
			c.stage = finished
		}
	case m.leading != c.term:
		c.stage, c.err = finished, ErrNotLeader
	case c.stage == confirming:
		return m.confirmChange(c)
	case c.stage == admitting && !m.changing():
		if id := m.members.admitted(c.Voter); id != 0 {
			c.stage = committing
			// It asks for entries until it has applied the change, and must not pass for a silent voter's successor.
			m.lead.heard[id] = m.lead.candidates[c.Voter].trail
			return m.offer(m.core.ProposeChange(addition(id, m.members.Peers[id])))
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
		c.stage, c.err = finished, err
	case err != nil || m.changing() || !m.members.founded():
	case c.Remove:
		c.stage = committing
		return m.offer(m.core.ProposeChange(removal(m.members.voterOf(c.Voter.Node))))
	default:
		c.stage = admitting
		if m.members.admitted(c.Voter) == 0 {
			return m.admit(Peer{c.Voter, m.lead.candidates[c.Voter].endpoint})
		}
	}
	return nil
}

// checkResultingQuorum requires a new voter, and a majority of the resulting voters, to have been
// caught up at some time after the change began. Earlier contact does not count: a voter that died a
// moment before would pass for running.
func (m *Member) checkResultingQuorum(c *pendingChange) error {
	size := 0
	if !c.Remove {
		switch joiner, known := m.lead.candidates[c.Voter]; {
		case !known || joiner.heard <= c.began:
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
		if size++; id != m.core.id && m.lead.heard[id].caughtUp <= c.began {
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
