package kafkakinds

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/client/admin"
)

// createTopics accepts that a topic exists, as after a request of a run that was killed. Plan.Settle
// compares it. It repeats what a quota has held back; the client waits for as long as the broker says.
func createTopics(ctx context.Context, c *apply.Cluster, topics []Topic, validateOnly bool) error {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = int32(c.Timeout.Milliseconds())
	req.ValidateOnly = validateOnly
	byName := make(map[string]Topic)
	for _, t := range topics {
		byName[t.Name] = t
		req.Topics = append(req.Topics, t.creation())
	}
	resp, err := req.RequestWith(ctx, c.Client)
	if err != nil {
		return fmt.Errorf("creating topics: %w", err)
	}
	var errs []error
	var throttled []Topic
	for _, result := range resp.Topics {
		t := byName[result.Topic]
		switch err := admin.ResponseError(result.ErrorCode, result.ErrorMessage); {
		case errors.Is(err, kerr.ThrottlingQuotaExceeded):
			throttled = append(throttled, t)
		case err != nil && !errors.Is(err, kerr.TopicAlreadyExists):
			errs = append(errs, locate(t.Position, apply.DiffFields(nil, t.Configs), admin.TopicError(t.Name, err, "")))
		}
	}
	if len(errs) == 0 && len(throttled) > 0 {
		return createTopics(ctx, c, throttled, validateOnly)
	}
	return errors.Join(errs...)
}

func (t Topic) creation() kmsg.CreateTopicsRequestTopic {
	const byDefault = -1
	creation := kmsg.CreateTopicsRequestTopic{
		Topic:             t.Name,
		NumPartitions:     cmp.Or(t.Partitions, byDefault),
		ReplicationFactor: cmp.Or(t.Replicas, byDefault),
	}
	for _, f := range apply.DiffFields(nil, t.Configs) {
		creation.Configs = append(creation.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: f.Name, Value: f.To})
	}
	return creation
}

func mayDeleteTopics(ctx context.Context, c *apply.Cluster, names []string) error {
	req := kmsg.NewPtrMetadataRequest()
	req.IncludeTopicAuthorizedOperations = true
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, c.Broker)
	if err != nil {
		return fmt.Errorf("reading the rights on topics: %w", err)
	}
	for _, t := range resp.Topics {
		if t.ErrorCode == 0 && admin.NewRights(t.AuthorizedOperations).Lack(kmsg.ACLOperationDelete) {
			return fmt.Errorf("pruning topic %q needs Delete on it: %w", admin.TopicName(t), kerr.TopicAuthorizationFailed)
		}
	}
	return nil
}

// deleteTopics deletes by id, which spares a topic that has been created anew since the plan was made.
func deleteTopics(ctx context.Context, c *apply.Cluster, names []string, live map[string]*liveTopic) error {
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis = int32(c.Timeout.Milliseconds())
	byID := make(map[[16]byte]string)
	for _, name := range names {
		byID[live[name].id] = name
		req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{TopicID: live[name].id})
	}
	resp, err := req.RequestWith(ctx, c.Client)
	if err != nil {
		return fmt.Errorf("deleting topics: %w", err)
	}
	var errs []error
	for _, t := range resp.Topics {
		if err := admin.ResponseError(t.ErrorCode, t.ErrorMessage); err != nil && !errors.Is(err, kerr.UnknownTopicID) {
			errs = append(errs, fmt.Errorf("deleting topic %q: %w", byID[t.TopicID], err))
		}
	}
	return errors.Join(errs...)
}
