package quorum

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Receive processes a message from another node.
func (m *Member) Receive(msg Message) error {
	if !m.accepts(&msg) {
		return nil
	}
	switch {
	case msg.Probe != nil:
		return m.handleProbe(msg.From, msg.Probe)
	case msg.ProbeResponse != nil:
		return m.handleProbeResponse(msg.From, msg.ProbeResponse)
	case msg.Read != nil:
		m.handleRemoteRead(msg.From.Node, msg.Read)
		return nil
	case msg.Commit != nil:
		m.learner.commit = *msg.Commit
		return nil
	case msg.Raft == nil || m.core == nil:
		return nil
	}
	from := msg.Raft.GetFrom()
	t := m.lead.progress[from]
	t.update(m.core.match(from), m.log.last(), m.ticks)
	m.lead.progress[from] = t
	if from == m.core.Leader() {
		m.leaderContactTick = m.ticks
	}
	m.recordRoute(&msg)
	if s := msg.Raft.GetSnapshot(); s != nil {
		return m.stepSnapshot(msg)
	}
	return m.stepCore(msg.Raft)
}

// stepCore passes a message to Raft, and adds advice for the operator if the logs conflict.
func (m *Member) stepCore(msg *raftpb.Message) error {
	if err := m.core.Step(msg); err != nil {
		return fmt.Errorf("%w; the disk of one of the two nodes was rolled back to an older state. If it is this node's: %s", err, m.cfg.remedy())
	}
	return nil
}

// stepSnapshot validates a snapshot and passes it to Raft. It drains the pending work before and
// after, so that a snapshot never shares an Effects with entries, whose writes would have to be
// ordered against it.
func (m *Member) stepSnapshot(msg Message) error {
	meta := msg.Raft.GetSnapshot().GetMetadata()
	s, err := decodeSnapshot(msg.Raft.GetSnapshot().GetData())
	if err != nil || s.Position != (Position{Index: meta.GetIndex(), Term: meta.GetTerm()}) {
		m.cfg.Logger.Warn("dropped a damaged metadata snapshot", "node", msg.From.Node, "error", err)
		return nil
	}
	if done, err := m.drain(); !done || m.core == nil {
		return err // the leader sends the snapshot again
	}
	if err := m.stepCore(msg.Raft); err != nil {
		return err
	}
	_, err = m.drain()
	return err
}

// drain calls Work until nothing is pending. done is false if it stopped early, as on a full disk.
func (m *Member) drain() (done bool, err error) {
	for worked := true; worked; {
		if worked, err = m.Work(); err != nil {
			if DiskFull(err) {
				err = nil // the next Work reports it
			}
			return false, err
		}
	}
	return true, nil
}

// dropKey identifies a kind of dropped message, so that each kind is logged only once.
type dropKey struct {
	from   Identity
	reason string
}

// loggedDropsMax bounds Member.loggedDrops.
const loggedDropsMax = 100

// accepts reports whether a message is addressed to this member and comes from its quorum. It
// counts and logs those that are not.
func (m *Member) accepts(msg *Message) bool {
	reason := ""
	switch {
	case msg.ClusterID != "" && m.members.founded() && msg.ClusterID != m.members.ClusterID:
		reason = fmt.Sprintf("it belongs to cluster %s", msg.ClusterID)
	case msg.Raft != nil && m.core == nil:
		return false // expected just before this node learns of its admission, and just after its removal
	case msg.Raft != nil:
		reason = m.misaddressed(msg)
	}
	if reason == "" {
		return true
	}
	m.dropped++
	k := dropKey{from: msg.From, reason: reason}
	if _, logged := m.loggedDrops[k]; !logged && len(m.loggedDrops) < loggedDropsMax {
		m.loggedDrops[k] = struct{}{}
		m.cfg.Logger.Warn("dropped a metadata quorum message; similar ones are not logged", "node", msg.From.Node,
			"directory", msg.From.Directory.String(), "reason", reason)
	}
	return false
}

// misaddressed returns why a Raft message must be dropped, or "" if it is acceptable.
func (m *Member) misaddressed(msg *Message) string {
	from := msg.Raft.GetFrom()
	if msg.Raft.GetTo() != m.core.id {
		return "it is addressed to another quorum membership of this node"
	}
	known, found := m.members.Peers[from]
	switch {
	case found && known.Identity != msg.From:
		return "the sender's quorum membership belongs to another directory"
	case found:
	case from > admittedID(m.applied.Index):
		// The sender was admitted by an entry that has not been applied here yet.
	case m.members.founded():
		return "the sender is no longer a quorum member"
	case from != RaftID(msg.From.Node) || !slices.ContainsFunc(m.record.firstSeen, func(p Peer) bool { return p.Identity == msg.From }):
		return "its directory is not the one that the quorum was formed with"
	}
	return ""
}

// routesMax bounds Member.routes. It exceeds the number of members that are ever admitted at once.
const routesMax = 100

// recordRoute remembers the node of a member whose admission has not been applied here yet, so that
// this member can respond to it.
func (m *Member) recordRoute(msg *Message) {
	id := msg.Raft.GetFrom()
	if _, known := m.members.Peers[id]; known || id < admittedIDBase {
		return
	}
	if len(m.routes) >= routesMax {
		clear(m.routes)
	}
	m.routes[id] = msg.From.Node
}

// routeTo returns the node to which messages for a Raft id are sent, or NoNode if it is unknown.
func (m *Member) routeTo(id uint64) ids.NodeID {
	if node := m.members.nodeOf(id); node != ids.NoNode {
		return node
	}
	if node, known := m.routes[id]; known {
		return node
	}
	return ids.NoNode
}
