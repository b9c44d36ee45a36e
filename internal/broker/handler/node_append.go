package handler

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// nodeAppendTimeout bounds one AppendAsNode.
const nodeAppendTimeout = 10 * time.Second

// AppendAsNode appends a batch that this node has built, with acks=all, on whichever broker leads the
// partition. No ACL or quota applies. After an error the batch may still have been stored.
func (h *Handlers) AppendAsNode(ctx context.Context, tp ids.TopicPartition, batch record.Batch) error {
	ctx, cancel := context.WithTimeout(ctx, nodeAppendTimeout)
	defer cancel()
	switch p, ok := h.Image().Partition(tp); {
	case !ok:
		return kerr.UnknownTopicOrPartition
	case p.Leader == ids.NoNode:
		return kerr.LeaderNotAvailable
	case p.Leader == h.Node:
		return h.appendHere(ctx, tp, batch)
	default:
		return h.produceTo(ctx, p.Leader, tp, batch)
	}
}

// nodeProduceVersion knows every codec, and names topics.
const nodeProduceVersion = 9

func (h *Handlers) appendHere(ctx context.Context, tp ids.TopicPartition, batch record.Batch) error {
	p, err := h.Partitions.ByName([]byte(tp.Topic), tp.Partition)
	if err == nil {
		err = p.Writable(partition.AcksAll, h.lease())
	}
	if err != nil {
		return err
	}
	policy := p.Policy()
	limits := recordLimits(policy, time.Now().UnixMilli(), nodeProduceVersion)
	batch, invalid := record.Validate(batch, &limits)
	if invalid == nil && policy.Recompress {
		batch, invalid = batch.Recompress(policy.Codec, policy.Level, &limits)
	}
	if invalid != nil {
		return invalid
	}
	appended, err := p.AppendAsLeader(batch, partition.AcksAll)
	if err != nil {
		return err
	}
	done := make(chan struct{})
	wait := partition.NewCommitWait(h.lease(), func() { close(done) })
	index := wait.Add(p, appended)
	if !wait.Register() {
		wait.Await(nodeAppendTimeout)
		select {
		case <-done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	defer wait.Reset()
	return wait.Err(index)
}

func (h *Handlers) produceTo(ctx context.Context, leader ids.NodeID, tp ids.TopicPartition, batch record.Batch) error {
	req := &kmsg.ProduceRequest{Version: nodeProduceVersion, Acks: partition.AcksAll, TimeoutMillis: int32(nodeAppendTimeout.Milliseconds())}
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: tp.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: tp.Partition, Records: batch}}}}
	resp, err := h.ToLeader(ctx, leader, req)
	if err != nil {
		return err
	}
	topics := resp.(*kmsg.ProduceResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return fmt.Errorf("the response of broker %d lacks the partition", leader)
	}
	return kerr.ErrorForCode(topics[0].Partitions[0].ErrorCode)
}
