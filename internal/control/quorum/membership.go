package quorum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/raft/v3/confchange"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// admittedIDBase is the lowest Raft id for members that are admitted after the bootstrap.
const admittedIDBase = 1 << 16

// founderIDMax is the highest node.id whose RaftID is below admittedIDBase.
const founderIDMax = admittedIDBase - 2

// RaftID returns the Raft id of an initial voter. Raft ids are never 0 and never reused.
func RaftID(node ids.NodeID) uint64 { return uint64(node) + 1 }

// admittedID returns the Raft id of the member that the entry at index admits.
func admittedID(index uint64) uint64 { return admittedIDBase + index }

// Peer is a member of the quorum.
type Peer struct {
	Identity
	Endpoint string
}

// Membership is the set of voters and their addresses as of some log entry. Only committed entries
// change it, so every node computes the same sequence of memberships, and snapshots include it.
//
// Raft identifies a voter by a number, and assumes that it never loses its disk. Membership ties
// each number to a node and a directory, so that a node with a new disk gets a new Raft id. The
// founding entry assigns the initial ids. An admission entry assigns a later one, derived from its
// own index, which makes it unique. Java: VoterSet.
type Membership struct {
	ClusterID string            // "" before the founding entry, and for a sole voter
	Peers     map[uint64]Peer   // the voters and the admitted learners, by Raft id
	Conf      *raftpb.ConfState // the voters; replaced, never modified
}

// firstMembership returns the membership with which a quorum of the given nodes starts.
func firstMembership(nodes []ids.NodeID) Membership {
	c := new(raftpb.ConfState)
	for _, node := range nodes {
		c.Voters = append(c.Voters, RaftID(node))
	}
	slices.Sort(c.Voters)
	return Membership{Peers: make(map[uint64]Peer), Conf: c}
}

// foundersIn returns the initial voters named by the founding entry, or nil if there is no such
// entry. They remain the voters until another entry changes that, regardless of the configuration.
func foundersIn(entries []*raftpb.Entry) (nodes []ids.NodeID) {
	for _, e := range entries {
		c := committedEntry(e)
		if c.Kind != kindFounding {
			continue
		}
		if _, peers, _, err := readPeers(c.Data); err == nil {
			for _, p := range peers {
				nodes = append(nodes, p.Node)
			}
			return nodes
		}
	}
	return nil
}

// clone returns a copy that later entries do not affect.
func (m *Membership) clone() Membership {
	return Membership{ClusterID: m.ClusterID, Peers: maps.Clone(m.Peers), Conf: m.Conf}
}

// founded reports whether the founding entry has been applied.
func (m *Membership) founded() bool { return m.ClusterID != "" }

// isVoter reports whether a Raft id counts in elections.
func (m *Membership) isVoter(id uint64) bool {
	return slices.Contains(m.Conf.GetVoters(), id) || slices.Contains(m.Conf.GetVotersOutgoing(), id)
}

// joint reports whether the quorum is in a joint configuration, midway through a change of voters.
func (m *Membership) joint() bool { return len(m.Conf.GetVotersOutgoing()) > 0 }

// voters returns the nodes that vote, sorted.
func (m *Membership) voters() (nodes []ids.NodeID) {
	for _, id := range m.Conf.GetVoters() {
		nodes = append(nodes, m.nodeOf(id))
	}
	slices.Sort(nodes)
	return nodes
}

// allVoters returns the nodes that count in elections, sorted. In a joint configuration, that
// includes the outgoing voters.
func (m *Membership) allVoters() []ids.NodeID {
	nodes := m.voters()
	for _, id := range m.Conf.GetVotersOutgoing() {
		nodes = append(nodes, m.nodeOf(id))
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// onlyVoter reports whether who is the whole quorum.
func (m *Membership) onlyVoter(who Identity) bool {
	voters := m.Conf.GetVoters()
	return len(voters) == 1 && !m.joint() && (!m.founded() && voters[0] == RaftID(who.Node) || m.Peers[voters[0]].Identity == who)
}

// after returns the membership once the given entries are applied, up to and including index end.
func (m *Membership) after(entries []*raftpb.Entry, end uint64) (Membership, error) {
	next := m.clone()
	for _, e := range entries {
		if e.GetIndex() > end {
			break
		}
		c := committedEntry(e)
		if err := next.apply(&c); err != nil {
			return Membership{}, err
		}
	}
	return next, nil
}

// voterOf returns the Raft id under which a node votes, or 0.
func (m *Membership) voterOf(node ids.NodeID) uint64 {
	for _, id := range m.Conf.GetVoters() {
		if m.nodeOf(id) == node {
			return id
		}
	}
	return 0
}

// nodeOf returns the node that has a Raft id, or NoNode if it is unknown.
func (m *Membership) nodeOf(id uint64) ids.NodeID {
	if p, ok := m.Peers[id]; ok {
		return p.Node
	}
	if id == 0 || id > admittedIDBase {
		return ids.NoNode
	}
	return ids.NodeID(id - 1)
}

// admitted returns the latest Raft id under which an identity was admitted, or 0.
func (m *Membership) admitted(who Identity) (newest uint64) {
	for id, p := range m.Peers {
		if id >= admittedIDBase && p.Identity == who {
			newest = max(newest, id)
		}
	}
	return newest
}

// apply applies a committed entry if it concerns the membership.
func (m *Membership) apply(c *Committed) error {
	var err error
	switch c.Kind {
	case kindFounding:
		err = m.applyFounding(c.Data)
	case kindAdmission:
		err = m.applyAdmission(c.Index, c.Data)
	case kindConfiguration:
		err = m.applyConfChange(c.Data)
	}
	if err != nil {
		return fmt.Errorf("entry %d: %w", c.Index, err)
	}
	return nil
}

// applyFounding applies the founding entry. It ignores later ones, which a deposed leader may have
// left in the log.
func (m *Membership) applyFounding(data []byte) error {
	clusterID, peers, rest, err := readPeers(data)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d bytes follow the members", len(rest))
	}
	if err == nil && clusterID == "" {
		err = errors.New("the quorum's first entry names no cluster")
	}
	if err != nil || m.founded() {
		return err
	}
	m.ClusterID = clusterID
	m.Peers = peers
	m.Conf = &raftpb.ConfState{Voters: slices.Sorted(maps.Keys(peers))}
	return nil
}

func (m *Membership) applyAdmission(index uint64, data []byte) error {
	_, peers, rest, err := readPeers(data)
	if err == nil && (len(peers) != 1 || len(rest) > 0) {
		err = fmt.Errorf("it admits %d members, with %d trailing bytes", len(peers), len(rest))
	}
	if err != nil {
		return err
	}
	for _, p := range peers {
		// Drop earlier admissions of this node that never became voters.
		maps.DeleteFunc(m.Peers, func(id uint64, old Peer) bool { return old.Node == p.Node && !m.isVoter(id) })
		m.Peers[admittedID(index)] = p
	}
	return nil
}

// applyConfChange applies a Raft configuration change, and drops the peers that no longer vote.
func (m *Membership) applyConfChange(data []byte) error {
	cc := new(raftpb.ConfChangeV2)
	if err := proto.Unmarshal(data, cc); err != nil {
		return fmt.Errorf("decoding a change of voters: %w", err)
	}
	before := m.Conf
	after, err := changedConfState(before, cc)
	if err != nil {
		return fmt.Errorf("changing voters: %w", err)
	}
	m.Conf = after
	// The change repeats the peer, because a later admission of its node may have dropped it.
	if len(cc.GetContext()) > 0 {
		_, peers, _, err := readPeers(cc.GetContext())
		if err != nil {
			return fmt.Errorf("changing voters: %w", err)
		}
		maps.Copy(m.Peers, peers)
	}
	for _, id := range append(slices.Clone(before.GetVoters()), before.GetVotersOutgoing()...) {
		if !m.isVoter(id) {
			delete(m.Peers, id)
		}
	}
	return nil
}

// changedConfState returns the configuration that results from a change.
func changedConfState(conf *raftpb.ConfState, cc *raftpb.ConfChangeV2) (*raftpb.ConfState, error) {
	tr := tracker.MakeProgressTracker(1, 0)
	changer := confchange.Changer{Tracker: tr, LastIndex: 1}
	cfg, progress, err := confchange.Restore(changer, conf)
	if err != nil {
		return nil, err
	}
	changer.Tracker.Config = cfg
	changer.Tracker.Progress = progress
	if cc.LeaveJoint() {
		cfg, _, err = changer.LeaveJoint()
	} else if autoLeave, ok := cc.EnterJoint(); ok {
		cfg, _, err = changer.EnterJoint(autoLeave, cc.Changes...)
	} else {
		cfg, _, err = changer.Simple(cc.Changes...)
	}
	tr.Config = cfg
	return tr.ConfState(), err
}

// replacement returns the joint change that replaces a node's old voter with its admitted one. The
// context repeats the admitted peer.
func replacement(old, admitted uint64, who Peer) *raftpb.ConfChangeV2 {
	return &raftpb.ConfChangeV2{
		Context:    appendPeers(nil, "", map[uint64]Peer{admitted: who}),
		Transition: raftpb.ConfChangeTransitionJointImplicit.Enum(),
		Changes: []*raftpb.ConfChangeSingle{
			{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: &admitted},
			{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: &old},
		},
	}
}

// addition returns the change that makes an admitted member a voter.
func addition(admitted uint64, who Peer) *raftpb.ConfChangeV2 {
	return &raftpb.ConfChangeV2{
		Context:    appendPeers(nil, "", map[uint64]Peer{admitted: who}),
		Transition: raftpb.ConfChangeTransitionJointImplicit.Enum(),
		Changes:    []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: &admitted}},
	}
}

// removal returns the change that removes a voter.
func removal(id uint64) *raftpb.ConfChangeV2 {
	return &raftpb.ConfChangeV2{
		Transition: raftpb.ConfChangeTransitionJointImplicit.Enum(),
		Changes:    []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: &id}},
	}
}

// relocation returns the change that records a voter's new address and keeps the set of voters.
func relocation(id uint64, who Peer) *raftpb.ConfChangeV2 {
	return &raftpb.ConfChangeV2{
		Context: appendPeers(nil, "", map[uint64]Peer{id: who}),
		Changes: []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeUpdateNode.Enum(), NodeId: &id}},
	}
}

// appendPeers encodes a cluster id and peers by Raft id. In an admission entry the id is 0, because
// the entry's index determines it.
func appendPeers(dst []byte, clusterID string, peers map[uint64]Peer) []byte {
	dst = appendText(dst, clusterID)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(peers)))
	for _, id := range slices.Sorted(maps.Keys(peers)) {
		p := peers[id]
		dst = binary.BigEndian.AppendUint64(dst, id)
		dst = binary.BigEndian.AppendUint32(dst, uint32(p.Node))
		dst = append(dst, p.Directory[:]...)
		dst = appendText(dst, p.Endpoint)
	}
	return dst
}

func appendText(dst []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(dst, uint16(len(s))), s...)
}

var errShort = errors.New("the member list is truncated")

const peerBytes = 8 + 4 + 16 + 2 // excluding the endpoint's text

func readPeers(b []byte) (clusterID string, peers map[uint64]Peer, rest []byte, err error) {
	clusterID, b, err = readText(b)
	if err != nil || len(b) < 2 {
		return "", nil, nil, errShort
	}
	count := int(binary.BigEndian.Uint16(b))
	b = b[2:]
	if count > len(b)/peerBytes {
		return "", nil, nil, errShort
	}
	peers = make(map[uint64]Peer, count)
	for range count {
		if len(b) < peerBytes {
			return "", nil, nil, errShort
		}
		id := binary.BigEndian.Uint64(b)
		p := Peer{Identity: Identity{Node: ids.NodeID(binary.BigEndian.Uint32(b[8:])), Directory: ids.DirectoryID(b[12:28])}}
		if p.Endpoint, b, err = readText(b[28:]); err != nil {
			return "", nil, nil, err
		}
		if _, twice := peers[id]; twice || p.Node < 0 {
			return "", nil, nil, fmt.Errorf("raft id %d of node %d is invalid", id, p.Node)
		}
		peers[id] = p
	}
	return clusterID, peers, b, nil
}

func readText(b []byte) (string, []byte, error) {
	if len(b) < 2 {
		return "", nil, errShort
	}
	n := int(binary.BigEndian.Uint16(b))
	b = b[2:]
	if n > len(b) {
		return "", nil, errShort
	}
	return string(b[:n]), b[n:], nil
}
