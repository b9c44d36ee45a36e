package handler

import (
	"cmp"
	"context"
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
// Searches that need the bucket run last, and in parallel: see list_offsets_remote.go.
func init() {
	register(API{
		Key: kmsg.ListOffsets, Min: 1, Max: 11, serve: listOffsets,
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
	partition.TimestampLatestTiered:  9,
	partition.TimestampPendingUpload: 11,
}

// offsetQuery holds what the partitions of a ListOffsets request have in common.
type offsetQuery struct {
	version   int16
	committed bool
	remote    partition.RemoteAccess // with the zero value, no search waits for the bucket
}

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
	query := offsetQuery{version: x.Version, committed: req.IsolationLevel == readCommitted}
	var again metadataRetry
	var remote []remoteLookup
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
				found, err = h.findOffset(context.Background(), query, t.Topic, p)
				if again.shouldRetry(h, x, err) {
					found, err = h.findOffset(context.Background(), query, t.Topic, p)
				}
				if errors.Is(err, partition.ErrRemoteNeeded) {
					remote = append(remote, remoteLookup{asked: p, topic: i, partition: len(out.Partitions)})
				}
				if err == nil && p.Timestamp == partition.TimestampLatest {
					h.noteEndAsked(x, tp, found.Offset)
				}
			}
			asked[tp] = 0
			out.Partitions = append(out.Partitions, listedOffset(p.Partition, found, err))
		}
		resp.Topics = append(resp.Topics, out)
	}
	if len(remote) > 0 {
		h.lookUpRemote(x, &req, resp, remote)
	}
	reply(x, resp)
}

func listedOffset(number int32, found partition.OffsetResult, err error) kmsg.ListOffsetsResponseTopicPartition {
	return kmsg.ListOffsetsResponseTopicPartition{
		Partition:   number,
		ErrorCode:   code(err),
		Timestamp:   found.Timestamp,
		Offset:      int64(found.Offset),
		LeaderEpoch: int32(found.Epoch),
	}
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

func (h *Handlers) findOffset(ctx context.Context, q offsetQuery, topic string, p *kmsg.ListOffsetsRequestTopicPartition) (partition.OffsetResult, error) {
	none := partition.OffsetResult{Offset: ids.NoOffset, Timestamp: -1, Epoch: ids.NoLeaderEpoch}
	if since, special := timestampSince[p.Timestamp]; p.Timestamp < 0 && (!special || q.version < since) {
		return none, fmt.Errorf("timestamp %d is not supported in ListOffsets v%d: %w", p.Timestamp, q.version, kerr.UnsupportedVersion)
	}
	part, err := h.Partitions.ByName([]byte(topic), p.Partition)
	if err != nil {
		return none, err
	}
	if err := h.lease().Check(); err != nil {
		return none, err
	}
	found, err := part.SearchOffset(ctx, q.remote, p.Timestamp, ids.LeaderEpoch(p.CurrentLeaderEpoch), q.committed)
	if q.version < 5 && errors.Is(err, kerr.OffsetNotAvailable) {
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
