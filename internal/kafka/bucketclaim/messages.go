package bucketclaim

import (
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/kafka/tagged"
)

// Command is for the bucket of the broker that receives it. The zero value only asks for a Preview.
type Command struct {
	Claim bool `json:"claim"`
	// AcceptLoss allows the claim of a bucket that lacks remote logs which the metadata has, and gives
	// up the records whose objects are lost.
	AcceptLoss bool `json:"accept_loss"`
	// Keep says which records stay if a partition and the bucket have different ones at the same
	// offsets. If it is empty, such a partition stops tiering, and both stay. KeepLocal also drops
	// what a copy of the cluster has committed without a conflict.
	Keep string `json:"keep,omitempty"`
}

// The values of Command.Keep.
const (
	KeepBucket = "bucket"
	KeepLocal  = "local"
)

// Preview describes a bucket before a claim.
type Preview struct {
	URL   string `json:"url"`
	State string `json:"state"`
	// Owner is the cluster id in the newest owner object, and Renewed is when that was written. They
	// are zero if there is none that can be read.
	Owner   string    `json:"owner,omitempty"`
	Renewed time.Time `json:"renewed,omitzero"`
	// Missing counts the partitions that have remote records in the metadata, but whose manifest this
	// bucket lacks. MissingNames has the first few, and Older counts those that it has an older state of.
	Missing      int      `json:"missing_partitions"`
	MissingNames []string `json:"missing_names,omitempty"`
	Older        int      `json:"older_partitions,omitempty"`
	// Lost has, for each partition, the span of the offsets whose objects are known to be lost.
	Lost []Range `json:"lost,omitempty"`
	// Ahead names the tiered partitions that have a later commit in the bucket than in the metadata.
	Ahead  []string `json:"ahead,omitempty"`
	Strays []Stray  `json:"strays,omitempty"`
	// Restored is set if the bucket is newer than the metadata. A claim then pauses retention and compaction.
	Restored bool `json:"restored"`
}

// A Range is the offsets of a partition from Start up to, but without, End.
type Range struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start"`
	End       int64  `json:"end"`
}

func (r Range) String() string {
	return fmt.Sprintf("%s-%d (offsets %d to %d)", r.Topic, r.Partition, r.Start, r.End-1)
}

// The states of a Preview.
const (
	Ours         = "ours"
	Unowned      = "unowned"       // it has no owner object
	Unreadable   = "unreadable"    // its owner object is damaged, archived or of a later release
	OtherCluster = "other-cluster" // its owner has another cluster id
	Diverged     = "diverged"      // its owner has this cluster's id, but other metadata
)

// Outcome is the response to a Command.
type Outcome struct {
	ErrorCode int16   `json:"error_code"`
	Message   string  `json:"message"`
	Preview   Preview `json:"preview"`
}

// CommandField is of an AlterReplicaLogDirs request, and OutcomeField of its response.
const (
	CommandField tagged.Field[Command] = 10_171
	OutcomeField tagged.Field[Outcome] = 10_171
)
