package cluster

import (
	"errors"
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// mover is the one node whose address changes. If all did, nobody could find anybody.
const mover ids.NodeID = 4

// voterChanges is the operator who adds and removes voters.
type voterChanges struct {
	dynamic bool                     // the feature level allows it
	open    map[ids.LeaderEpoch]bool // epochs with a change that may be in a log and not committed yet
	done    int
}

// voterChange is a change that the leader of an epoch has accepted.
type voterChange struct {
	quorum.Change
	epoch  ids.LeaderEpoch
	raftID uint64 // of a voter that is to be removed
}

func (h *host) address() string { return fmt.Sprintf("node%d:%d", h.node, 9093+h.moves) }

// contacts are the nodes whose first address is in every configuration.
func (w *world) contacts() []ids.NodeID {
	if len(w.nodes) == 1 {
		return []ids.NodeID{0, 1} // node 0 needs another one if it loses its disk
	}
	return w.nodes
}

// reaches reports whether h knows the current address of another host.
func (h *host) reaches(to *host) bool {
	configured := to.moves == 0 && slices.Contains(h.world.contacts(), to.node)
	return configured || h.addresses.Voters[to.node] == to.address() || h.addresses.Reported[to.node] == to.address()
}

// voterNodes returns the nodes that vote according to a membership.
func voterNodes(m quorum.Membership) (nodes []ids.NodeID) {
	for _, id := range m.Conf.GetVoters() {
		nodes = append(nodes, m.Peers[id].Node)
	}
	return nodes
}

// disturbVoters moves a node, or asks every node that believes to lead for a change or two.
func (w *world) disturbVoters() {
	members := w.judge.members
	if members.ClusterID == "" || w.votersSettled() && w.judge.missing(w.hosts) > 0 {
		return // mayLose has counted on the voters as they are
	}
	if h := w.hosts[mover]; w.rng.IntN(15) == 0 {
		h.kill("to move")
		h.moves++
		return
	}
	for _, leader := range w.hosts {
		for range 1 + w.rng.IntN(2) {
			if leader.member != nil && leader.machine.leading >= 0 {
				leader.beginChange(w.hosts[w.rng.IntN(len(w.hosts))])
			}
		}
	}
}

// beginChange asks for another host to be removed if it votes, and to be added if it does not.
func (h *host) beginChange(of *host) {
	w := h.world
	members := h.member.Membership()
	voters := voterNodes(members)
	c := quorum.Change{Voter: of.disk.identity(of.node), Remove: slices.Contains(voters, of.node)}
	if c.Remove && len(voters) == 2 && of.node != mover && slices.Contains(voters, mover) {
		return // nobody would learn where an only voter moves to
	}
	err := h.member.BeginChange(c)
	w.tracef("node %d is asked for %+v: %v", h.node, c, err)
	if err != nil {
		return
	}
	if h.change != nil {
		w.judge.fail("node %d accepts the change %+v while %+v is in progress", h.node, c, h.change.Change)
	}
	h.change = &voterChange{Change: c, epoch: h.machine.leading}
	for _, id := range members.Conf.GetVoters() {
		if members.Peers[id].Node == of.node {
			h.change.raftID = id
		}
	}
	w.voters.open[h.machine.leading] = true
	h.work()
}

// finishChange checks the outcome that the member reports against its membership.
func (h *host) finishChange() {
	done, err := h.member.ChangeDone()
	if !done {
		return
	}
	w, c, members := h.world, h.change, h.member.Membership()
	h.change = nil
	w.tracef("node %d finishes %+v: %v", h.node, c.Change, err)
	if errors.Is(err, quorum.ErrNotLeader) {
		return
	}
	delete(w.voters.open, c.epoch)
	if err != nil {
		return
	}
	w.voters.done++
	// A leader that has removed itself reports late, when its successor may have begun another change.
	applied := !slices.Contains(slices.Concat(members.Conf.GetVoters(), members.Conf.GetVotersOutgoing()), c.raftID)
	if !c.Remove {
		applied = slices.Contains(voterNodes(members), c.Voter.Node) && len(members.Conf.GetVotersOutgoing()) == 0
	}
	if !applied {
		w.judge.fail("node %d reports %+v as done, but the voters are %v", h.node, c.Change, members.Conf)
	}
}

// votersSettled reports whether no requested change can still alter the number of voters.
func (w *world) votersSettled() bool {
	conf := w.judge.members.Conf
	for epoch := range w.voters.open {
		if w.judge.decided[w.judge.last].epoch <= epoch || w.judge.at < w.judge.last || len(conf.GetVotersOutgoing()) > 0 {
			return false
		}
	}
	clear(w.voters.open)
	return true
}

// votersWhole reports whether exactly the voters vote, each at its committed address.
func (w *world) votersWhole() bool {
	members := w.judge.members
	for _, h := range w.hosts {
		id := h.member.RaftID()
		if votes := slices.Contains(members.Conf.GetVoters(), id); votes != (id != 0) || votes && members.Peers[id].Endpoint != h.address() {
			return false
		}
	}
	return w.judge.missing(w.hosts) == 0
}
