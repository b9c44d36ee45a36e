package aside

import "github.com/moldau/moldau/internal/kafka/tagged"

// Fault is why a broker does not serve all of a replica that the metadata gives it, or cannot maintain it.
type Fault struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Kind      string `json:"kind"`
	Cause     string `json:"cause"`
}

// The kinds of a Fault.
const (
	Offline = "offline" // the log is not served
	Damaged = "damaged" // the log is served, except for its damaged records
	Gap     = "gap"     // the log is served, and may have lost a segment
	Waiting = "waiting" // the leader needs more in-sync replicas to show where the committed records end

	Uncompacted = "uncompacted" // the log is served, and its last compaction has failed
	Outpaced    = "outpaced"    // a follower of this leader falls further behind
)

// FaultsField is of a DescribeLogDirs response that has ListField.
const FaultsField tagged.Field[[]Fault] = 10_124
