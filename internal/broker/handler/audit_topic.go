package handler

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/audit"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

const (
	// auditWriteTimeout bounds one attempt, and auditRetryPause is between two.
	auditWriteTimeout = 10 * time.Second
	auditRetryPause   = 250 * time.Millisecond
	// auditWarnAfter is longer than it takes to create the topic or to replace its leader.
	auditWarnAfter = 30 * time.Second

	auditRetentionMs = "7776000000" // 90 days
)

// AuditWriter appends events to partition 0 of audit.topic, with acks=all. It acts as a node and
// not as a client, so it needs no ACL and causes no event. A retry may duplicate events.
type AuditWriter struct{ *Handlers }

// Write is an audit.WriteFunc. It retries until ctx ends.
func (w AuditWriter) Write(ctx context.Context, events []audit.Event) error {
	topic := w.Config().Audit.Topic
	for began := time.Now(); ; {
		err := w.attempt(ctx, topic, events)
		if err == nil {
			return nil
		}
		if time.Since(began) > auditWarnAfter {
			w.Logger.Warn("cannot write to the audit topic; retrying", "topic", topic, "err", err)
			began = time.Now()
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(auditRetryPause):
		}
	}
}

func (w AuditWriter) attempt(ctx context.Context, topic string, events []audit.Event) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, auditWriteTimeout)
	defer cancel()
	tp := ids.TopicPartition{Topic: topic}
	if _, exists := w.Image().Partition(tp); !exists {
		return fmt.Errorf("the topic does not exist yet: %w", w.create(ctx, topic))
	}
	builder := record.NewBuilder()
	for i := range events {
		builder.Append(events[i].Time.UnixMilli(), []byte(events[i].Type), events[i].JSON())
	}
	return w.AppendAsNode(ctx, tp, builder.MustBuild())
}

// create asks for the topic, and returns why it cannot be written to yet. It is replicated as the
// offsets topic is. A controller-only node leaves it to the brokers, which record their start.
func (w AuditWriter) create(ctx context.Context, topic string) error {
	if !w.Config().Roles.Broker {
		return kerr.UnknownTopicOrPartition
	}
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = topic, 1, w.coordinatorTopic(&groupCoordinator).ReplicationFactor
	t.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: new("delete")}, {Name: "retention.ms", Value: new(auditRetentionMs)}}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.Topics = 7, []kmsg.CreateTopicsRequestTopic{t}
	for _, result := range w.createTopics(ctx, controller.Caller{Broker: w.Node}, req).Topics {
		if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
			return err
		}
	}
	return kerr.LeaderNotAvailable
}
