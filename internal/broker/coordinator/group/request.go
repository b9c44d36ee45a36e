package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Request is one request of a client for one group of this shard. Where Kafka's message names several groups
// (DescribeGroups, ConsumerGroupDescribe, DeleteGroups, OffsetFetch v8), the caller makes one Request for each, with a message that names
// that one alone, and puts the answers together.
//
// Message is one of *kmsg.JoinGroupRequest, SyncGroupRequest, HeartbeatRequest, LeaveGroupRequest,
// OffsetCommitRequest, OffsetFetchRequest (always in the form of version 8: Groups of length one; the topic names are filled in
// where the client gave ids), DescribeGroupsRequest, DeleteGroupsRequest, OffsetDeleteRequest, ConsumerGroupHeartbeatRequest,
// ConsumerGroupDescribeRequest, ShareGroupHeartbeatRequest, ShareGroupDescribeRequest, AlterShareGroupOffsetsRequest,
// DeleteShareGroupOffsetsRequest, and the three requests of streams groups. The reply is the kmsg
// response of the same version; for OffsetFetch a response with Groups of length one, and for StreamsGroupHeartbeat a
// *StreamsHeartbeatReply.
type Request struct {
	ClientID   string
	ClientHost string // as Kafka prints it: "/127.0.0.1"
	Message    kmsg.Request

	// MayDescribe reports whether the client may describe a topic; nil allows all. A regular
	// expression that this request has resolved matches only such topics.
	MayDescribe func(topic string) bool
	ACLs        *acl.Set // those that MayDescribe goes by

	// Txn makes an OffsetCommitRequest a TxnOffsetCommit (KIP-447): version 9 one up to v5, and version 10 one of v6.
	Txn *runtime.Txn
}

// ListGroups asks a shard for its groups, filtered as ListGroups v5 says. The reply is a []kmsg.ListGroupsResponseGroup.
type ListGroups struct {
	states, types filter
	// ShowsRebalance, unless it is nil, reports whether a group is listed with its last rebalance.
	ShowsRebalance func(group string) bool
	// ShowsGaps, unless it is nil, reports whether a group is listed with its gaps in a topic.
	ShowsGaps func(group, topic string) bool
}

// NewListGroups filters by states and types, in whatever case; none are all.
func NewListGroups(states, types []string) *ListGroups {
	return &ListGroups{states: newFilter(states), types: newFilter(types)}
}

// TopicsDeleted tells a shard that topics are gone: their offsets go too, unless they are retained. It is also
// sent when retained topics have changed. It has no reply.
type TopicsDeleted struct {
	Topics   []DeletedTopic
	Retained []ids.TopicID // those of them that may come back
}

// DeletedTopic is a topic of TopicsDeleted.
type DeletedTopic struct {
	Name string
	ID   ids.TopicID
}

// Config is what a shard needs of the broker's configuration; Kafka's names are in the comments. It may change between events.
type Config struct {
	MinSessionTimeoutMs     int32 // group.min.session.timeout.ms
	MaxSessionTimeoutMs     int32 // group.max.session.timeout.ms
	MaxSize                 int32 // group.max.size
	InitialRebalanceDelayMs int32 // group.initial.rebalance.delay.ms
	OffsetMetadataMaxBytes  int32 // offset.metadata.max.bytes
	OffsetsRetentionMs      int64 // offsets.retention.minutes
	OffsetsCheckIntervalMs  int64 // offsets.retention.check.interval.ms

	ConsumerSessionTimeoutMs       Bounded  // group.consumer.session.timeout.ms
	ConsumerHeartbeatIntervalMs    Bounded  // group.consumer.heartbeat.interval.ms
	ConsumerAssignmentIntervalMs   Bounded  // group.consumer.assignment.interval.ms
	ConsumerRegexRefreshIntervalMs int32    // group.consumer.regex.refresh.interval.ms
	ConsumerMaxSize                int32    // group.consumer.max.size
	ConsumerAssignors              []string // group.consumer.assignors; at least one
	ConsumerMigrationPolicy        string   // group.consumer.migration.policy

	ShareSessionTimeoutMs     Bounded // group.share.session.timeout.ms
	ShareHeartbeatIntervalMs  Bounded // group.share.heartbeat.interval.ms
	ShareAssignmentIntervalMs Bounded // group.share.assignment.interval.ms
	ShareMaxSize              int32   // group.share.max.size

	Streams StreamsSettings // group.streams.*
}

// Bounded is a setting that a group may change for itself, within bounds of the broker.
type Bounded struct {
	Default, Min, Max int32
}
