package handler

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// DeleteRecords: v0-v2 (KIP-107). The new log start is on the leader's disk, or for a tiered partition in the metadata, before the answer, and all replicas that are
// running or electable have it, or the answer is REQUEST_TIMED_OUT.
func init() {
	register(API{
		Key: kmsg.DeleteRecords, Min: 0, Max: 2, serve: deleteRecords,
		waits:  true,
		Remark: "the new log start offset is on the disk of every replica that can be elected cleanly before the response is sent; REQUEST_TIMED_OUT while one of them is down",
		Rights: "Delete on each topic",
	})
}

// deletionsMax is how many deletions of a request run at a time. They share the writes of log starts, which take a sync each.
const deletionsMax = 256

// deletion is one partition of a request.
type deletion struct {
	topic     string
	asked     *kmsg.DeleteRecordsRequestTopicPartition
	partition *partition.Partition
	below     ids.Offset // the log start that every replica is to reach
	answer    *kmsg.DeleteRecordsResponseTopicPartition
}

func deleteRecords(h *Handlers, x *server.Exchange) {
	var req kmsg.DeleteRecordsRequest
	if !decode(x, &req) {
		return
	}
	lastMentions(req.Topics)
	resp := kmsg.NewPtrDeleteRecordsResponse()
	var all []deletion
	a := h.access(x)
	for i := range req.Topics {
		t := &req.Topics[i]
		out := kmsg.NewDeleteRecordsResponseTopic()
		out.Topic = t.Topic
		out.Partitions = make([]kmsg.DeleteRecordsResponseTopicPartition, len(t.Partitions))
		denied := a.check(acl.Delete, acl.Topic, t.Topic)
		for j := range t.Partitions {
			if denied != nil {
				out.Partitions[j] = kmsg.DeleteRecordsResponseTopicPartition{Partition: t.Partitions[j].Partition, LowWatermark: int64(ids.NoOffset), ErrorCode: code(denied)}
				continue
			}
			all = append(all, deletion{topic: t.Topic, asked: &t.Partitions[j], answer: &out.Partitions[j]})
		}
		resp.Topics = append(resp.Topics, out)
	}
	patience := time.Duration(req.TimeoutMillis) * time.Millisecond
	deadline := time.Now().Add(patience)
	ctx, cancel := requestContext(x, req.TimeoutMillis)
	defer cancel()
	h.beginDeletions(ctx, all)
	refused := func(d deletion) bool { return d.answer.ErrorCode != 0 }
	awaitDeletions(x, slices.DeleteFunc(all, refused), time.Until(deadline))
	reply(x, resp)
}

func (h *Handlers) beginDeletions(ctx context.Context, all []deletion) {
	var running sync.WaitGroup
	places := make(chan struct{}, deletionsMax)
	for i := range all {
		places <- struct{}{}
		running.Go(func() {
			h.beginDeletion(ctx, &all[i])
			<-places
		})
	}
	running.Wait()
}

// lastMentions leaves each partition in the request once, with the offset that it was given last (Java: KafkaApis.handleDeleteRecordsRequest).
// Every deletion takes a sync of the disk.
func lastMentions(topics []kmsg.DeleteRecordsRequestTopic) {
	last := make(map[ids.TopicPartition]int64)
	for i := range topics {
		for _, p := range topics[i].Partitions {
			last[ids.TopicPartition{Topic: topics[i].Topic, Partition: p.Partition}] = p.Offset
		}
	}
	for i := range topics {
		t := &topics[i]
		once := t.Partitions[:0]
		for _, p := range t.Partitions {
			tp := ids.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			if offset, left := last[tp]; left {
				delete(last, tp)
				p.Offset = offset
				once = append(once, p)
			}
		}
		t.Partitions = once
	}
}

// beginDeletion deletes records where this broker leads, but for those of topics that belong to the brokers: who is in a group would
// be forgotten with them.
func (h *Handlers) beginDeletion(ctx context.Context, d *deletion) {
	p, err := h.Partitions.ByName([]byte(d.topic), d.asked.Partition)
	if isInternal(d.topic) && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		err = kerr.InvalidTopicException
	}
	if err == nil {
		d.partition = p
		d.below, err = p.DeleteRecords(ids.Offset(d.asked.Offset))
	}
	if attached, ok := errors.AsType[*partition.AttachedError](err); ok {
		d.below = attached.Start
		err = h.raiseRemoteStart(ctx, p, attached)
	}
	d.answer.Partition, d.answer.LowWatermark, d.answer.ErrorCode = d.asked.Partition, int64(ids.NoOffset), code(err)
}

// raiseRemoteStart has the controller raise the log start offset of an attached partition. This
// replica applies it with the metadata, before its low watermark can pass it.
func (h *Handlers) raiseRemoteStart(ctx context.Context, p *partition.Partition, to *partition.AttachedError) error {
	self, ok := h.Image().Broker(h.Node)
	if !ok {
		return kerr.NotLeaderForPartition
	}
	client := controller.NewRemoteClient(h.Node, func() int64 { return self.Epoch }, h.Controller.Do)
	at := metadata.RemotePartition{Topic: p.TopicID(), Partition: p.TopicPartition().Partition}
	switch err := client.RaiseStart(ctx, at, to.Epoch, to.Start); {
	case err == nil:
		return nil
	case errors.Is(err, controller.ErrRemoteRejected):
		// This broker's metadata is stale: the leader has changed, or the partition was detached or
		// deleted. Clients refresh theirs and retry.
		return kerr.NotLeaderForPartition
	default:
		h.Logger.Warn("cannot delete records of a tiered partition without the controller; the deletion may still take effect",
			"partition", p.TopicPartition().String(), "offset", to.Start, "cause", err)
		return kerr.RequestTimedOut
	}
}

// awaitDeletions waits, at most for patience, until the records are gone on every replica at work: for one partition after the
// other, which takes as long as for all of them.
func awaitDeletions(x *server.Exchange, wait []deletion, patience time.Duration) {
	timer := time.NewTimer(max(patience, 0))
	defer timer.Stop()
	expired := false
	for i := range wait {
		d := &wait[i]
		for {
			low, changed, err := d.partition.LowWatermark()
			d.answer.LowWatermark, d.answer.ErrorCode = int64(low), code(err)
			if err != nil || low >= d.below {
				break
			}
			if d.answer.ErrorCode = kerr.RequestTimedOut.Code; expired {
				break
			}
			select {
			case <-changed:
			case <-timer.C:
				expired = true
			case <-x.Done():
				expired = true
			}
		}
	}
}
