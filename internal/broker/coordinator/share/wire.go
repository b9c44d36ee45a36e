package share

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// Brokers exchange requests as Kafka's APIs 83 to 87, each for exactly one partition.

var errNotOnePartition = errors.New("a share state message must name exactly one partition")

// message returns r in the newest version of its API.
func (r *Request) message() kmsg.Request {
	group, topic, p, s := r.Key.Group, [16]byte(r.Key.Topic), r.Key.Partition, &r.State
	switch r.Op {
	case Initialize:
		part := kmsg.InitializeShareGroupStateRequestTopicPartition{Partition: p, StateEpoch: s.StateEpoch, StartOffset: int64(s.Start)}
		return &kmsg.InitializeShareGroupStateRequest{GroupID: group, Topics: one(kmsg.InitializeShareGroupStateRequestTopic{TopicID: topic, Partitions: one(part)})}
	case Read:
		part := kmsg.ReadShareGroupStateRequestTopicPartition{Partition: p, LeaderEpoch: int32(s.LeaderEpoch)}
		return &kmsg.ReadShareGroupStateRequest{GroupID: group, Topics: one(kmsg.ReadShareGroupStateRequestTopic{TopicID: topic, Partitions: one(part)})}
	case Write, Rewind:
		part := kmsg.WriteShareGroupStateRequestTopicPartition{
			Partition: p, StateEpoch: s.StateEpoch, LeaderEpoch: int32(s.LeaderEpoch), StartOffset: int64(s.Start),
			StateBatches: toWire[kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch](s.Batches),
		}
		s.Report.Attach(&part.UnknownTags)
		if r.Op == Rewind {
			wire.AskShareRewind(&part.UnknownTags)
		}
		return &kmsg.WriteShareGroupStateRequest{GroupID: group, Topics: one(kmsg.WriteShareGroupStateRequestTopic{TopicID: topic, Partitions: one(part)})}
	case Delete:
		part := kmsg.DeleteShareGroupStateRequestTopicPartition{Partition: p}
		return &kmsg.DeleteShareGroupStateRequest{GroupID: group, Topics: one(kmsg.DeleteShareGroupStateRequestTopic{TopicID: topic, Partitions: one(part)})}
	}
	part := kmsg.ReadShareGroupStateSummaryRequestTopicPartition{Partition: p}
	return &kmsg.ReadShareGroupStateSummaryRequest{Version: 1, GroupID: group, Topics: one(kmsg.ReadShareGroupStateSummaryRequestTopic{TopicID: topic, Partitions: one(part)})}
}

// ParseRequest returns the request that another broker's message stands for.
func ParseRequest(message kmsg.Request) (*Request, error) {
	switch m := message.(type) {
	case *kmsg.InitializeShareGroupStateRequest:
		if len(m.Topics) == 1 && len(m.Topics[0].Partitions) == 1 {
			p := &m.Topics[0].Partitions[0]
			return &Request{Initialize, Key{m.GroupID, m.Topics[0].TopicID, p.Partition}, State{StateEpoch: p.StateEpoch, Start: ids.Offset(p.StartOffset)}}, nil
		}
	case *kmsg.ReadShareGroupStateRequest:
		if len(m.Topics) == 1 && len(m.Topics[0].Partitions) == 1 {
			p := &m.Topics[0].Partitions[0]
			return &Request{Read, Key{m.GroupID, m.Topics[0].TopicID, p.Partition}, State{LeaderEpoch: ids.LeaderEpoch(p.LeaderEpoch)}}, nil
		}
	case *kmsg.WriteShareGroupStateRequest:
		if len(m.Topics) == 1 && len(m.Topics[0].Partitions) == 1 {
			p := &m.Topics[0].Partitions[0]
			state := State{StateEpoch: p.StateEpoch, LeaderEpoch: ids.LeaderEpoch(p.LeaderEpoch), Start: ids.Offset(p.StartOffset), Batches: fromWire(p.StateBatches)}
			state.Report = wire.AttachedShareReport(&p.UnknownTags)
			r := &Request{Write, Key{m.GroupID, m.Topics[0].TopicID, p.Partition}, state}
			if wire.ShareRewindAsked(&p.UnknownTags) {
				r.Op = Rewind
			}
			return r, nil
		}
	case *kmsg.DeleteShareGroupStateRequest:
		if len(m.Topics) == 1 && len(m.Topics[0].Partitions) == 1 {
			return &Request{Op: Delete, Key: Key{m.GroupID, m.Topics[0].TopicID, m.Topics[0].Partitions[0].Partition}}, nil
		}
	case *kmsg.ReadShareGroupStateSummaryRequest:
		if len(m.Topics) == 1 && len(m.Topics[0].Partitions) == 1 {
			return &Request{Op: Summarize, Key: Key{m.GroupID, m.Topics[0].TopicID, m.Topics[0].Partitions[0].Partition}}, nil
		}
	}
	return nil, errNotOnePartition
}

// Response returns the message that gives another broker the result of r, with an error as code.
func (r *Request) Response(s *State, code int16) kmsg.Response {
	topic, p := [16]byte(r.Key.Topic), r.Key.Partition
	switch r.Op {
	case Initialize:
		part := kmsg.InitializeShareGroupStateResponseTopicPartition{Partition: p, ErrorCode: code}
		return &kmsg.InitializeShareGroupStateResponse{Topics: one(kmsg.InitializeShareGroupStateResponseTopic{TopicID: topic, Partitions: one(part)})}
	case Read:
		part := kmsg.ReadShareGroupStateResponseTopicPartition{
			Partition: p, ErrorCode: code, StateEpoch: s.StateEpoch, StartOffset: int64(s.Start),
			StateBatches: toWire[kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch](s.Batches),
		}
		s.Report.Attach(&part.UnknownTags)
		return &kmsg.ReadShareGroupStateResponse{Topics: one(kmsg.ReadShareGroupStateResponseTopic{TopicID: topic, Partitions: one(part)})}
	case Write, Rewind:
		part := kmsg.WriteShareGroupStateResponseTopicPartition{Partition: p, ErrorCode: code}
		return &kmsg.WriteShareGroupStateResponse{Topics: one(kmsg.WriteShareGroupStateResponseTopic{TopicID: topic, Partitions: one(part)})}
	case Delete:
		part := kmsg.DeleteShareGroupStateResponseTopicPartition{Partition: p, ErrorCode: code}
		return &kmsg.DeleteShareGroupStateResponse{Topics: one(kmsg.DeleteShareGroupStateResponseTopic{TopicID: topic, Partitions: one(part)})}
	}
	part := kmsg.ReadShareGroupStateSummaryResponseTopicPartition{
		Partition: p, ErrorCode: code, StateEpoch: s.StateEpoch, LeaderEpoch: int32(s.LeaderEpoch), StartOffset: int64(s.Start), DeliveryCompleteCount: s.Finished,
	}
	s.Report.Attach(&part.UnknownTags)
	return &kmsg.ReadShareGroupStateSummaryResponse{Topics: one(kmsg.ReadShareGroupStateSummaryResponseTopic{TopicID: topic, Partitions: one(part)})}
}

func parseResponse(message kmsg.Response) (State, error) {
	switch m := message.(type) {
	case *kmsg.InitializeShareGroupStateResponse:
		if len(m.Topics) == 1 && len(m.Topics[0].Partitions) == 1 {
			return State{}, kerr.ErrorForCode(m.Topics[0].Partitions[0].ErrorCode)
		}
	case *kmsg.ReadShareGroupStateResponse:
		if len(m.Topics) == 1 && len(m.Topics[0].Partitions) == 1 {
			p := &m.Topics[0].Partitions[0]
			return State{
				StateEpoch: p.StateEpoch, Start: ids.Offset(p.StartOffset), Batches: fromWire(p.StateBatches),
				Report: wire.AttachedShareReport(&p.UnknownTags),
			}, kerr.ErrorForCode(p.ErrorCode)
		}
	case *kmsg.WriteShareGroupStateResponse:
		if len(m.Topics) == 1 && len(m.Topics[0].Partitions) == 1 {
			return State{}, kerr.ErrorForCode(m.Topics[0].Partitions[0].ErrorCode)
		}
	case *kmsg.DeleteShareGroupStateResponse:
		if len(m.Topics) == 1 && len(m.Topics[0].Partitions) == 1 {
			return State{}, kerr.ErrorForCode(m.Topics[0].Partitions[0].ErrorCode)
		}
	case *kmsg.ReadShareGroupStateSummaryResponse:
		if len(m.Topics) == 1 && len(m.Topics[0].Partitions) == 1 {
			p := &m.Topics[0].Partitions[0]
			return State{
				StateEpoch: p.StateEpoch, LeaderEpoch: ids.LeaderEpoch(p.LeaderEpoch), Start: ids.Offset(p.StartOffset),
				Finished: p.DeliveryCompleteCount, Report: wire.AttachedShareReport(&p.UnknownTags),
			}, kerr.ErrorForCode(p.ErrorCode)
		}
	}
	return State{}, fmt.Errorf("%w: %w", errNotOnePartition, kerr.UnknownServerError)
}

func one[T any](item T) []T { return []T{item} }

// wireBatch has the fields that the state batches of both directions have.
type wireBatch = struct {
	FirstOffset   int64
	LastOffset    int64
	DeliveryState int8
	DeliveryCount int16
	UnknownTags   kmsg.Tags
}

func toWire[T ~wireBatch](batches []Batch) []T {
	out := make([]T, len(batches))
	for i, b := range batches {
		out[i] = T(wireBatch{FirstOffset: int64(b.First), LastOffset: int64(b.Last), DeliveryState: int8(b.State), DeliveryCount: b.Deliveries})
	}
	return out
}

func fromWire[T ~wireBatch](batches []T) []Batch {
	out := make([]Batch, len(batches))
	for i := range batches {
		b := wireBatch(batches[i])
		out[i] = Batch{ids.Offset(b.FirstOffset), ids.Offset(b.LastOffset), DeliveryState(b.DeliveryState), b.DeliveryCount}
	}
	return out
}
