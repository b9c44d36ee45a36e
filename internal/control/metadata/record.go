package metadata

import "github.com/moldau/moldau/internal/kafka/ids"

// VersionFeature is the finalized feature that gates every record type, peer
// message and file format of a release.
const VersionFeature = "moldau.version"

// LatestVersion is the highest level of VersionFeature that this release knows.
const LatestVersion int16 = 7

// ReplicationVersion is the level of VersionFeature from which on brokers are fenced
// and partitions remember eligible leaders.
const ReplicationVersion int16 = 2

// DirectoriesVersion is the level of VersionFeature from which on it counts in which of its
// directories a broker has a replica, and which of them have failed or are full (KIP-858).
const DirectoriesVersion int16 = 3

// TransactionsVersion is the level of VersionFeature from which brokers coordinate transactions:
// they write __transaction_state, and send each other markers and verifications.
const TransactionsVersion int16 = 4

// GrowthVersion is the level of VersionFeature from which replicas can move between brokers, and
// the voters of the quorum can change.
const GrowthVersion int16 = 5

// ForwardingVersion is the level of VersionFeature from which brokers forward clients' requests to
// the controller in Kafka's Envelope request, with the client's principal and address.
const ForwardingVersion int16 = 6

// SecurityVersion is the level of VersionFeature from which the metadata holds ACLs, SCRAM
// credentials and quotas.
const SecurityVersion int16 = 6

// SafetyVersion is the level of VersionFeature from which the metadata has timelines, by which a
// broker proves that it is newer than a replica.
const SafetyVersion int16 = 7

// TieringVersion is the level of VersionFeature from which partitions can have remote logs.
const TieringVersion int16 = 7

// Record is one change of the metadata. recordFormats lists the types.
type Record interface {
	// kind tells the type on disk and the version that is written: the lowest that can
	// say what the record says.
	kind() (recordType, recordVersion)
	appendBody(dst []byte) []byte
	// readBody reads a body of version v, which has a row in recordFormats.
	readBody(r *reader, v recordVersion)
}

// ClusterRecord names the cluster and the voters that it began with. It is in the
// first entry and never again.
type ClusterRecord struct {
	ClusterID string
	Voters    []Voter
}

// Voter is one member of the first quorum. A new directory is a new member.
type Voter struct {
	NodeID      ids.NodeID
	DirectoryID ids.DirectoryID
}

// FeatureLevelRecord finalizes a feature; level 0 takes it back.
type FeatureLevelRecord struct {
	Name         string
	FeatureLevel int16
}

// EpochOfEntry in RegisterBrokerRecord.BrokerEpoch stands for the offset of the entry
// that holds the record: whoever decides does not know it yet.
const EpochOfEntry int64 = -1

// RegisterBrokerRecord admits one incarnation (one process) of a broker, and
// replaces what an earlier one registered.
type RegisterBrokerRecord struct {
	BrokerID      ids.NodeID
	IncarnationID ids.UUID
	BrokerEpoch   int64 // EpochOfEntry, or the epoch itself in a snapshot
	Endpoints     []Endpoint
	Rack          *string
	LogDirs       []ids.DirectoryID // sorted
	Fenced        bool
	CleanShutdown bool // the incarnation before this one closed its directories
	// InControlledShutdown is written in snapshots alone: nobody registers while leaving.
	InControlledShutdown bool
	// OfflineDirs and FullDirs are of a process that goes on. A new one has those offline that it lacks and that may come back.
	OfflineDirs, FullDirs []ids.DirectoryID
	Features              []FeatureRange // nil where the broker registered before they were kept
}

// BrokerChangeRecord says in which state a registered broker is from now on.
type BrokerChangeRecord struct {
	BrokerID             ids.NodeID
	BrokerEpoch          int64
	Fenced               bool
	InControlledShutdown bool
	OfflineDirs          []ids.DirectoryID // that have failed; nil stands for no change, empty for none from now on
	FullDirs             []ids.DirectoryID // that have no room; likewise
}

// Endpoint is where clients reach a broker on one listener.
type Endpoint struct {
	Listener string
	Host     string
	Port     uint16
	Protocol int16 // Kafka's SecurityProtocol: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL
}

// UnregisterBrokerRecord forgets a broker.
type UnregisterBrokerRecord struct {
	BrokerID    ids.NodeID
	BrokerEpoch int64
}

// TopicRecord makes a topic without partitions; its PartitionRecords follow.
type TopicRecord struct {
	Name    string
	TopicID ids.TopicID
}

// PartitionRecord makes the next partition of a topic, or replaces one whole.
type PartitionRecord struct {
	TopicID     ids.TopicID
	PartitionID int32
	Partition
}

// NoLeaderChange in PartitionChangeRecord.Leader leaves leader and leader epoch alone.
const NoLeaderChange ids.NodeID = -2

// PartitionChangeRecord changes some fields of a partition; nil slices stand for no
// change. It always adds one to the partition epoch, and one to the leader epoch
// unless Leader is NoLeaderChange: naming the same leader again begins a new epoch.
type PartitionChangeRecord struct {
	TopicID      ids.TopicID
	PartitionID  int32
	Leader       ids.NodeID
	ISR          []ids.NodeID
	Replicas     []ids.NodeID
	Directories  []ids.DirectoryID
	ELR          []ids.NodeID // empty, as opposed to nil, for none from now on
	LastKnownELR []ids.NodeID // likewise
	Placement    *Placement
}

// RemoveTopicRecord deletes a topic with its partitions and its configuration, or forgets a RetainedTopic.
type RemoveTopicRecord struct {
	TopicID ids.TopicID
}

// ConfigRecord sets one configuration of a resource, or removes it where Value is nil.
type ConfigRecord struct {
	Resource ConfigResource
	Name     string
	Value    *string
}

// ProducerIdsRecord hands the producer ids below NextProducerID out, the block
// before it to the broker named (KIP-730).
type ProducerIdsRecord struct {
	BrokerID       ids.NodeID
	BrokerEpoch    int64
	NextProducerID ids.ProducerID // exclusive
}
