package handler

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/queue"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// recordTimesBudget bounds how long one request reads logs for the timestamps of records.
const recordTimesBudget = 250 * time.Millisecond

// ListOffsetsForNode responds to the ListOffsets with which a group coordinator, on this node or
// another, measures lag. Besides the offsets, the response has a wire.LogStart or only the log start offset, and the record timestamps
// that the request asks for with wire.SetRecordTimes, as far as recordTimesBudget allows.
func (h *Handlers) ListOffsetsForNode(req *kmsg.ListOffsetsRequest) *kmsg.ListOffsetsResponse {
	resp := kmsg.NewPtrListOffsetsResponse()
	query := offsetQuery{version: req.Version, committed: req.IsolationLevel == readCommitted}
	startOnly := wire.StartOnlyAsked(&req.UnknownTags)
	var timed []*timesLookup
	for _, t := range req.Topics {
		out := kmsg.ListOffsetsResponseTopic{Topic: t.Topic, Partitions: make([]kmsg.ListOffsetsResponseTopicPartition, len(t.Partitions))}
		for i := range t.Partitions {
			asked, result := &t.Partitions[i], &out.Partitions[i]
			found, err := h.findOffset(context.Background(), query, t.Topic, asked)
			*result = listedOffset(asked.Partition, found, err)
			p, findErr := h.Partitions.ByName([]byte(t.Topic), asked.Partition)
			if err != nil || findErr != nil {
				continue
			}
			if startOnly {
				result.Timestamp = int64(p.Log().StartOffset())
			} else {
				h.logStartOf(p, time.Now()).Attach(&result.UnknownTags)
			}
			if offsets := wire.RecordTimes(&asked.UnknownTags); len(offsets) > 0 {
				timed = append(timed, &timesLookup{partition: p, offsets: offsets, bound: found.Offset, tags: &result.UnknownTags})
			}
		}
		resp.Topics = append(resp.Topics, out)
	}
	h.addRecordTimes(timed)
	return resp
}

// A timesLookup is one partition's request for the timestamps of records.
type timesLookup struct {
	partition *partition.Partition
	offsets   []int64
	bound     ids.Offset
	tags      *kmsg.Tags // of the response
	times     []int64    // of the leading offsets
}

// addRecordTimes makes two passes. The first only starts the lookups in the bucket, so that they run
// in parallel and delay no local one. The second waits for them.
func (h *Handlers) addRecordTimes(lookups []*timesLookup) {
	deadline := time.Now().Add(recordTimesBudget)
	remote := partition.RemoteAccess{Reader: h.RemoteReader}
	for _, until := range []time.Time{time.Now(), deadline} {
		ctx, cancel := context.WithDeadline(context.Background(), until)
		for _, l := range lookups {
			rest := l.offsets[len(l.times):]
			l.times = append(l.times, l.partition.RecordTimes(ctx, remote, rest, l.bound, deadline)...)
		}
		cancel()
	}
	for _, l := range lookups {
		wire.SetRecordTimes(l.tags, l.times)
	}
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
