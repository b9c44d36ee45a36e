package handler

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// DescribeProducers: v0 (KIP-664). Every replica answers, not the leader alone.
func init() {
	register(API{
		Key: kmsg.DescribeProducers, Min: 0, Max: 0, serve: describeProducers,
		Rights: "Read on each topic",
	})
}

func describeProducers(h *Handlers, x *server.Exchange) {
	var req kmsg.DescribeProducersRequest
	if !decode(x, &req) {
		return
	}
	resp := kmsg.NewPtrDescribeProducersResponse()
	named := again[ids.TopicPartition]()
	var messages errorMessageBudget
	a := h.access(x)
	for i := range req.Topics {
		t := &req.Topics[i]
		out := kmsg.NewDescribeProducersResponseTopic()
		out.Topic = t.Topic
		for _, number := range t.Partitions {
			if named(ids.TopicPartition{Topic: t.Topic, Partition: number}) {
				continue
			}
			p := kmsg.NewDescribeProducersResponseTopicPartition()
			p.Partition = number
			producers, err := h.activeProducers(a, t.Topic, number)
			p.ActiveProducers, p.ErrorCode = producers, code(err)
			if err != nil {
				p.ErrorMessage = messages.message(err)
			}
			out.Partitions = append(out.Partitions, p)
		}
		if link := h.txnLink(t.Topic); link != "" && a.allows(acl.Read, acl.Topic, t.Topic) {
			linkapi.TxnLinkField.Set(&out.UnknownTags, link)
		}
		resp.Topics = append(resp.Topics, out)
	}
	reply(x, resp)
}

// activeProducers returns what the log of a partition knows of its producers, by producer id.
func (h *Handlers) activeProducers(a *access, topic string, number int32) ([]kmsg.DescribeProducersResponseTopicPartitionActiveProducer, error) {
	if !validTopicName(topic) {
		return nil, fmt.Errorf("invalid topic name: %w", kerr.InvalidTopicException)
	}
	if err := a.check(acl.Read, acl.Topic, topic); err != nil {
		return nil, err
	}
	part, err := h.Partitions.ByName([]byte(topic), number)
	if err != nil {
		if t, ok := h.Image().Topic(topic); ok && number >= 0 && int(number) < len(t.Partitions) {
			return nil, fmt.Errorf("this broker has no replica of partition %s-%d: %w", topic, number, kerr.NotLeaderForPartition)
		}
		return nil, err
	}
	if err := part.Log().Err(); err != nil {
		return nil, err
	}
	var out []kmsg.DescribeProducersResponseTopicPartitionActiveProducer
	for _, p := range part.Log().ActiveProducers() {
		out = append(out, kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
			ProducerID: int64(p.ID), ProducerEpoch: int32(p.Epoch),
			LastSequence: p.LastSequence, LastTimestamp: p.LastTimestamp,
			CoordinatorEpoch: p.CoordinatorEpoch, CurrentTxnStartOffset: int64(p.CurrentTxnFirstOffset),
		})
	}
	slices.SortFunc(out, func(a, b kmsg.DescribeProducersResponseTopicPartitionActiveProducer) int {
		return cmp.Compare(a.ProducerID, b.ProducerID)
	})
	return out, nil
}
