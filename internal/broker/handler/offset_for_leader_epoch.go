package handler

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// OffsetForLeaderEpoch: v2-v4 (KIP-279, KIP-320)
//
//	v3 replica id; v4 flexible
func init() {
	register(API{
		Key: kmsg.OffsetForLeaderEpoch, Min: 2, Max: 4, serve: offsetForLeaderEpoch,
		Rights: "Describe on each topic, or ClusterAction on the cluster",
	})
}

func offsetForLeaderEpoch(h *Handlers, x *server.Exchange) {
	var req kmsg.OffsetForLeaderEpochRequest
	if !decode(x, &req) {
		return
	}
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	var again metadataRetry
	a := h.access(x)
	if a.allowsCluster(acl.ClusterAction) {
		a = nil
	}
	for i := range req.Topics {
		t := &req.Topics[i]
		out := kmsg.NewOffsetForLeaderEpochResponseTopic()
		out.Topic = t.Topic
		for j := range t.Partitions {
			p := &t.Partitions[j]
			epoch, end, err := h.endOfEpoch(a, t.Topic, p)
			if again.shouldRetry(h, x, err) {
				epoch, end, err = h.endOfEpoch(a, t.Topic, p)
			}
			out.Partitions = append(out.Partitions, kmsg.OffsetForLeaderEpochResponseTopicPartition{
				ErrorCode: code(err), Partition: p.Partition, LeaderEpoch: int32(epoch), EndOffset: int64(end),
			})
			h.addBatchHeader(x, t.Topic, p, &out.Partitions[j])
		}
		resp.Topics = append(resp.Topics, out)
	}
	reply(x, resp)
}

func (h *Handlers) endOfEpoch(a *access, topic string, p *kmsg.OffsetForLeaderEpochRequestTopicPartition) (ids.LeaderEpoch, ids.Offset, error) {
	if err := a.check(acl.Describe, acl.Topic, topic); err != nil {
		return ids.NoLeaderEpoch, ids.NoOffset, err
	}
	part, err := h.Partitions.ByName([]byte(topic), p.Partition)
	if err == nil {
		err = h.lease().Check()
	}
	if err != nil {
		return ids.NoLeaderEpoch, ids.NoOffset, err
	}
	return part.EndOffsetForEpoch(ids.LeaderEpoch(p.LeaderEpoch), ids.LeaderEpoch(p.CurrentLeaderEpoch))
}
