package handler

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// reply encodes the results, grouping adjacent partitions of a topic, and sends the response.
func (c *fetchCall) reply(allowed fetchQuota) {
	c.s.requeue(c.results)
	kept := c.results[:0]
	for i := range c.results {
		r := &c.results[i]
		if !c.s.incremental || r.p.mustRespond(r) {
			r.p.recordSent(r)
			kept = append(kept, *r)
		}
	}
	topics := 0
	for i := range kept {
		if i == 0 || !kept[i].p.sameTopic(kept[i-1].p) {
			topics++
		}
	}
	c.x.RecordError(c.topCode)
	body := wire.AppendFetchResponse(c.x.Buffer(), c.version, 0, c.topCode, c.s.id, topics)
	for i := 0; i < len(kept); {
		n := 1
		for i+n < len(kept) && kept[i+n].p.sameTopic(kept[i].p) {
			n++
		}
		body = wire.AppendFetchTopic(body, c.version, kept[i].p.topic, kept[i].p.topicID, n)
		for _, r := range kept[i : i+n] {
			body = c.appendPartition(body, &r)
		}
		body = wire.AppendFetchTopicEnd(body, c.version)
		i += n
	}
	allowed.charge(len(body) + c.bytes)
	c.x.ReplyBody(wire.AppendFetchResponseEnd(body, c.version, c.hints.nodes), c.parts)
}

func (c *fetchCall) appendPartition(body []byte, r *fetchResult) []byte {
	out := wire.FetchPartitionResponse{
		Partition:            r.p.partition,
		ErrorCode:            c.errorCode(r.err),
		HighWatermark:        r.res.HighWatermark,
		LastStableOffset:     r.res.LastStable,
		LogStartOffset:       r.res.LogStart,
		PreferredReadReplica: ids.NoNode,
		RecordsBytes:         r.res.Slice.Len(),
	}
	if r.err != nil {
		c.x.RecordError(out.ErrorCode)
		out.HighWatermark = -1
		out.LastStableOffset = -1
		out.LogStartOffset = -1
		if c.s.follower != ids.NoNode && out.ErrorCode == kerr.OffsetOutOfRange.Code {
			out.LogStartOffset = r.res.LogStart // where the follower restarts
		} else if out.ErrorCode == kerr.OffsetOutOfRange.Code {
			c.recordRejection(r)
		}
		if errors.Is(r.err, partition.ErrMissedTombstones) || errors.Is(r.err, partition.ErrShortFollower) {
			out.HighWatermark = r.res.HighWatermark // signals a refetch: the leader has these offsets
		}
		if r.unknown {
			out.Aborted = []wire.AbortedTransaction{}
		}
		if out.ErrorCode == kerr.NotLeaderForPartition.Code || out.ErrorCode == kerr.FencedLeaderEpoch.Code {
			out.CurrentLeader = c.hints.leaderOf(c.h, c.x, out.ErrorCode, r.p.topic, r.p.topicID, r.p.partition)
		}
	} else if c.readCommitted {
		out.Aborted = make([]wire.AbortedTransaction, 0, len(r.res.Aborted))
		for _, a := range r.res.Aborted {
			out.Aborted = append(out.Aborted, wire.AbortedTransaction{
				ProducerID:  a.ProducerID,
				FirstOffset: a.FirstOffset,
			})
		}
	}
	if r.p.from <= max(0, r.res.LogStart) && r.err == nil && c.s.follower == ids.NoNode && (out.RecordsBytes > 0 || r.redirected) {
		c.recordFetchAtStart(r)
	}
	if r.redirected && r.err == nil {
		out.PreferredReadReplica = r.readReplica
	}
	if d := r.res.Diverging; d != nil {
		out.DivergingEpoch = wire.DivergingEpoch{Known: true, Epoch: d.Epoch, EndOffset: d.End}
	}
	body = wire.AppendFetchPartition(body, c.version, &out)
	if out.RecordsBytes > 0 {
		c.countSent(r.p.part, out.RecordsBytes)
		slice := r.res.Slice // escapes to the heap, since it must live until it is sent
		c.parts = append(c.parts, server.Part{At: len(body), Source: &slice})
	}
	return wire.AppendFetchPartitionEnd(body, c.version, &out)
}

// countSent adds the records of a response to the traffic of their topic.
func (c *fetchCall) countSent(p *partition.Partition, bytes int) {
	switch {
	case p == nil: // the session has dropped its reference since the read
	case c.s.follower == ids.NoNode:
		p.Traffic().BytesOut.Add(int64(bytes))
	default:
		p.Traffic().ReplicationBytesOut.Add(int64(bytes))
	}
}

// errorCode returns the code for a partition's error. Clients before version 6 do not know
// KAFKA_STORAGE_ERROR, so they get an error that makes them look for another leader. Java:
// KafkaApis.maybeDownConvertStorageError.
func (c *fetchCall) errorCode(err error) int16 {
	if c.version < 6 && errors.Is(err, kerr.KafkaStorageError) {
		return kerr.NotLeaderForPartition.Code
	}
	return code(err)
}
