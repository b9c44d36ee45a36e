package bucketclaim

import (
	"time"

	"github.com/moldau/moldau/internal/kafka/tagged"
)

// Command is for the bucket of the broker that receives it. The zero value only asks for a Preview.
type Command struct {
	Claim bool `json:"claim"`
	// AcceptLoss allows the claim of a bucket that lacks remote logs which the metadata has.
	AcceptLoss bool `json:"accept_loss"`
	// Keep says which records stay if a partition and the bucket have different ones at the same
	// offsets. If it is empty, such a partition stops tiering, and both stay.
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
	// Missing counts the partitions that have remote records in the metadata, but none in this bucket.
	// MissingNames has the first few of them.
	Missing      int      `json:"missing_partitions"`
	MissingNames []string `json:"missing_names,omitempty"`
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
