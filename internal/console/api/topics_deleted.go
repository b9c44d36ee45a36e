package api

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/ids"
)

type deletedTopicList struct {
	Topics []deletedTopic `json:"topics" doc:"Those that the caller may describe, sorted by name, with the newest of a name first. Empty if the brokers keep none."`
}

type deletedTopic struct {
	Name           string  `json:"name"`
	ID             string  `json:"id"`
	Partitions     int     `json:"partitions"`
	DeletedMs      int64   `json:"deleted_ms"`
	UntilMs        int64   `json:"until_ms" doc:"When it is erased, unless a disk is short before."`
	LostPartitions []int32 `json:"lost_partitions" doc:"Those of which no complete copy is left."`
	Warning        string  `json:"warning,omitempty" doc:"What retention would delete after an undelete."`
}

func listDeletedTopics(ctx context.Context, c *call, _ *struct{}) (*deletedTopicList, error) {
	list, err := admin.ListDeleted(ctx, c.anyBroker())
	if err != nil && !errors.Is(err, admin.ErrNoUndelete) {
		return nil, err
	}
	out := &deletedTopicList{Topics: []deletedTopic{}}
	for _, t := range list.Topics {
		out.Topics = append(out.Topics, deletedTopic{
			Name:           t.Name,
			ID:             t.ID.String(),
			Partitions:     t.Partitions,
			DeletedMs:      t.Deleted.UnixMilli(),
			UntilMs:        t.Until.UnixMilli(),
			LostPartitions: orEmpty(t.Lost),
			Warning:        admin.RetentionWarning(t, time.Now()),
		})
	}
	return out, nil
}

type undeleteRequest struct {
	ID      string       `json:"id,omitempty" maxLength:"100" doc:"Which deleted topic of the name. The default is the newest."`
	Partial bool         `json:"partial,omitempty" doc:"Accept that lost partitions come back offline."`
	Configs configValues `json:"configs,omitempty" maxProperties:"1000"`
}

type undeleteInput struct {
	InTopic
	Body undeleteRequest
}

type undeletedTopic struct {
	ID                string  `json:"id"`
	OfflinePartitions []int32 `json:"offline_partitions" doc:"Those that are lost, or have no leader yet."`
}

func undeleteTopic(ctx context.Context, c *call, in *undeleteInput) (*undeletedTopic, error) {
	configs, err := in.Body.Configs.plain()
	if err != nil {
		return nil, err
	}
	var id ids.TopicID
	if in.Body.ID != "" {
		if id, err = ids.ParseUUID(in.Body.ID); err != nil {
			return nil, statusErrorf(http.StatusUnprocessableEntity, "id: %v", err)
		}
	}
	t, _, err := admin.FindDeleted(ctx, c.anyBroker(), in.Topic, id)
	if err != nil {
		return nil, err
	}
	if err := admin.Undelete(ctx, c.client, t, admin.UndeleteOptions{Configs: configs, Partial: in.Body.Partial}); err != nil {
		return nil, err
	}
	ctx, cancel := admin.HalfTime(ctx)
	defer cancel()
	return &undeletedTopic{ID: t.ID.String(), OfflinePartitions: admin.AwaitLeaders(ctx, c.anyBroker(), t)}, nil
}
