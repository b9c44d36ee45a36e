package task

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/ids"
)

// DescribeTopics returns those of some topics that exist. It asks a broker, not the client's cache.
func DescribeTopics(ctx context.Context, client *kgo.Client, names []string) (map[string]connect.TopicInfo, error) {
	topics := map[string]connect.TopicInfo{}
	if len(names) == 0 {
		return topics, nil
	}
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, fmt.Errorf("describing topics: %w", err)
	}
	for _, t := range resp.Topics {
		if t.Topic == nil || t.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			continue
		}
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return nil, fmt.Errorf("describing topic %q: %w", *t.Topic, err)
		}
		info := connect.TopicInfo{Partitions: len(t.Partitions)}
		if id := ids.UUID(t.TopicID); !id.IsZero() {
			info.ID = id.String()
		}
		topics[*t.Topic] = info
	}
	return topics, nil
}
