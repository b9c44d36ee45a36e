package wire

import "github.com/moldau/moldau/internal/kafka/tagged"

// RollbackConfig is the cluster-wide config that the controller sets when its metadata has gone
// back. Brokers run neither retention nor compaction until an operator unsets it.
const RollbackConfig = "metadata.rollback.unconfirmed"

// DiskReport is what a broker knows about its data and Kafka's protocol has no field for.
type DiskReport struct {
	RollbackUnconfirmed bool `json:"rollback_unconfirmed"` // see RollbackConfig
	// Incomplete has only replicas of partitions without a leader.
	Incomplete []IncompleteReplica `json:"incomplete"`
}

// An IncompleteReplica lacks records that its broker has acknowledged.
type IncompleteReplica struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Disk      string `json:"disk"` // DiskReplaced or DiskOld
}

// What has happened to the disk of an IncompleteReplica.
const (
	DiskReplaced = "replaced" // or emptied, or not mounted
	DiskOld      = "old"      // it was restored from an old copy
)

// docs/develop/format/ledger.md describes these fields.
const (
	// DiskReportField of a DescribeLogDirs request asks for the same field in the response.
	DiskReportField tagged.Field[DiskReport] = 10_125
	// AsideCountField of a BrokerHeartbeat request is how many replicas the broker has set aside, if any.
	AsideCountField tagged.Field[int] = 10_126
	// ForceField of an UnregisterBroker request accepts that the broker has set-aside replicas.
	ForceField tagged.Field[bool] = 10_127
)
