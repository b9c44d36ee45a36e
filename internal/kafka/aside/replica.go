package aside

import (
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/tagged"
)

// Replica is a partition directory that is kept, but not served.
type Replica struct {
	Name      string      `json:"name"` // of the directory; unique on its broker
	Dir       string      `json:"dir"`  // the data directory that holds it
	Topic     string      `json:"topic"`
	TopicID   ids.TopicID `json:"topic_id"` // zero if it is not known
	Partition int32       `json:"partition"`
	// Partitions is how many partitions the topic had, or 0 if that is not known.
	Partitions int32 `json:"partitions"`
	// StartOffset and EndOffset are -1 if they are not known.
	StartOffset ids.Offset `json:"start_offset"`
	EndOffset   ids.Offset `json:"end_offset"`
	Bytes       int64      `json:"bytes"`
	Time        time.Time  `json:"time,omitzero"`
	Reason      string     `json:"reason"`
}

// Command is what to do with one Replica of the broker that receives it.
type Command struct {
	Action string `json:"action"`
	Name   string `json:"name"`
}

// The actions of a Command.
const (
	Restore = "restore"
	Discard = "discard"
)

// Outcome is the response to a Command.
type Outcome struct {
	ErrorCode int16  `json:"error_code"`
	Message   string `json:"message"` // what failed, or what is left to do
}

const (
	// ListField of a DescribeLogDirs request asks for the same field in the response.
	ListField tagged.Field[[]Replica] = 10_120
	// CommandField is of an AlterReplicaLogDirs request, and OutcomeField of its response.
	CommandField tagged.Field[Command] = 10_121
	OutcomeField tagged.Field[Outcome] = 10_121
)
