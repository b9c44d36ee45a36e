package pair

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Bound selects an offset of a partition. Start and End have the values of ListOffsets.
type Bound int64

// The bounds of a partition. End is the high watermark, and StableEnd the last stable offset.
const (
	Start     Bound = -2
	End       Bound = -1
	StableEnd Bound = 0
)

// Listed is the offset of one partition, or why it is unknown.
type Listed struct {
	Offset ids.Offset
	Err    error
}

var errNotListed = errors.New("the partition's leader does not respond")

// ListOffsets asks the leaders of partitions for an offset. The result has every partition.
func ListOffsets(ctx context.Context, client *kgo.Client, partitions []ids.TopicPartition, bound Bound) map[ids.TopicPartition]Listed {
	return listOffsetsAt(ctx, client, partitions, bound, nil)
}

// listOffsetsAt is ListOffsets in which a partition that has an entry in epochs is answered only by the leader of that epoch.
func listOffsetsAt(ctx context.Context, client *kgo.Client, partitions []ids.TopicPartition, bound Bound, epochs map[ids.TopicPartition]int32) map[ids.TopicPartition]Listed {
	listed := make(map[ids.TopicPartition]Listed, len(partitions))
	req := kmsg.NewPtrListOffsetsRequest()
	if bound == StableEnd {
		req.IsolationLevel = 1
		bound = End
	}
	at := make(map[string]int)
	for _, tp := range partitions {
		if _, ok := at[tp.Topic]; !ok {
			at[tp.Topic] = len(req.Topics)
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: tp.Topic})
		}
		asked := kmsg.NewListOffsetsRequestTopicPartition()
		asked.Partition = tp.Partition
		asked.Timestamp = int64(bound)
		if epoch, ok := epochs[tp]; ok {
			asked.CurrentLeaderEpoch = epoch
		}
		t := &req.Topics[at[tp.Topic]]
		t.Partitions = append(t.Partitions, asked)
		listed[tp] = Listed{Offset: ids.NoOffset, Err: errNotListed}
	}
	if len(partitions) == 0 {
		return listed
	}
	for _, shard := range client.RequestSharded(ctx, req) {
		if shard.Err != nil {
			failShard(listed, shard)
			continue
		}
		for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				tp := ids.TopicPartition{Topic: t.Topic, Partition: p.Partition}
				listed[tp] = Listed{Offset: ids.Offset(p.Offset), Err: ExplainTopicError(p.ErrorCode, "Describe")}
			}
		}
	}
	return listed
}

func failShard(listed map[ids.TopicPartition]Listed, shard kgo.ResponseShard) {
	req, ok := shard.Req.(*kmsg.ListOffsetsRequest)
	if !ok {
		return
	}
	err := fmt.Errorf("%w: %w", errNotListed, shard.Err)
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			listed[ids.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = Listed{Offset: ids.NoOffset, Err: err}
		}
	}
}
