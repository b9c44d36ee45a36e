package quorum

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Identity is a node together with its metadata directory. A new directory is a new member, because
// a node's votes and acknowledged entries exist only there.
type Identity struct {
	Node      ids.NodeID
	Directory ids.DirectoryID
}

// Message is a message between controllers. Exactly one of its pointers is set. It must not be
// modified once it has been sent.
type Message struct {
	ClusterID string // "" if the sender does not know it yet
	From      Identity
	To        ids.NodeID

	Raft          *raftpb.Message // between voters; contains both Raft ids
	Probe         *Probe
	ProbeResponse *ProbeResponse

	// These two are only sent once the membership is dynamic.
	Read   *RemoteRead
	Commit *Position // from a former voter: this entry is committed
}

// RemoteRead is a learner's read index request. The leader sends it back with Index set.
type RemoteRead struct {
	Number uint64
	Index  uint64 // 0 in the request
}

// Probe is a request outside Raft. It reports the sender's state, and asks for the receiver's view
// of the quorum. Nodes send it to bootstrap, to fetch the log as a learner, to announce an address,
// and to check whether they are still voters after a long time without a leader.
type Probe struct {
	Report Report
	Next   uint64 // the index of the first entry to fetch, or 0 for none
}

// ProbeResponse is the receiver's view of the quorum.
type ProbeResponse struct {
	Directory ids.DirectoryID // the requester's; a later directory of its node ignores the response
	Report    Report
	Founded   bool       // the responder has applied the founding entry
	RaftID    uint64     // the requester's Raft id as of Applied, or 0
	Applied   uint64     // the responder's applied index
	Leader    ids.NodeID // NoNode if the responder knows no leader

	Tail *Tail // the log from Probe.Next on; nil if the responder cannot serve it
}

// Report is a node's bootstrap state; see decideBootstrap.
type Report struct {
	Identity
	Endpoint string
	// Formed is set if the node has finished bootstrapping as a voter, and so may have voted.
	Formed bool
	// FirstSeen holds the first directory that the node has seen of each configured voter,
	// including itself. It is durable before it is reported, and empty on a node that joined later.
	FirstSeen []Peer
}

// Transport carries messages between nodes.
type Transport interface {
	// Send sends a message. It never blocks, and may drop the message. Any goroutine may call it.
	Send(Message)
	// Received returns the channel of incoming messages, which is never closed. The transport drops
	// messages if the channel's buffer is full.
	Received() <-chan Message
}
