package handler

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/queue"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// recordTimesBudget bounds how long one request reads logs for the timestamps of records.
const recordTimesBudget = 250 * time.Millisecond

// ListOffsetsForNode responds to the ListOffsets with which a group coordinator, on this node or
// another, measures lag. Besides the offsets, the response has a wire.LogStart, and the record timestamps
// that the request asks for with wire.SetRecordTimes, as far as recordTimesBudget allows.
func (h *Handlers) ListOffsetsForNode(req *kmsg.ListOffsetsRequest) *kmsg.ListOffsetsResponse {
	resp := kmsg.NewPtrListOffsetsResponse()
	deadline := time.Now().Add(recordTimesBudget)
	for _, t := range req.Topics {
		out := kmsg.ListOffsetsResponseTopic{Topic: t.Topic, Partitions: make([]kmsg.ListOffsetsResponseTopicPartition, len(t.Partitions))}
		for i := range t.Partitions {
			asked, result := &t.Partitions[i], &out.Partitions[i]
			found, err := h.findOffset(t.Topic, asked, req.Version, req.IsolationLevel == readCommitted)
			result.Partition, result.ErrorCode = asked.Partition, code(err)
			result.Timestamp, result.Offset, result.LeaderEpoch = found.Timestamp, int64(found.Offset), int32(found.Epoch)
			p, findErr := h.Partitions.ByName([]byte(t.Topic), asked.Partition)
			if err != nil || findErr != nil {
				continue
			}
			h.logStartOf(p, time.Now()).Attach(&result.UnknownTags)
			if offsets := wire.RecordTimes(&asked.UnknownTags); len(offsets) > 0 {
				wire.SetRecordTimes(&result.UnknownTags, p.RecordTimes(offsets, found.Offset, deadline))
			}
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func (h *Handlers) logStartOf(p *partition.Partition, now time.Time) wire.LogStart {
	id := partitionID{topic: p.Log().TopicID(), partition: p.TopicPartition().Partition}
	start := wire.LogStart{
		TopicID:  id.topic,
		Offset:   int64(p.Log().StartOffset()),
		Rejected: h.rejected.of(id, now),
		Readers:  h.starts.of(id, now),
	}
	start.Epochs, _ = queue.EpochHistory(p) // the next check asks the next leader
	for _, t := range p.Takeovers() {
		// The monotonic clock stops while a machine sleeps, and too small an age would accuse later commits.
		ageMs := max(now.Sub(t.Time).Milliseconds(), now.UnixMilli()-t.Time.UnixMilli())
		start.Takeovers = append(start.Takeovers, wire.Takeover{End: int64(t.End), AgeMs: ageMs})
	}
	return start
}
