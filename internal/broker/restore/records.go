package restore

import (
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// entryBytes is the size up to which an entry of the metadata log is filled.
const entryBytes = 1 << 20

// entries returns the plan's Entries. Only the last has records that cannot be replayed twice.
func (d *draft) entries(claim bucket.Owner, producerIDs *metadata.ProducerIdsRecord) [][]byte {
	backup := metadata.Backup{Version: 1, Plan: claim.ID}
	if d.inPlace() {
		backup.Oldest = metadata.RestorePoint(d.points.points[0])
		backup.Latest = metadata.RestorePoint(d.points.last())
		hold := metadata.BackupHold{From: d.point.Number, Until: metadata.HoldOpen}
		backup.Holds = append(slices.Clip(d.points.known.Backup().Holds), hold)
	}
	records := settingsOf(d.plain)
	for _, t := range d.backupTopics() {
		records = append(records, &metadata.BackupTopicRecord{Topic: t})
	}
	for id, name := range d.deletedTopics() {
		records = append(records, &metadata.DeletedRemoteTopicRecord{TopicID: id, Name: name})
	}
	last := []metadata.Record{
		producerIDs,
		controller.PauseCleanup(),
		&metadata.RemoteOwnerRecord{Owner: metadata.RemoteOwner{Epoch: claim.Epoch, ID: claim.ID, Claimed: claim.Epoch}},
		&metadata.BackupRecord{Backup: backup},
	}
	return append(envelopes(records), metadata.AppendEnvelope(nil, last))
}

// settingsOf returns the ACLs, users, quotas and configs of a point that do not belong to one broker or topic.
func settingsOf(img *metadata.Image) (records []metadata.Record) {
	for rec := range img.Records() {
		switch rec := rec.(type) {
		case *metadata.ACLRecord, *metadata.ScramRecord, *metadata.QuotaRecord:
			records = append(records, rec)
		case *metadata.ConfigRecord:
			if rec.Resource.Type != metadata.ResourceBroker || rec.Resource.Name == "" {
				records = append(records, rec)
			}
		}
	}
	return records
}

func envelopes(records []metadata.Record) (encoded [][]byte) {
	var e metadata.EnvelopeBuilder
	for i := range records {
		e.Add(records[i : i+1])
		if e.SizeBytes() >= entryBytes || i == len(records)-1 {
			encoded = append(encoded, e.AppendTo(nil))
			e.Reset()
		}
	}
	return encoded
}

// backupTopics returns the topics that have objects in the target which restore points or restored logs reach.
func (d *draft) backupTopics() map[ids.TopicID]metadata.BackupTopic {
	topics := map[ids.TopicID]metadata.BackupTopic{}
	if d.inPlace() {
		for _, t := range d.points.newest.Topics {
			if t.Omitted == "" {
				topics[t.ID] = metadata.BackupTopic{ID: t.ID, Name: t.Name}
			}
		}
		for t := range d.points.known.BackupTopics() {
			topics[t.ID] = t
		}
	}
	for id, t := range topics {
		if t.Last == 0 {
			t.Last = d.points.last().Number
		}
		t.Purge = d.isPurged(id)
		topics[id] = t
	}
	for _, t := range d.reading.topics {
		if t.Omitted == "" && (d.inPlace() || t.as.encrypted) {
			topics[t.ID] = metadata.BackupTopic{ID: t.ID, Name: t.Name}
		}
	}
	return topics
}

// deletedTopics returns the topics whose tiered objects are to be deleted, once no restore point needs them.
// A topic that the restore lacks is among them only if the backup has it, or if it was deleted.
func (d *draft) deletedTopics() map[ids.TopicID]string {
	if !d.inPlace() {
		return nil
	}
	deleted := maps.Collect(d.points.known.DeletedRemoteTopics())
	backedUp := d.backupTopics()
	for _, t := range d.points.newest.Topics {
		if t.Omitted != "" && !d.isPurged(t.ID) {
			delete(backedUp, t.ID)
		}
	}
	for key := range d.commits {
		if t, ok := backedUp[key.Topic]; ok {
			deleted[t.ID] = t.Name
		}
	}
	for id := range d.restoredByID() {
		delete(deleted, id)
	}
	return deleted
}
