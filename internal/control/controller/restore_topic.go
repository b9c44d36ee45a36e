package controller

import (
	"context"
	"errors"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// RestoredTopic is a topic whose records are in the bucket, and on no replica yet (ADR 0066).
type RestoredTopic struct {
	Name string      `json:"name"`
	ID   ids.TopicID `json:"id"`
	// Replicas is the wanted replication factor. With fewer brokers, it and min.insync.replicas are lowered.
	Replicas int `json:"replicas"`
	// Unless Configs has remote.storage.enable=true, the replicas download the records.
	Configs    map[string]string   `json:"configs,omitempty"`
	Partitions []RestoredPartition `json:"partitions"`
}

// RestoredPartition is a partition of a RestoredTopic.
type RestoredPartition struct {
	LeaderEpoch ids.LeaderEpoch `json:"leaderEpoch"` // above all epochs in Log
	// Log has a generation above 0. It has no manifest if Start equals End.
	Log metadata.RemoteLog `json:"log"`
}

// RestoreTopic creates a topic, which may be an internal one. It succeeds if a topic with that name and id exists.
func (c *RemoteClient) RestoreTopic(ctx context.Context, t RestoredTopic) error {
	return errors.New("SEED HELPER IMPLEMENTS THIS")
}
