package kclient

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A NewTopic says how to create a topic.
type NewTopic struct {
	Partitions int32 // -1 for the brokers' default
	// ReplicationFactor is -1 for the brokers' default, and 0 for three or as many as there are brokers.
	ReplicationFactor int16
	Configs           map[string]string
}

// A Topic is what a producer needs to know about a topic.
type Topic struct {
	ID         [16]byte // zero if the cluster has no topic ids
	Partitions int
	Configs    map[string]string // nil if the client may not read them
}

// EnsureTopic describes a topic, after creating it if it is missing. If spec is nil, that is left to
// the brokers' auto.create.topics.enable. The caller retries errors that kerr calls retriable: a new
// topic takes a moment to reach all brokers.
func EnsureTopic(ctx context.Context, client *kgo.Client, name string, spec *NewTopic) (Topic, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics, req.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: &name}}, spec == nil
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return Topic{}, err
	}
	if len(resp.Topics) != 1 {
		return Topic{}, fmt.Errorf("a broker described %d topics instead of one", len(resp.Topics))
	}
	topic := Topic{ID: resp.Topics[0].TopicID, Partitions: len(resp.Topics[0].Partitions)}
	err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	if errors.Is(err, kerr.UnknownTopicOrPartition) && spec != nil {
		return create(ctx, kadm.NewClient(client), name, *spec, len(resp.Brokers))
	}
	if err == nil {
		topic.Configs, err = describeConfigs(ctx, kadm.NewClient(client), name)
	}
	return topic, err
}

func create(ctx context.Context, admin *kadm.Client, name string, spec NewTopic, brokers int) (Topic, error) {
	if spec.ReplicationFactor == 0 {
		spec.ReplicationFactor = int16(min(3, brokers))
	}
	configs := map[string]*string{}
	for key, value := range spec.Configs {
		configs[key] = &value
	}
	created, err := admin.CreateTopic(ctx, spec.Partitions, spec.ReplicationFactor, configs, name)
	switch {
	case errors.Is(err, kerr.TopicAlreadyExists):
		return Topic{}, kerr.UnknownTopicOrPartition // created by someone else just now
	case err != nil && created.ErrMessage != "":
		return Topic{}, fmt.Errorf("cannot create it: %s: %w", created.ErrMessage, err)
	case err != nil:
		return Topic{}, fmt.Errorf("cannot create it: %w", err)
	}
	topic := Topic{ID: created.ID, Partitions: int(created.NumPartitions)}
	for key, c := range created.Configs {
		topic.set(key, c.MaybeValue())
	}
	return topic, nil
}

func describeConfigs(ctx context.Context, admin *kadm.Client, name string) (map[string]string, error) {
	described, err := admin.DescribeTopicConfigs(ctx, name)
	var topic Topic
	for _, resource := range described {
		err = errors.Join(err, resource.Err)
		for _, c := range resource.Configs {
			topic.set(c.Key, c.MaybeValue())
		}
	}
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return nil, nil
	}
	return topic.Configs, err
}

func (t *Topic) set(key, value string) {
	if t.Configs == nil {
		t.Configs = map[string]string{}
	}
	t.Configs[key] = value
}
