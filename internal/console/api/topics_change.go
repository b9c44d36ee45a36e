package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

// changeTimeout is how long a broker may work on a change. It leaves time for await.
const changeTimeout = requestTimeout - awaitTimeout

func (c *call) kadm() *kadm.Client {
	adm := kadm.NewClient(c.client)
	adm.SetTimeoutMillis(int32(changeTimeout.Milliseconds()))
	return adm
}

type newTopic struct {
	Name              string       `json:"name" minLength:"1" maxLength:"249" doc:"Letters, digits, '.', '_' and '-'."`
	Partitions        *int32       `json:"partitions,omitempty" minimum:"1" maximum:"10000" doc:"The default is the broker's num.partitions."`
	ReplicationFactor *int16       `json:"replication_factor,omitempty" minimum:"1" maximum:"32767" doc:"The default is the broker's default.replication.factor."`
	Configs           configValues `json:"configs,omitempty" maxProperties:"1000"`
}

type createdTopic struct {
	Name              string `json:"name"`
	ID                string `json:"id"`
	Partitions        *int32 `json:"partitions" doc:"Null without DESCRIBE_CONFIGS on the topic, as replication_factor is."`
	ReplicationFactor *int16 `json:"replication_factor"`
}

func createTopic(ctx context.Context, c *call, in *struct{ Body newTopic }) (*createdTopic, error) {
	name := in.Body.Name
	configs, err := in.Body.Configs.plain()
	if err != nil {
		return nil, err
	}
	created, err := c.kadm().CreateTopic(ctx, *cmp.Or(in.Body.Partitions, new(int32(-1))), *cmp.Or(in.Body.ReplicationFactor, new(int16(-1))), configs, name)
	if err != nil {
		return nil, admin.TopicError(name, err, created.ErrMessage)
	}
	c.awaitPartitions(ctx, name, 1)
	out := &createdTopic{Name: name, ID: admin.UUIDText(created.ID)}
	if created.NumPartitions > 0 {
		out.Partitions, out.ReplicationFactor = &created.NumPartitions, &created.ReplicationFactor
	}
	return out, nil
}

// awaitPartitions waits until the brokers know of at least count partitions of a topic.
func (c *call) awaitPartitions(ctx context.Context, topic string, count int32) {
	c.await(ctx, func(ctx context.Context, broker kmsg.Requestor) (bool, error) {
		t, err := fetchTopic(ctx, broker, topic)
		if kerr.IsRetriable(err) {
			return false, nil
		}
		return len(t.Partitions) >= int(count), err
	})
}

func deleteTopic(ctx context.Context, c *call, in *InTopic) error {
	t, err := fetchTopic(ctx, c.anyBroker(), in.Topic)
	if err != nil {
		return err
	} else if t.IsInternal {
		return statusErrorf(http.StatusUnprocessableEntity, "topic %q holds the state of coordinators and cannot be deleted here", in.Topic)
	}
	if deleted, err := c.kadm().DeleteTopic(ctx, in.Topic); err != nil {
		return admin.TopicError(in.Topic, err, deleted.ErrMessage)
	}
	c.await(ctx, func(ctx context.Context, broker kmsg.Requestor) (bool, error) {
		now, err := fetchTopic(ctx, broker, in.Topic)
		return now.TopicID != t.TopicID, err
	})
	return nil
}

type partitionCount struct {
	Count int32 `json:"count" minimum:"1" maximum:"10000" doc:"The number of partitions that the topic is to have."`
}

type addPartitionsInput struct {
	InTopic
	Body partitionCount
}

func addPartitions(ctx context.Context, c *call, in *addPartitionsInput) (*partitionCount, error) {
	t, err := fetchTopic(ctx, c.anyBroker(), in.Topic)
	if err != nil {
		return nil, err
	} else if t.IsInternal {
		return nil, statusErrorf(http.StatusUnprocessableEntity, "topic %q holds the state of coordinators, which more partitions would lose", in.Topic)
	}
	if err := admin.AddPartitions(ctx, c.client, in.Topic, int32(len(t.Partitions)), in.Body.Count, false); err != nil {
		return nil, err
	}
	c.awaitPartitions(ctx, in.Topic, in.Body.Count)
	return &in.Body, nil
}

type trimRequest struct {
	Before     string      `json:"before" maxLength:"100" doc:"The first record to keep: start, end, an offset, -N (before the end), or @TIME (@2026-01-31T12:00:00Z, @-15m, @MILLISECONDS)."`
	Partitions []int32     `json:"partitions,omitempty" minItems:"1" maxItems:"10000" minimum:"0" doc:"The default is all."`
	DryRun     dryRunField `json:"dry_run,omitempty" doc:"Return the plan and change nothing."`
}

type trimInput struct {
	InTopic
	Body trimRequest
}

func (in *trimInput) dryRun() bool { return bool(in.Body.DryRun) }

type trimResult struct {
	DryRun     bool         `json:"dry_run"`
	Partitions []admin.Trim `json:"partitions"`
}

func trimTopic(ctx context.Context, c *call, in *trimInput) (*trimResult, error) {
	before, err := parseExactPosition("before", in.Body.Before)
	if err != nil {
		return nil, err
	}
	var selectors []admin.TopicPartition
	for _, p := range in.Body.Partitions {
		selectors = append(selectors, admin.TopicPartition{Topic: in.Topic, Partition: p})
	}
	if len(selectors) == 0 {
		selectors = append(selectors, admin.TopicPartition{Topic: in.Topic, Partition: admin.AllPartitions})
	}
	plan, err := admin.PlanTrim(ctx, c.client, selectors, before)
	if err == nil && !in.dryRun() {
		plan, err = admin.ApplyTrim(ctx, c.kadm(), plan)
	}
	return &trimResult{in.dryRun(), orEmpty(plan)}, err
}

// parseExactPosition reads the position of a change, for which a doubtful time is an error.
func parseExactPosition(field, text string) (admin.Position, error) {
	position, doubt, err := admin.ParsePosition(field, text, time.Now())
	if err == nil && doubt != "" {
		err = errors.New(doubt)
	}
	if err != nil {
		return position, statusErrorf(http.StatusUnprocessableEntity, "%v", err)
	}
	return position, nil
}
