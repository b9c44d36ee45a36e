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
