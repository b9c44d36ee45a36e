package controller

import (
	"context"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// CommitBackup replaces the state of the backup, and sets or forgets topics, if the version is still that
// of next. It returns the state as committed, with the following version. A purge cannot be undone, and a
// topic that is newly backed up must exist.
func (c *RemoteClient) CommitBackup(ctx context.Context, next metadata.Backup, topics ...metadata.BackupTopicRecord) (metadata.Backup, error) {
	next.Version++
	recs := []metadata.Record{&metadata.BackupRecord{Backup: next}}
	for i := range topics {
		recs = append(recs, &topics[i])
	}
	return next, c.request(ctx, remoteRequest{}, recs...)
}

func (c *Core) commitBackup(from remoteSender, rec *metadata.BackupRecord, topics []metadata.Record) ([]metadata.Record, *Refusal) {
	next, stored := &rec.Backup, c.pending.Backup()
	switch {
	case reflect.DeepEqual(*next, stored) && c.hasBackupTopics(topics):
		return nil, nil
	case next.Version != stored.Version+1:
		return nil, refuse(errOutcomeUnknown, "the backup has version %d, not %d", stored.Version, next.Version-1)
	case next.Oldest.Number < stored.Oldest.Number || next.Latest.Number < stored.Latest.Number || next.Oldest.Number > next.Latest.Number+1:
		return nil, refuse(kerr.InvalidRequest, "restore points %d to %d cannot follow %d to %d",
			next.Oldest.Number, next.Latest.Number, stored.Oldest.Number, stored.Latest.Number)
	}
	if refusal := c.checkBrokerEpoch(from.node, from.brokerEpoch); refusal != nil {
		return nil, refusal
	}
	for _, topic := range topics {
		if refusal := c.checkBackupTopic(topic); refusal != nil {
			return nil, refusal
		}
	}
	return append([]metadata.Record{rec}, topics...), nil
}

// hasBackupTopics reports whether the records would change nothing.
func (c *Core) hasBackupTopics(topics []metadata.Record) bool {
	for _, topic := range topics {
		rec, ok := topic.(*metadata.BackupTopicRecord)
		if !ok {
			return false
		}
		if stored, known := c.pending.BackupTopic(rec.Topic.ID); known == rec.Forget || known && stored != rec.Topic {
			return false
		}
	}
	return true
}

func (c *Core) checkBackupTopic(topic metadata.Record) *Refusal {
	rec, ok := topic.(*metadata.BackupTopicRecord)
	if !ok {
		return refuse(kerr.InvalidRequest, "a change of the backup cannot have a %T", topic)
	}
	_, known := c.pending.BackupTopic(rec.Topic.ID)
	if _, exists := c.pending.TopicByID(rec.Topic.ID); !known && !exists && !rec.Forget && rec.Topic.Last == 0 {
		return refuse(kerr.UnknownTopicID, "no topic has id %s", rec.Topic.ID)
	}
	return nil
}

// stillBorrows reports whether the topic of a hold, or its newest restore point, may need objects of the source.
func (c *Core) stillBorrows(h metadata.BackupHold) bool {
	listed, ok := c.pending.BackupTopic(h.Topic)
	backedUp := ok && listed.Last == 0 && !listed.Purge
	return h.Until == metadata.HoldOpen || backedUp && c.pending.Backup().Latest.Number <= h.Until
}

// borrowers returns the topics that older restore points have only with objects of the given ones.
func (c *Core) borrowers(sources []ids.TopicID) (names []string) {
	for _, h := range c.pending.Backup().Holds {
		if t, ok := c.pending.BackupTopic(h.Topic); ok && !t.Purge && slices.Contains(sources, h.Source) && !slices.Contains(sources, h.Topic) {
			names = append(names, t.Name)
		}
	}
	return names
}

// purgeBackups returns the records that erase topics from all restore points. They raise the version, so
// that no change which was prepared earlier can undo them.
func (c *Core) purgeBackups(topics []ids.TopicID) ([]metadata.Record, *Refusal) {
	next := c.pending.Backup()
	var recs []metadata.Record
	for _, id := range topics {
		t, known := c.pending.BackupTopic(id)
		if !known || t.Purge {
			continue
		}
		for _, h := range next.Holds {
			copied, exists := c.pending.KeptTopic(h.Topic)
			if exists && h.Source == id && copied.Name != t.Name && c.stillBorrows(h) { // one of the same name is purged too
				return nil, refuse(kerr.PolicyViolation, "topic %q was restored from %q, and it or the newest restore point still reads that backup; "+
					"wait until moldau backup status no longer lists it and for two more points, or purge it first", copied.Name, t.Name)
			}
		}
		t.Purge = true
		recs = append(recs, &metadata.BackupTopicRecord{Topic: t})
	}
	if len(recs) == 0 {
		return nil, nil
	}
	next.Version++
	return append(recs, &metadata.BackupRecord{Backup: next}), nil
}
