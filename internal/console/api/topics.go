package api

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

func (a *API) topicRoutes() {
	const tag = "Topics"
	route(a, operation{method: http.MethodGet, path: "/topics", id: "listTopics", tag: tag, summary: "List topics"}, listTopics)
	route(a, operation{method: http.MethodPost, path: "/topics", id: "createTopic", tag: tag, summary: "Create a topic", status: http.StatusCreated}, createTopic)
	route(a, operation{method: http.MethodGet, path: "/topics/{topic}", id: "getTopic", tag: tag, summary: "Describe a topic's partitions"}, getTopic)
	emptyRoute(a, operation{method: http.MethodDelete, path: "/topics/{topic}", id: "deleteTopic", tag: tag, summary: "Delete a topic and its records"}, deleteTopic)
	route(a, operation{method: http.MethodPost, path: "/topics/{topic}/partitions", id: "addPartitions", tag: tag, summary: "Add partitions to a topic"}, addPartitions)
	route(a, operation{method: http.MethodPost, path: "/topics/{topic}/trim", id: "trimTopic", tag: tag, summary: "Delete the records before a position"}, trimTopic)
	route(a, operation{method: http.MethodGet, path: "/deleted-topics", id: "listDeletedTopics", tag: tag, summary: "List the deleted topics that are still kept"}, listDeletedTopics)
	route(a, operation{method: http.MethodPost, path: "/topics/{topic}/undelete", id: "undeleteTopic", tag: tag, summary: "Bring a deleted topic back"}, undeleteTopic)
}

// InTopic is embedded in the input of a route below /topics/{topic}.
type InTopic struct {
	Topic string `path:"topic" maxLength:"249" doc:"The topic's name."`
}

type topicList struct {
	Topics []topicSummary `json:"topics" doc:"Those that the caller may describe, sorted by name."`
	Partial
}

type topicSummary struct {
	Name                      string  `json:"name"`
	Internal                  bool    `json:"internal"`
	Partitions                int     `json:"partitions"`
	ReplicationFactor         int     `json:"replication_factor" doc:"The lowest of any partition, without replicas that a move is still copying."`
	OfflinePartitions         int     `json:"offline_partitions" doc:"Those without a leader that responds."`
	UnderReplicatedPartitions int     `json:"under_replicated_partitions" doc:"Those with a leader, and a replica that is out of sync."`
	Records                   *int64  `json:"records" doc:"End minus start offsets, so markers and compacted records count."`
	Bytes                     *int64  `json:"bytes" doc:"Of one replica, with the records that are only in the bucket; needs DESCRIBE on the cluster."`
	CleanupPolicy             *string `json:"cleanup_policy" doc:"Needs DESCRIBE_CONFIGS on the topic."`
}

type listTopicsInput struct {
	Details bool `query:"details" default:"true" doc:"If false, records, bytes and cleanup_policy are not read, and are null."`
}

func listTopics(ctx context.Context, c *call, in *listTopicsInput) (*topicList, error) {
	topics, err := fetchAllTopics(ctx, c)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(topics, func(a, b kmsg.MetadataResponseTopic) int {
		return strings.Compare(admin.TopicName(a), admin.TopicName(b))
	})
	var policies map[string]string
	var policyErr error
	var asking sync.WaitGroup
	if in.Details {
		asking.Go(func() { policies, policyErr = admin.TopicConfig(ctx, c.anyBroker(), topics, "cleanup.policy") })
	}
	partitions, err := describePartitions(ctx, c, topics, in.Details)
	asking.Wait()
	list := make([]topicSummary, len(topics))
	for i, t := range topics {
		list[i] = c.summarize(t, partitions[i])
		if policy, ok := policies[list[i].Name]; ok {
			list[i].CleanupPolicy = &policy
		}
	}
	return &topicList{list, c.partial(err, policyErr)}, nil
}

func fetchAllTopics(ctx context.Context, c *call) ([]kmsg.MetadataResponseTopic, error) {
	topics, err := admin.FetchTopics(ctx, c.anyBroker(), nil)
	if err != nil {
		return nil, fmt.Errorf("reading metadata: %w", err)
	}
	return topics, nil
}

func (c *call) summarize(t kmsg.MetadataResponseTopic, partitions []topicPartitionState) topicSummary {
	s := topicSummary{Name: admin.TopicName(t), Internal: t.IsInternal, Partitions: len(partitions), Records: new(int64), Bytes: new(int64)}
	for i, p := range partitions {
		replicas := len(admin.Established(p.Replicas, p.ISR, p.Adding))
		if i == 0 || replicas < s.ReplicationFactor {
			s.ReplicationFactor = replicas
		}
		if p.Leader < 0 || c.isDown(p.Leader) {
			s.OfflinePartitions++
		} else if len(p.ISR) < replicas {
			s.UnderReplicatedPartitions++
		}
		if p.EndOffset == nil {
			s.Records = nil
		} else if s.Records != nil {
			*s.Records += *p.EndOffset - *p.StartOffset
		}
		if p.Bytes == nil {
			s.Bytes = nil
		} else if s.Bytes != nil {
			*s.Bytes += *p.Bytes
		}
	}
	return s
}

type topicDetail struct {
	Name       string                `json:"name"`
	ID         string                `json:"id"`
	Internal   bool                  `json:"internal"`
	Rights     admin.Rights          `json:"rights" nullable:"true" doc:"The caller's operations on the topic; null if unknown."`
	Partitions []topicPartitionState `json:"partitions"`
	// ShortReplicas continues the console's sentence about what is in the bucket.
	ShortReplicas string `json:"short_replicas" doc:"What turning tiered storage off deletes beyond the remote-only offsets, because followers have less on disk; a clause, or empty."`

	Link *topicLink `json:"link" doc:"Null unless the topic is a read-only copy; needs DESCRIBE_CONFIGS on the topic."`
	Partial
}

type topicPartitionState struct {
	Partition   int32   `json:"partition"`
	Leader      int32   `json:"leader" doc:"-1 for none."`
	LeaderEpoch int32   `json:"leader_epoch"`
	Replicas    []int32 `json:"replicas"`
	ISR         []int32 `json:"isr" doc:"The replicas that are in sync."`
	Offline     []int32 `json:"offline" doc:"The replicas whose broker or disk is down."`
	Adding      []int32 `json:"adding" doc:"The replicas that a move is adding."`
	StartOffset *int64  `json:"start_offset"`
	EndOffset   *int64  `json:"end_offset" doc:"The high watermark."`
	Bytes       *int64  `json:"bytes" doc:"Of the leader's log, with the records that are only in the bucket; needs DESCRIBE on the cluster."`

	Tiering *admin.Tiering `json:"tiering" doc:"Null unless the partition is tiered; needs DESCRIBE on the cluster."`
}

func getTopic(ctx context.Context, c *call, in *InTopic) (*topicDetail, error) {
	t, err := fetchTopic(ctx, c.anyBroker(), in.Topic)
	if err != nil {
		return nil, err
	}
	partitions, err := describePartitions(ctx, c, []kmsg.MetadataResponseTopic{t}, true)
	link, linkErr := findTopicLink(ctx, c, in.Topic)
	detail := &topicDetail{
		Name:       in.Topic,
		ID:         admin.UUIDText(t.TopicID),
		Internal:   t.IsInternal,
		Rights:     admin.NewRights(t.AuthorizedOperations),
		Partitions: partitions[0],
		Link:       link,
		Partial:    c.partial(err, linkErr),
	}
	if slices.ContainsFunc(detail.Partitions, func(p topicPartitionState) bool { return p.Tiering != nil }) {
		detail.ShortReplicas = admin.FindShortReplicas(ctx, c.client, t).String()
	}
	return detail, nil
}

// fetchTopic returns the metadata of a topic, with the caller's rights on it.
func fetchTopic(ctx context.Context, broker kmsg.Requestor, name string) (t kmsg.MetadataResponseTopic, err error) {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}, IncludeTopicAuthorizedOperations: true}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return t, fmt.Errorf("reading metadata: %w", err)
	} else if len(resp.Topics) != 1 {
		return t, errors.New("the metadata response does not mention the topic")
	}
	if err = kerr.ErrorForCode(resp.Topics[0].ErrorCode); errors.Is(err, kerr.InvalidTopicException) {
		err = kerr.UnknownTopicOrPartition
	}
	if err != nil {
		return t, admin.TopicError(name, err, "")
	}
	return resp.Topics[0], nil
}

// describePartitions returns the sorted partitions of each topic, also with an error.
func describePartitions(ctx context.Context, c *call, topics []kmsg.MetadataResponseTopic, measure bool) ([][]topicPartitionState, error) {
	var (
		adding admin.Additions
		ranges map[admin.TopicPartition]admin.Range
		sizes  map[admin.TopicPartition]admin.Size
		err    error
		asking sync.WaitGroup
	)
	if admin.AnyOutOfSync(topics) {
		asking.Go(func() { adding = admin.ListAdditions(ctx, c.anyBroker(), func() {}) })
	}
	if measure {
		leaders := admin.PartitionLeaders(topics)
		maps.DeleteFunc(leaders, func(_ admin.TopicPartition, leader int32) bool { return c.isDown(leader) })
		ranges, sizes, err = admin.MeasurePartitions(ctx, c.client, leaders)
	}
	asking.Wait()
	all := make([][]topicPartitionState, len(topics))
	for i, t := range topics {
		all[i] = make([]topicPartitionState, len(t.Partitions))
		for j, p := range t.Partitions {
			at := admin.TopicPartition{Topic: admin.TopicName(t), Partition: p.Partition}
			all[i][j] = topicPartitionState{Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch,
				Replicas: orEmpty(p.Replicas), ISR: orEmpty(p.ISR), Offline: orEmpty(p.OfflineReplicas), Adding: orEmpty(adding.Of(at.Topic, at.Partition))}
			if r, ok := ranges[at]; ok {
				all[i][j].StartOffset, all[i][j].EndOffset = &r.Start, &r.End
			}
			if size, ok := sizes[at]; ok {
				all[i][j].Bytes = &size.Bytes
				all[i][j].Tiering = size.Tiering
			}
		}
		slices.SortFunc(all[i], func(a, b topicPartitionState) int { return int(a.Partition - b.Partition) })
	}
	return all, err
}
