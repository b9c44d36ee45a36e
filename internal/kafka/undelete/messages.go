package undelete

import (
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/tagged"
)

// RetentionConfig is the cluster-wide config that says how long a deleted topic is kept.
const RetentionConfig = "delete.topic.retention.ms"

// Topic is a deleted topic that is still kept.
type Topic struct {
	Name       string      `json:"name"`
	ID         ids.TopicID `json:"id"`
	Partitions int         `json:"partitions"`
	Deleted    time.Time   `json:"deleted"`
	Until      time.Time   `json:"until"`
	// Lost are the partitions of which no broker has a complete copy any more.
	Lost []int32 `json:"lost_partitions"`
	// RetentionMs is the age at which its records will be deleted, or -1.
	RetentionMs int64 `json:"retention_ms"`
}

// List has what the client may describe.
type List struct {
	// Topics are sorted by name, and those of one name with the newest first.
	Topics []Topic `json:"topics"`
	// Purging are those of the request's Purging that backups still have.
	Purging []ids.TopicID `json:"purging"`
}

// Command brings back the deleted topic with an id.
type Command struct {
	ID ids.TopicID `json:"id"`
	// Partial accepts that lost partitions come back offline.
	Partial bool `json:"partial"`
}

// Deletion asks for the Outcome of each topic of a deletion.
type Deletion struct {
	// Purge erases every topic that has or had one of the names.
	Purge bool `json:"purge"`
}

// Outcome is what has become of a topic. A broker that sends none has made a plain deletion.
type Outcome struct {
	// Until is when it is erased. It is zero if the topic is not kept.
	Until time.Time `json:"until,omitzero"`
	// Backups are the topics that a purge is erasing from restore points.
	Backups []ids.TopicID `json:"backups,omitempty"`
	// Tiered is set if a purge has a remote log to erase that is not among those.
	Tiered bool `json:"tiered,omitempty"`
	// Borrowers were restored from a purged topic. The points from during that restore lose their records too.
	Borrowers []string `json:"borrowers,omitempty"`
	// Down are the brokers that may have copies of a purged topic, and erase them when they return.
	Down []ids.NodeID `json:"down,omitempty"`
}

const (
	// ListField of a DescribeCluster request asks for the same field in the response.
	ListField tagged.Field[List] = 10_200
	// CommandField is of a CreateTopics request with one topic, which has the name and any configs to change.
	// Its partition count is 0, so that a broker that ignores the field creates nothing.
	CommandField tagged.Field[Command] = 10_201
	// DeletionField is of a DeleteTopics request, and OutcomeField of a topic in its response.
	DeletionField tagged.Field[Deletion] = 10_202
	OutcomeField  tagged.Field[Outcome]  = 10_202
)
