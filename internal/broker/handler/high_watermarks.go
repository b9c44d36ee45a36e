package handler

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
)

type highWatermark struct {
	offset ids.Offset
	err    error
}

// highWatermarks asks the leader of each partition, with one request for each broker.
func (h *Handlers) highWatermarks(ctx context.Context, partitions []ids.TopicPartition) map[ids.TopicPartition]highWatermark {
	found := make(map[ids.TopicPartition]highWatermark, len(partitions))
	remote := make(map[ids.NodeID][]kmsg.ListOffsetsRequestTopic)
	for _, tp := range partitions {
		found[tp] = highWatermark{err: kerr.LeaderNotAvailable}
		switch p, ok := h.Image().Partition(tp); {
		case !ok || p.Leader == ids.NoNode:
		case p.Leader == h.Node:
			found[tp] = h.localHighWatermark(tp)
		default:
			topics := remote[p.Leader]
			if len(topics) == 0 || topics[len(topics)-1].Topic != tp.Topic {
				topics = append(topics, kmsg.ListOffsetsRequestTopic{Topic: tp.Topic})
			}
			last := &topics[len(topics)-1]
			last.Partitions = append(last.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: tp.Partition, CurrentLeaderEpoch: -1, Timestamp: partition.TimestampLatest})
			remote[p.Leader] = topics
		}
	}
	for leader, topics := range remote {
		resp, err := h.ToLeader(ctx, leader, &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: noReplica, Topics: topics})
		if err != nil {
			continue
		}
		for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				found[ids.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = highWatermark{ids.Offset(p.Offset), kerr.ErrorForCode(p.ErrorCode)}
			}
		}
	}
	return found
}

func (h *Handlers) localHighWatermark(tp ids.TopicPartition) highWatermark {
	p, err := h.Partitions.ByName([]byte(tp.Topic), tp.Partition)
	if err != nil {
		return highWatermark{err: err}
	}
	end, err := p.FindOffset(partition.TimestampLatest, ids.NoLeaderEpoch, false)
	return highWatermark{end.Offset, err}
}
