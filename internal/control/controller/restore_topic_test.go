package controller

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
)

func restoredTopic(name string, configs map[string]string) RestoredTopic {
	partitions := []RestoredPartition{{LeaderEpoch: 900, Log: uploaded(70, 1, 5, 50)}}
	return RestoredTopic{Name: name, ID: testID(71), Replicas: 3, Configs: configs, Partitions: partitions}
}

func newRestoringCluster(t *testing.T) *remoteCluster {
	c := newRemoteCluster(t, metadata.TieringVersion)
	c.accept(&metadata.BackupRecord{Backup: metadata.Backup{Version: 1, Plan: testID(9)}})
	return c
}

func TestRestoreTopicFitsTheCluster(t *testing.T) {
	c := newRestoringCluster(t)
	wanted := restoredTopic("r", map[string]string{minISRConfig: "3"})
	c.want(granted, c.client(1, 10).RestoreTopic(t.Context(), wanted))
	c.want(granted, c.client(1, 10).RestoreTopic(t.Context(), wanted))
	topic, _ := c.core.pending.TopicByID(wanted.ID)
	p := topic.Partitions[0]
	log, _ := c.core.pending.RemoteLog(wanted.ID, 0)
	least := c.core.pending.Config(metadata.ConfigResource{Type: metadata.ResourceTopic, Name: "r"})[minISRConfig]
	if len(p.Replicas) != 2 || p.LeaderEpoch != 900 || least != "2" || !log.Download {
		t.Fatalf("got %+v with %s=%s and %+v", p, minISRConfig, least, log)
	}
	// Without the flag, the leader would detach the partition and delete its records.
	commit := RemoteCommit{Partition: metadata.RemotePartition{Topic: wanted.ID}, LeaderEpoch: 900, Previous: 70, Log: uploaded(71, 2, 5, 50)}
	c.want(rejected, c.client(p.Leader, 10).Commit(t.Context(), commit))
}

func TestRestoredCoordinatorTopicFollowsTheSettings(t *testing.T) {
	c := newRestoringCluster(t)
	client := c.client(1, 10)
	client.Coordinators = map[string]Replication{offsetsTopic: {Replicas: 2}}
	wanted := restoredTopic(offsetsTopic, nil)
	wanted.Replicas = 1
	c.want(granted, client.RestoreTopic(t.Context(), wanted))
	if topic, _ := c.core.pending.Topic(offsetsTopic); len(topic.Partitions[0].Replicas) != 2 {
		t.Errorf("got %+v", topic.Partitions)
	}
}

func TestRestoreTopicRefusals(t *testing.T) {
	c := newRestoringCluster(t)
	withoutManifest := restoredTopic("r", nil)
	withoutManifest.Partitions[0].Log.Manifest = metadata.ManifestID{}
	for want, topic := range map[error]RestoredTopic{
		kerr.TopicAlreadyExists: restoredTopic("t", nil),
		kerr.InvalidConfig:      restoredTopic("r", map[string]string{"retention.ms": "soon"}),
		kerr.InvalidRequest:     withoutManifest,
		kerr.InvalidPartitions:  {Name: "r", ID: testID(71)},
	} {
		if err := c.client(1, 10).RestoreTopic(t.Context(), topic); !errors.Is(err, want) || !errors.Is(err, ErrRemoteRejected) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	if refusal := c.core.checkNewTopic("other"); refusal == nil || !kerr.IsRetriable(refusal.Code) {
		t.Errorf("a new topic during a restore gets %v", refusal)
	}
}
