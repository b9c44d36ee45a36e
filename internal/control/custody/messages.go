package custody

import (
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/tagged"
)

// Report is what a broker's disks have to tell the controller when it registers.
type Report struct {
	// RolledBack says that the broker has acted on decisions which the metadata has lost. They gave
	// out leader epochs up to LeaderEpoch, and producer ids below NextProducerID.
	RolledBack     bool            `json:"rolled_back"`
	LeaderEpoch    ids.LeaderEpoch `json:"leader_epoch"`
	NextProducerID ids.ProducerID  `json:"next_producer_id"`
	// Incomplete are the replicas that have fewer records than the broker has acknowledged.
	Incomplete Set `json:"incomplete"`
	// Unretained are the copies of retained topics that are not retained logs yet, so that nothing shows whether a
	// crash has shortened them.
	Unretained Set `json:"unretained,omitempty"`
	// Returning says that the broker has been registered before.
	Returning bool `json:"returning"`
}

// Restore asks the controller to let a set-aside replica of the sender replace a partition. It is
// sent twice: to take the partition offline, and with Elect once the replica is in place.
type Restore struct {
	Topic      string      `json:"topic"`
	TopicID    ids.TopicID `json:"topic_id"`
	Partition  int32       `json:"partition"`
	Partitions int32       `json:"partitions"` // that the topic is to have at least
	// Configs are for the topic, if it has to be created.
	Configs map[string]string `json:"configs"`

	Elect bool `json:"elect"`
	// These are of the replica's log, with Elect.
	Directory      ids.DirectoryID `json:"directory"`
	LeaderEpoch    ids.LeaderEpoch `json:"leader_epoch"`
	NextProducerID ids.ProducerID  `json:"next_producer_id"`
}

// Tagged fields between nodes. docs/develop/format/peer.md describes them.
const (
	// ReportField is of a BrokerRegistration request.
	ReportField tagged.Field[Report] = 10_030
	// PositionField of a BrokerHeartbeat request, or of a fetch of the metadata log, is how far the sender's metadata is.
	PositionField tagged.Field[metadata.Position] = 10_031
	// RestoreField is of an AssignReplicasToDirs request. RefusalField of its response is empty if the request is granted.
	RestoreField tagged.Field[Restore] = 10_032
	RefusalField tagged.Field[string]  = 10_032
	// OffsetField of a partition in an OffsetForLeaderEpoch request asks for HeaderField in the response:
	// the header of the batch that holds the offset, empty if there is none.
	OffsetField tagged.Field[ids.Offset] = 10_033
	HeaderField tagged.Field[[]byte]     = 10_033
	// StampsField of a BrokerHeartbeat request has the Ledger.Stamp that is durable in each data directory, if any is.
	StampsField tagged.Field[map[ids.DirectoryID]int64] = 10_034
	// LostCopiesField is of a BrokerHeartbeat request.
	LostCopiesField tagged.Field[[]LostCopies] = 10_203
)
