package handler

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/queue"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/internal/storage/segment"
)

// shareFetchReply builds a ShareFetch response, whose records are sent as file slices.
type shareFetchReply struct {
	h        *Handlers
	x        *server.Exchange
	resp     kmsg.ShareFetchResponse
	at       map[queue.PartitionID][2]int // the indexes of a partition's topic, and of the partition in it
	topics   map[ids.TopicID]int
	messages errorMessageBudget
}

// partition returns the entry of a partition, which is valid until the next call.
func (r *shareFetchReply) partition(id queue.PartitionID) *kmsg.ShareFetchResponseTopicPartition {
	if r.at == nil {
		r.at, r.topics = make(map[queue.PartitionID][2]int), make(map[ids.TopicID]int)
	}
	at, ok := r.at[id]
	if !ok {
		if at[0], ok = r.topics[id.Topic]; !ok {
			at[0] = len(r.resp.Topics)
			r.topics[id.Topic], r.resp.Topics = at[0], append(r.resp.Topics, kmsg.ShareFetchResponseTopic{TopicID: id.Topic})
		}
		t := &r.resp.Topics[at[0]]
		at[1] = len(t.Partitions)
		r.at[id], t.Partitions = at, append(t.Partitions, kmsg.ShareFetchResponseTopicPartition{Partition: id.Partition})
	}
	return &r.resp.Topics[at[0]].Partitions[at[1]]
}

// send responds, hands the slices of the deliveries to the connection, and returns the size.
func (r *shareFetchReply) send(acks []acknowledgement, deliveries []queue.Delivery) (bytes int) {
	for _, k := range acks {
		p := r.partition(k.id)
		if k.err != nil { // a partition may be named twice
			p.AcknowledgeErrorCode, p.AcknowledgeErrorMessage = r.messages.outcome(k.err)
		}
	}
	records := make(map[[2]int][]segment.Slice, len(deliveries))
	for i := range deliveries {
		d := &deliveries[i]
		p := r.partition(d.ID)
		p.ErrorCode, p.ErrorMessage = r.messages.outcome(d.Err)
		for _, acquired := range d.Ranges {
			p.AcquiredRecords = append(p.AcquiredRecords, kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{
				FirstOffset: int64(acquired.First), LastOffset: int64(acquired.Last), DeliveryCount: acquired.Deliveries,
			})
		}
		records[r.at[d.ID]] = d.Slices
	}
	r.addLeaders()
	var parts []server.Part
	body := wire.AppendShareFetchResponse(r.x.Buffer(), &r.resp, func(dst []byte, topic, partition int) []byte {
		d := queue.Delivery{Slices: records[[2]int{topic, partition}]}
		dst, bytes = wire.AppendRecordsLength(dst, d.Bytes()), bytes+d.Bytes()
		for i := range d.Slices {
			parts = append(parts, server.Part{At: len(dst), Source: &d.Slices[i]})
		}
		return dst
	})
	bytes += len(body)
	r.x.ReplyBody(body, parts)
	return bytes
}

// addLeaders tells the client where the partitions are that this broker does not lead.
func (r *shareFetchReply) addLeaders() {
	var hints leaderHints
	for i := range r.resp.Topics {
		t := &r.resp.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			r.x.RecordError(p.ErrorCode)
			r.x.RecordError(p.AcknowledgeErrorCode)
			id := queue.PartitionID{Topic: t.TopicID, Partition: p.Partition}
			p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = r.h.shareLeader(r.x, &hints, id, p.ErrorCode, p.AcknowledgeErrorCode)
		}
	}
	for _, n := range hints.nodes {
		r.resp.NodeEndpoints = append(r.resp.NodeEndpoints, kmsg.ShareFetchResponseNodeEndpoint{NodeID: int32(n.ID), Host: n.Host, Port: n.Port, Rack: n.Rack})
	}
}
