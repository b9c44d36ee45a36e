package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
)

// errReviving is the error of a replica of an undeleted topic until Revive has been called.
var errReviving = errors.New("its topic was undeleted, and its log is being opened")

// retain keeps the log of a topic that is retained in img.
func (t *Table) retain(tp ids.TopicPartition, id ids.TopicID, img *metadata.Image) error {
	topic, _ := img.RetainedTopic(id)
	return t.cfg.Logs.Retain(tp, time.UnixMilli(topic.DeletedMs))
}

// hastenErasure takes the file.delete.delay.ms off those logs that are about to be deleted whose topics are forgotten, as in a purge.
func (t *Table) hastenErasure(deleted []metadata.LocalPartition, forgotten []*metadata.Topic) {
	purged := make(map[ids.TopicID]bool, len(forgotten))
	for _, topic := range forgotten {
		purged[topic.ID] = true
	}
	for i := range deleted {
		if l := t.cfg.Logs.Log(deleted[i].TP); l != nil && purged[l.TopicID()] {
			config := l.Config()
			config.FileDeleteDelayMs = 0
			l.SetConfig(config)
		}
	}
}

// checkRetained returns an error while no new log may be created for a replica of an undeleted topic. The
// controller would take an empty one for the broker's copy, so it is first told that there is none.
func (t *Table) checkRetained(local *metadata.LocalPartition) error {
	if t.hasLogOf(local) {
		return nil
	}
	if t.cfg.Logs.IsRetained(log.Retained{TopicID: local.TopicID, Partition: local.TP.Partition}) {
		return errReviving
	}
	if local.Directory(t.cfg.Node) != metadata.RetainedDirectory {
		return nil
	}
	if t.cfg.Logs.AnyOffline() {
		return errors.New("its topic was undeleted, and its copy may be in a data directory that is offline")
	}
	t.cfg.Assigner.Assign(PartitionKey{Topic: local.TopicID, Partition: local.TP.Partition}, metadata.GoneDirectory)
	return errors.New("its topic was undeleted, and this broker no longer has its copy; it will be fetched from the leader")
}

func (t *Table) hasLogOf(local *metadata.LocalPartition) bool {
	r, ok := t.cfg.Logs.Replica(local.TP)
	return ok && r.TopicID == local.TopicID
}

// Revive puts a retained log back into service if its topic exists in img, or erases it if this broker no
// longer needs it. It returns the partition if this broker has become its leader. It must not run
// concurrently with Apply.
func (t *Table) Revive(key log.Retained, img *metadata.Image) (led []metadata.LocalPartition) {
	topic, ok := img.TopicByID(key.TopicID)
	if !ok || int(key.Partition) >= len(topic.Partitions) {
		return nil
	}
	local := metadata.LocalPartition{
		TP:        ids.TopicPartition{Topic: topic.Name, Partition: key.Partition},
		TopicID:   topic.ID,
		Partition: *topic.Partitions[key.Partition],
	}
	if !slices.Contains(local.Replicas, t.cfg.Node) || t.hasLogOf(&local) {
		if local.Leader != ids.NoNode { // or else it may be all that is left of the partition
			t.cfg.Logs.EraseRetained(key)
		}
		return nil
	}
	if err := t.cfg.Logs.Revive(key, int32(len(topic.Partitions))); err != nil {
		t.cfg.Logger.Error("cannot open the log of an undeleted topic; retrying", "partition", local.TP.String(), "err", err)
	}
	if !t.applyState(&local, img) {
		return nil
	}
	t.leadership.begin()
	return []metadata.LocalPartition{local}
}

// endMissedTxns writes the markers that a partition has missed while its topic was deleted. A new leader does
// so before it takes writes, which would otherwise join those transactions.
func (t *Table) endMissedTxns(local *metadata.LocalPartition, img *metadata.Image) error {
	topic, _ := img.TopicByID(local.TopicID)
	if local.Leader != t.cfg.Node || topic == nil || len(topic.Outcomes) == 0 {
		return nil
	}
	l := t.cfg.Logs.Log(local.TP)
	if l == nil || l.TopicID() != local.TopicID || len(missedMarkers(l, topic)) == 0 {
		return nil
	}
	t.suspend(local) // it may still be following
	for _, marker := range missedMarkers(l, topic) {
		if _, err := l.AppendAsLeader(marker.Build(time.Now().UnixMilli()), local.LeaderEpoch); err != nil {
			return fmt.Errorf("end the transaction that producer %d had open when the topic was deleted: %w", marker.ProducerID, err)
		}
	}
	return nil
}

func missedMarkers(l *log.Log, topic *metadata.Topic) (markers []record.EndTxnMarker) {
	for _, p := range l.ActiveProducers() {
		if p.CurrentTxnFirstOffset < 0 {
			continue
		}
		began := l.EpochAt(max(p.CurrentTxnFirstOffset, l.StartOffset()))
		if commit, ended := topic.Outcome(l.TopicPartition().Partition, p.ID, began); ended {
			markers = append(markers, record.EndTxnMarker{
				ProducerID:       p.ID,
				ProducerEpoch:    p.Epoch,
				Commit:           commit,
				CoordinatorEpoch: max(p.CoordinatorEpoch, 0),
			})
		}
	}
	return markers
}
