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

// Config configures a Member or a Node.
type Config struct {
	NodeID ids.NodeID
	FS     vfs.FS
	Dir    string // the data directory that holds __cluster_metadata-0; the caller has locked it

	// Voters are the nodes that bootstrap a new quorum, including this one. Once the quorum exists,
	// its committed membership decides who votes. Voters is empty on a node that joins an existing
	// quorum.
	Voters []ids.NodeID
	// Contacts are additional nodes from which a learner may fetch the log. A negative id stands
	// for an address whose node is unknown.
	Contacts []ids.NodeID

	// These are needed in a quorum of several voters.
	DirectoryID ids.DirectoryID // the id of Dir, which must already be durable
	ClusterID   string          // the cluster id that this node writes if it is the first leader
	Endpoint    string          // the address at which the other voters reach this node
	// Endpoints are the configured addresses of other nodes. See endpointOf.
	Endpoints map[ids.NodeID]string
	// Cluster returns the cluster id that the state machine has applied, and whether the cluster's
	// feature level allows voters to be added, removed and moved. Nil means that it never does.
	Cluster func() (id string, dynamic bool)
	// MayFound returns an error if this empty directory must not bootstrap a quorum of several
	// voters. It may be nil.
	MayFound func() error
	// InMaintenance reports whether a node should lead only if no other can. It may be nil.
	InMaintenance func(ids.NodeID) bool
	// AddressesChanged is called, on the member's goroutine, with each new set of addresses. It may be nil.
	AddressesChanged func(Addresses)

	// SnapshotBytes is the maximum size of the entries applied between two snapshots. It is raised
	// to the size of the last snapshot, so that writing snapshots never costs more than writing
	// entries. A small state is snapshotted sooner; see snapshotDue.
	SnapshotBytes int64
	SegmentBytes  int32 // the metadata log's segment size; 0 means 32 MiB
	Logger        *slog.Logger
}

// bootstrapsAlone reports whether an empty directory starts a quorum in which it is the only voter.
func (c *Config) bootstrapsAlone() bool { return len(c.Voters) == 1 }

func (c *Config) self() Identity { return Identity{Node: c.NodeID, Directory: c.DirectoryID} }

// validate checks the configuration and fills in defaults.
func (c *Config) validate() error {
	switch {
	case len(c.Voters) == 0 && len(c.Contacts) == 0:
		return errors.New("the metadata quorum has no voters")
	case c.NodeID < 0 || len(c.Voters) > 1 && slices.Max(c.Voters) > founderIDMax:
		return fmt.Errorf("the voters of the metadata quorum are %v, and this is node %d: in a quorum of several voters, each node.id must be between 0 and %d", c.Voters, c.NodeID, founderIDMax)
	case len(c.Voters) > 0 && !slices.Contains(c.Voters, c.NodeID):
		return fmt.Errorf("the voters of the metadata quorum are %v, and node %d is not one of them", c.Voters, c.NodeID)
	case len(slices.Compact(slices.Sorted(slices.Values(c.Voters)))) != len(c.Voters):
		return fmt.Errorf("the voters of the metadata quorum are %v: one is listed twice", c.Voters)
	case !c.bootstrapsAlone() && (c.DirectoryID.IsZero() || c.ClusterID == ""):
		return fmt.Errorf("node %d of the voters %v has no directory id or no cluster id", c.NodeID, c.Voters)
	}
	if c.Cluster == nil {
		c.Cluster = func() (string, bool) { return "", false }
	}
	if c.MayFound == nil {
		c.MayFound = func() error { return nil }
	}
	if c.InMaintenance == nil {
		c.InMaintenance = func(ids.NodeID) bool { return false }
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

// remedy tells the operator what to do with a directory that must not vote. Several voters may give
// this advice at once, and only a working quorum can admit a new member.
func (c *Config) remedy() string {
	rejoin := fmt.Sprintf("remove %s and set metadata.log.dir to a new directory, which keeps this node's replicas; or empty all of %s, which erases them",
		filepath.Join(c.Dir, metadataLog.String()), c.Dir)
	const (
		withMajority    = "if a majority of the voters is running without this node, "
		withoutMajority = "Without such a majority, remove nothing yet, and use moldau quorum recover (docs/operate/recovery.md#recovering-a-lost-quorum)"
	)
	if !c.bootstrapsAlone() {
		return withMajority + rejoin + ". The node then rejoins as a new member. " + withoutMajority
	}
	const restore = "restore the whole metadata directory from one backup (docs/operate/backup.md#damaged-files)"
	if joined, _ := c.hasJoined(); !joined {
		return restore
	}
	return fmt.Sprintf("%s. Then start the node with --join. %s. If the quorum has no other voters, %s", withMajority+rejoin, withoutMajority, restore)
}

// StateMachine is the state that the quorum replicates. Its methods are called by one goroutine, in
// log order. An error from any of them stops the node.
type StateMachine interface {
	// Apply applies one committed entry. It may retain data, but must not modify it.
	Apply(offset ids.Offset, epoch ids.LeaderEpoch, data []byte) error
	// Restore replaces the state with a snapshot of everything up to and including offset. It is
	// called first at startup if there is a snapshot, and later if the node has fallen far behind.
	Restore(offset ids.Offset, epoch ids.LeaderEpoch, snapshot []byte) error
	// Snapshot encodes the state as of the last Apply.
	Snapshot() ([]byte, error)
	// LeaderChanged reports that this node has become the leader in the given epoch, with all
	// entries of earlier epochs applied, or that it is no longer the leader.
	LeaderChanged(leading bool, epoch ids.LeaderEpoch)
}

// Status is this node's view of the quorum. End offsets are exclusive.
type Status struct {
	Leader        ids.NodeID // NoNode if unknown
	LeaderAddress string     // HOST:PORT, or "" if unknown
	Epoch         ids.LeaderEpoch
	HighWatermark ids.Offset // everything below is committed
	LogStart      ids.Offset
	LogEnd        ids.Offset
	SnapshotEnd   ids.Offset // of the latest snapshot, or 0 if there is none
}
