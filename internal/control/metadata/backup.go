package metadata

import (
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Backup is the committed state of the cluster's backup (ADR 0066). Its slices are never modified.
type Backup struct {
	// Version counts the changes, so that a broker can make one on top of what it has seen.
	Version int64
	// Oldest and Latest are the first and the last restore point, or zero. Earlier ones may be incomplete.
	// Once all have expired, Oldest has the number after Latest.
	Oldest, Latest RestorePoint
	Holds          []BackupHold
	// Plan is the id of the plan whose topics are still to be created, or zero. Until then the cluster
	// serves no client, takes no point and deletes no object.
	Plan ids.UUID
}

// HasPoints reports whether there is a restore point.
func (b Backup) HasPoints() bool { return b.Latest.Number > 0 && b.Oldest.Number <= b.Latest.Number }

// RestorePoint names a restore point in the bucket.
type RestorePoint struct{ Number, TimeMs int64 }

// A BackupHold says that the points after From, up to Until, may need objects that only From reaches.
// So none of them may become the oldest.
type BackupHold struct {
	// Topic is the restored topic, and Source the one that it was restored from. Both are zero for a whole cluster.
	Topic, Source ids.TopicID
	From          int64
	Until         int64 // HoldOpen while the restored logs borrow segments
}

// HoldOpen is the Until of a hold whose end is not known yet.
const HoldOpen = math.MaxInt64

// MayBeOldest reports whether the holds allow all points before the given one to expire.
func (b Backup) MayBeOldest(number int64) bool {
	return !slices.ContainsFunc(b.Holds, func(h BackupHold) bool { return h.From < number && number <= h.Until })
}

// A BackupTopic is a topic whose objects restore points may reach. While the metadata has it, only the
// backup deletes them, even if the topic is deleted.
type BackupTopic struct {
	ID   ids.TopicID
	Name string
	// Last is the number of the last point that may have its records, or 0 while it is backed up.
	Last int64
	// Purge is set once its objects are to be erased, whatever reaches them.
	Purge bool
}

// BackupRecord replaces the Backup.
type BackupRecord struct{ Backup Backup }

// BackupTopicRecord sets a BackupTopic, or removes it with Forget.
type BackupTopicRecord struct {
	Topic  BackupTopic
	Forget bool
}

// Backup returns the state of the backup.
func (img *Image) Backup() Backup { return img.backup }

// CoordinatingBroker returns the broker that takes restore points, lets them expire and coordinates links. That
// is the active one with the lowest id, or ids.NoNode.
func (img *Image) CoordinatingBroker() ids.NodeID {
	for b := range img.Brokers() {
		if b.Active() {
			return b.ID
		}
	}
	return ids.NoNode
}

// BackupTopic returns a topic whose objects restore points may reach.
func (img *Image) BackupTopic(id ids.TopicID) (BackupTopic, bool) {
	return img.backupTopics.Get(string(id[:]))
}

// BackupCovers reports whether a restore point, or a restore that is under way, may need objects of a topic.
func (img *Image) BackupCovers(id ids.TopicID) bool {
	_, covered := img.BackupTopic(id)
	return covered || !img.backup.Plan.IsZero()
}

// BackupTopics returns all such topics, in the order of their ids.
func (img *Image) BackupTopics() iter.Seq[BackupTopic] {
	return func(yield func(BackupTopic) bool) {
		img.backupTopics.Scan(func(_ string, t BackupTopic) bool { return yield(t) })
	}
}

func (d *Delta) replayBackup(rec *BackupRecord) error {
	if before := d.next.backup.Version; rec.Backup.Version <= before {
		return fmt.Errorf("version %d of the backup cannot follow version %d", rec.Backup.Version, before)
	}
	d.next.backup = rec.Backup
	return nil
}

func (d *Delta) replayBackupTopic(rec *BackupTopicRecord) {
	if !d.ownBackupTopics {
		d.ownBackupTopics = true
		d.next.backupTopics = d.base.backupTopics.Copy()
	}
	if key := string(rec.Topic.ID[:]); rec.Forget {
		d.next.backupTopics.Delete(key)
	} else {
		d.next.backupTopics.Set(key, rec.Topic)
	}
}

func (img *Image) yieldBackup(yield func(Record) bool) bool {
	if img.backup.Version > 0 && !yield(&BackupRecord{img.backup}) {
		return false
	}
	for t := range img.BackupTopics() {
		if !yield(&BackupTopicRecord{Topic: t}) {
			return false
		}
	}
	return true
}

func (*BackupRecord) kind() (recordType, recordVersion) { return typeBackup, 0 }

func (rec *BackupRecord) appendBody(dst []byte) []byte {
	b := &rec.Backup
	for _, n := range []int64{b.Version, b.Oldest.Number, b.Oldest.TimeMs, b.Latest.Number, b.Latest.TimeMs} {
		dst = binary.AppendVarint(dst, n)
	}
	dst = binary.AppendUvarint(dst, uint64(len(b.Holds)))
	for _, h := range b.Holds {
		dst = append(dst, h.Topic[:]...)
		dst = append(dst, h.Source[:]...)
		dst = binary.AppendVarint(dst, h.From)
		dst = binary.AppendVarint(dst, h.Until)
	}
	return append(dst, b.Plan[:]...)
}

// holdBytesMin is the size of the shortest encoding of a BackupHold.
const holdBytesMin = 2*len(ids.TopicID{}) + 2

func (rec *BackupRecord) readBody(r *reader, _ recordVersion) {
	b := &rec.Backup
	b.Version = r.varint()
	b.Oldest = RestorePoint{Number: r.varint(), TimeMs: r.varint()}
	b.Latest = RestorePoint{Number: r.varint(), TimeMs: r.varint()}
	for range r.count(holdBytesMin) {
		b.Holds = append(b.Holds, BackupHold{Topic: r.uuid(), Source: r.uuid(), From: r.varint(), Until: r.varint()})
	}
	b.Plan = r.uuid()
}

func (*BackupTopicRecord) kind() (recordType, recordVersion) { return typeBackupTopic, 0 }

func (rec *BackupTopicRecord) appendBody(dst []byte) []byte {
	dst = append(dst, rec.Topic.ID[:]...)
	dst = appendString(dst, rec.Topic.Name)
	dst = binary.AppendVarint(dst, rec.Topic.Last)
	dst = appendBool(dst, rec.Topic.Purge)
	return appendBool(dst, rec.Forget)
}

func (rec *BackupTopicRecord) readBody(r *reader, _ recordVersion) {
	rec.Topic = BackupTopic{ID: r.uuid(), Name: r.string(), Last: r.varint(), Purge: r.bool()}
	rec.Forget = r.bool()
}
