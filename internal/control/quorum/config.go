package quorum

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// DefaultSnapshotBytes is Kafka's metadata.log.max.record.bytes.between.snapshots.
const DefaultSnapshotBytes = 20 << 20

// Config is what a member is told.
type Config struct {
	NodeID ids.NodeID
	FS     vfs.FS
	Dir    string // the data directory that holds __cluster_metadata-0; somebody else has locked it

	// Voters are the nodes that found a new quorum, this one among them. Once the quorum exists, its
	// committed membership decides who votes. Empty on a node that joins an existing quorum.
	Voters []ids.NodeID
	// Contacts are more nodes that a member without a vote may ask for the log. A negative id stands
	// for an address whose node is unknown.
	Contacts []ids.NodeID

	// Of a quorum of several voters.
	DirectoryID ids.DirectoryID // of Dir; durable before anybody hears of it
	ClusterID   string          // what the first leader calls the cluster
	Endpoint    string          // where the other voters reach this node
	// Endpoints are the configured addresses of other nodes. See endpointOf.
	Endpoints map[ids.NodeID]string
	// Cluster returns the cluster id that the state machine has applied, and whether the cluster's
	// feature level allows voters to be added, removed and moved. Nil means that it never does.
	Cluster func() (id string, dynamic bool)
	// MayFound returns why an empty directory must not be a voter of a new quorum of several. It may be nil.
	MayFound func() error
	// AddressesChanged is called, on the member's goroutine, with each new set of addresses. It may be nil.
	AddressesChanged func(Addresses)

	// SnapshotBytes is how many bytes of entries are applied before the next snapshot at most; more
	// where the last snapshot was larger, so that writing snapshots costs no more than writing entries. Fewer do where it was small.
	SnapshotBytes int64
	SegmentBytes  int32 // of the log; 0: 32 MiB
	Logger        *slog.Logger
}

// foundsAlone reports whether an empty directory starts a quorum of which it is the only voter.
func (c *Config) foundsAlone() bool { return len(c.Voters) == 1 }

func (c *Config) self() Identity { return Identity{c.NodeID, c.DirectoryID} }

// check fills in what was left out.
func (c *Config) check() error {
	switch {
	case len(c.Voters) == 0 && len(c.Contacts) == 0:
		return errors.New("the metadata quorum has no voters")
	case c.NodeID < 0 || len(c.Voters) > 1 && slices.Max(c.Voters) > founderIDMax:
		return fmt.Errorf("the voters of the metadata quorum are %v, and this is node %d: in a quorum of several voters, each node.id must be between 0 and %d", c.Voters, c.NodeID, founderIDMax)
	case len(c.Voters) > 0 && !slices.Contains(c.Voters, c.NodeID):
		return fmt.Errorf("the voters of the metadata quorum are %v, and node %d is not one of them", c.Voters, c.NodeID)
	case len(slices.Compact(slices.Sorted(slices.Values(c.Voters)))) != len(c.Voters):
		return fmt.Errorf("the voters of the metadata quorum are %v: one is listed twice", c.Voters)
	case !c.foundsAlone() && (c.DirectoryID.IsZero() || c.ClusterID == ""):
		return fmt.Errorf("node %d of the voters %v has no directory id or no cluster id", c.NodeID, c.Voters)
	}
	if c.Cluster == nil {
		c.Cluster = func() (string, bool) { return "", false }
	}
	if c.MayFound == nil {
		c.MayFound = func() error { return nil }
	}
	if c.AddressesChanged == nil {
		c.AddressesChanged = func(Addresses) {}
	}
	if c.SnapshotBytes <= 0 {
		c.SnapshotBytes = DefaultSnapshotBytes
	}
	if c.SegmentBytes <= 0 {
		c.SegmentBytes = defaultSegmentBytes
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return nil
}

// remedy says what to do with a directory that must not vote.
func (c *Config) remedy() string {
	rejoin := fmt.Sprintf("remove %s and set metadata.log.dir to a new directory, which keeps this node's replicas; or empty all of %s, which erases them",
		filepath.Join(c.Dir, metadataLog.String()), c.Dir)
	if !c.foundsAlone() {
		return rejoin + ". The node then rejoins as a new member"
	}
	const restore = "restore the whole metadata directory from one backup"
	if joined, _ := c.hasJoined(); !joined {
		return restore
	}
	return fmt.Sprintf("if the quorum has other voters, %s. Then start the node with --join. If it has none, %s", rejoin, restore)
}

// StateMachine is what the quorum agrees on. Its methods are called by one goroutine, in the
// order of the log; an error from one stops the node.
type StateMachine interface {
	// Apply takes in one committed entry. It may keep data, and must not change it.
	Apply(offset ids.Offset, epoch ids.LeaderEpoch, data []byte) error
	// Restore replaces the state by that of a snapshot: everything up to offset. Opening calls it
	// where there is a snapshot, before anything else; later it is called on a node that fell far behind.
	Restore(offset ids.Offset, epoch ids.LeaderEpoch, snapshot []byte) error
	// Snapshot encodes the state as of the last Apply.
	Snapshot() ([]byte, error)
	// LeaderChanged says that this node leads now, in the given epoch and with everything of earlier
	// epochs applied, or that it does not lead any more.
	LeaderChanged(leading bool, epoch ids.LeaderEpoch)
}

// Status is the quorum as this node knows it. Ends are exclusive.
type Status struct {
	Leader        ids.NodeID // NoNode where none is known
	LeaderAt      string     // where it is reached, HOST:PORT; "" where that is not known
	Epoch         ids.LeaderEpoch
	HighWatermark ids.Offset // what is below is committed
	LogStart      ids.Offset
	LogEnd        ids.Offset
	SnapshotEnd   ids.Offset // of the newest snapshot, 0 without one
}
