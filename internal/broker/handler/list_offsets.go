package handler

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// ListOffsets: v1-v11
//
//	v2 isolation level (KIP-98); v4 leader epoch (KIP-320); v5 OFFSET_NOT_AVAILABLE (KIP-207); v7 largest timestamp (KIP-734);
//	v8 earliest local (KIP-405), v9 latest tiered (KIP-1005), v11 earliest pending upload (KIP-1023)
//
// Nothing is tiered, so the last two find nothing and earliest local is earliest.
func init() {
	register(API{
		Key: kmsg.ListOffsets, Min: 1, Max: 11, serve: listOffsets,
		Remark: "no tiered storage: latest-tiered and earliest-pending-upload return no offset, and earliest-local equals earliest",
		Rights: "Describe on each topic",
	})
}

// The isolation levels of fetches and offset look-ups.
const (
	readUncommitted int8 = 0
	readCommitted   int8 = 1
)

// timestampSince gives the first version that knows each special timestamp.
var timestampSince = map[int64]int16{
	partition.TimestampLatest:        1,
	partition.TimestampEarliest:      1,
	partition.TimestampMax:           7,
	partition.TimestampEarliestLocal: 8,
	timestampLatestTiered:            9,
	timestampPendingUpload:           11,
}

const (
	timestampLatestTiered  int64 = -5
	timestampPendingUpload int64 = -6
)

func listOffsets(h *Handlers, x *server.Exchange) {
	var req kmsg.ListOffsetsRequest
	if !decode(x, &req) {
		return
	}
	if _, node := x.Conn.Node(); node {
		reply(x, h.ListOffsetsForNode(&req))
		return
	}
	resp := kmsg.NewPtrListOffsetsResponse()
	asked, a := countPartitions(&req), h.access(x)
	var again metadataRetry
	for i := range req.Topics {
		t := &req.Topics[i]
		out := kmsg.NewListOffsetsResponseTopic()
		out.Topic = t.Topic
		denied := a.check(acl.Describe, acl.Topic, t.Topic)
		for j := range t.Partitions {
			p := &t.Partitions[j]
			tp := ids.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			times := asked[tp]
			if times == 0 {
				continue // answered once already
			}
			found, err := partition.OffsetResult{Offset: ids.NoOffset, Timestamp: -1, Epoch: ids.NoLeaderEpoch}, cmp.Or(denied, error(kerr.InvalidRequest))
			if times == 1 && denied == nil && req.ReplicaID == debugReplica && p.Timestamp == partition.TimestampLatest {
				found, err = h.localLogEnd(tp)
			} else if times == 1 && denied == nil {
				found, err = h.findOffset(t.Topic, p, x.Version, req.IsolationLevel == readCommitted)
				if again.shouldRetry(h, x, err) {
					found, err = h.findOffset(t.Topic, p, x.Version, req.IsolationLevel == readCommitted)
				}
				if err == nil && p.Timestamp == partition.TimestampLatest {
					h.noteEndAsked(x, tp, found.Offset)
				}
			}
			asked[tp] = 0
			out.Partitions = append(out.Partitions, kmsg.ListOffsetsResponseTopicPartition{
				Partition: p.Partition, ErrorCode: code(err),
				Timestamp: found.Timestamp, Offset: int64(found.Offset), LeaderEpoch: int32(found.Epoch),
			})
		}
		resp.Topics = append(resp.Topics, out)
	}
	reply(x, resp)
}

// countPartitions returns how often a request names each partition. One that is named
// more than once is refused, and answered once.
func countPartitions(req *kmsg.ListOffsetsRequest) map[ids.TopicPartition]int {
	times := map[ids.TopicPartition]int{}
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			times[ids.TopicPartition{Topic: req.Topics[i].Topic, Partition: req.Topics[i].Partitions[j].Partition}]++
		}
	}
	return times
}

func (h *Handlers) findOffset(topic string, p *kmsg.ListOffsetsRequestTopicPartition, version int16, committed bool) (partition.OffsetResult, error) {
	none := partition.OffsetResult{Offset: ids.NoOffset, Timestamp: -1, Epoch: ids.NoLeaderEpoch}
	if since, special := timestampSince[p.Timestamp]; p.Timestamp < 0 && (!special || version < since) {
		return none, fmt.Errorf("timestamp %d is not supported in ListOffsets v%d: %w", p.Timestamp, version, kerr.UnsupportedVersion)
	}
	part, err := h.Partitions.ByName([]byte(topic), p.Partition)
	if err != nil {
		return none, err
	}
	if p.Timestamp == timestampLatestTiered || p.Timestamp == timestampPendingUpload {
		return none, nil
	}
	if err := h.lease().Check(); err != nil {
		return none, err
	}
	found, err := part.FindOffset(p.Timestamp, ids.LeaderEpoch(p.CurrentLeaderEpoch), committed)
	if version < 5 && errors.Is(err, kerr.OffsetNotAvailable) {
		return none, kerr.LeaderNotAvailable
	}
	if err != nil {
		return none, err
	}
	return found, nil
}

// localLogEnd responds to Kafka's debug reader, for which the latest offset is the end of this
// replica's log, whoever leads. The epoch is that of the log's last record.
func (h *Handlers) localLogEnd(tp ids.TopicPartition) (partition.OffsetResult, error) {
	found := partition.OffsetResult{Offset: ids.NoOffset, Timestamp: -1, Epoch: ids.NoLeaderEpoch}
	part, err := h.Partitions.ByName([]byte(tp.Topic), tp.Partition)
	if err != nil {
		return found, err
	}
	l := part.Log()
	if err := l.Err(); err != nil {
		return found, err
	}
	found.Offset = l.EndOffset()
	if found.Offset > l.StartOffset() {
		found.Epoch = l.EpochAt(found.Offset - 1)
	}
	return found, nil
}
