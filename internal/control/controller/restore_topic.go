package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// restoredPartitionsMax keeps the records of a restored topic within one entry of the metadata log,
// unless it has many replicas.
const restoredPartitionsMax = 30_000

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

// Replication is how a broker's settings replicate the topic of a coordinator.
type Replication struct {
	Replicas int
	MinISR   string // min.insync.replicas, or "" if the topic does not set it
}

// restoreRequest is the part of a RestoredTopic that is not in the envelope, which has its remote logs.
type restoreRequest struct {
	Name         string            `json:"name"`
	Replicas     int               `json:"replicas"`
	Configs      map[string]string `json:"configs,omitempty"`
	LeaderEpochs []ids.LeaderEpoch `json:"leader_epochs"`
}

// RestoreTopic creates a topic, which may be an internal one. It succeeds if a topic with that name and id exists.
func (c *RemoteClient) RestoreTopic(ctx context.Context, t RestoredTopic) error {
	if n := len(t.Partitions); n == 0 || n > restoredPartitionsMax {
		return fmt.Errorf("%w: topic %q has %d partitions, and a restore can create 1 to %d: %w",
			ErrRemoteRejected, t.Name, n, restoredPartitionsMax, kerr.InvalidPartitions)
	}
	asked := &restoreRequest{Name: t.Name, Replicas: t.Replicas, Configs: map[string]string{}}
	maps.Copy(asked.Configs, t.Configs)
	if own, ok := c.Coordinators[t.Name]; ok {
		asked.Replicas = own.Replicas
		if own.MinISR != "" {
			asked.Configs[minISRConfig] = own.MinISR
		}
	}
	var logs []metadata.Record
	for i, p := range t.Partitions {
		asked.LeaderEpochs = append(asked.LeaderEpochs, p.LeaderEpoch)
		logs = append(logs, &metadata.RemoteLogRecord{Partition: metadata.RemotePartition{Topic: t.ID, Partition: int32(i)}, Log: p.Log})
	}
	return c.request(ctx, remoteRequest{Restore: asked}, logs...)
}

// restoreTopic decides on a RestoredTopic. logs is not empty.
func (c *Core) restoreTopic(from remoteSender, asked *restoreRequest, logs []metadata.Record) ([]metadata.Record, *Refusal) {
	id, refusal := checkRestoredLogs(asked, logs)
	if refusal != nil {
		return nil, refusal
	}
	if t, ok := c.pending.TopicByID(id); ok && t.Name == asked.Name {
		return nil, nil
	}
	if refusal := c.checkBrokerEpoch(from.node, from.brokerEpoch); refusal != nil {
		return nil, refusal
	}
	if refusal := c.checkRestoredTopic(asked, id); refusal != nil {
		return nil, refusal
	}
	factor := max(1, min(asked.Replicas, c.placeableBrokers()))
	parts, refusal := c.place(len(logs), int16(factor), c.placed)
	if refusal != nil {
		return nil, refuse(errOutcomeUnknown, "%s", refusal.Message) // another copy may find a broker
	}
	if least, err := strconv.Atoi(asked.Configs[minISRConfig]); err == nil && least > factor {
		asked.Configs[minISRConfig] = strconv.Itoa(factor)
	}
	download := !c.schema.Tiered(asked.Configs)
	for i := range parts {
		parts[i].LeaderEpoch = asked.LeaderEpochs[i]
		log := &logs[i].(*metadata.RemoteLogRecord).Log
		log.Download = download
		log.Backfill = min(log.Backfill, log.End) // no replica has records that are still to be uploaded
	}
	topic := []metadata.Record{&metadata.TopicRecord{Name: asked.Name, TopicID: id}}
	return slices.Concat(topic, topicConfigRecords(asked.Name, asked.Configs), partitionRecords(id, 0, parts), logs), nil
}

// checkRestoredLogs checks that logs are those of the partitions of one topic, in order, and returns its id.
func checkRestoredLogs(asked *restoreRequest, logs []metadata.Record) (id ids.TopicID, refusal *Refusal) {
	if len(logs) != len(asked.LeaderEpochs) {
		return id, refuse(kerr.InvalidRequest, "topic %q has %d remote logs and %d leader epochs", asked.Name, len(logs), len(asked.LeaderEpochs))
	}
	for i, rec := range logs {
		log, ok := rec.(*metadata.RemoteLogRecord)
		if ok && i == 0 {
			id = log.Partition.Topic
		}
		if !ok || id.Reserved() || log.Partition != (metadata.RemotePartition{Topic: id, Partition: int32(i)}) {
			return id, refuse(kerr.InvalidRequest, "partition %d of topic %q cannot be restored with %+v", i, asked.Name, rec)
		}
		if !canRestore(log.Log, asked.LeaderEpochs[i]) {
			return id, refuse(kerr.InvalidRequest, "partition %d of topic %q cannot be restored in leader epoch %d with the remote log %+v",
				i, asked.Name, asked.LeaderEpochs[i], log.Log)
		}
	}
	return id, nil
}

func canRestore(r metadata.RemoteLog, epoch ids.LeaderEpoch) bool {
	if r.Detached || r.Generation < max(1, r.Manifest.Generation) || r.Start < 0 || r.Start > r.End || epoch < 0 {
		return false
	}
	return r.Start == r.End || r.Manifest != (metadata.ManifestID{}) && epoch > r.LastEpoch
}

// checkRestoredTopic checks the name, the id and the configs of a topic that does not exist.
func (c *Core) checkRestoredTopic(asked *restoreRequest, id ids.TopicID) *Refusal {
	if asked.Name == metadataTopic {
		return refuse(kerr.InvalidRequest, "topic %s is reserved for the controller and cannot be restored", metadataTopic)
	}
	if refusal := c.checkNameFree(asked.Name); refusal != nil {
		return refusal
	}
	if t, ok := c.pending.TopicByID(id); ok {
		return refuse(kerr.TopicAlreadyExists, "id %s of topic %q already belongs to topic %q", id, asked.Name, t.Name)
	}
	if refusal := c.checkNotDeletedRemote(id); refusal != nil {
		return refusal
	}
	c.hints = hintsMax
	if err := c.schema.ValidateTopic(asked.Configs, &c.hints); err != nil {
		return refuse(kerr.InvalidConfig, "topic %q cannot be restored with its configs: %v", asked.Name, err)
	}
	if refusal := c.checkTiering(asked.Name, nil, asked.Configs); refusal != nil {
		return refuse(refusal.Code, "topic %q cannot be restored with its configs: %s", asked.Name, refusal.Message)
	}
	return nil
}

// placeableBrokers returns the highest replication factor that place grants.
func (c *Core) placeableBrokers() (n int) {
	for b := range c.pending.Brokers() {
		if !slices.Contains(c.pending.Balancer().Draining, b.ID) {
			n++
		}
	}
	return n
}
