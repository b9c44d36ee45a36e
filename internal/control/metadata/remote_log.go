package metadata

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/base/ordered"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// RemotePartition names a partition by the id of its topic, as the bucket does.
type RemotePartition struct {
	Topic     ids.TopicID
	Partition int32
}

// key orders the partitions of one topic together, by number.
func (p RemotePartition) key() string {
	var key [len(p.Topic) + 4]byte
	copy(key[:], p.Topic[:])
	binary.BigEndian.PutUint32(key[len(p.Topic):], uint32(p.Partition))
	return string(key[:])
}

// ManifestID names a manifest object of a partition. The zero value means that there is none.
type ManifestID struct {
	Generation int64
	Nonce      uint64
}

// RemoteLog is the committed state of a partition's log in object storage (ADR 0065).
type RemoteLog struct {
	// Generation counts the commits, from 1.
	Generation int64
	Manifest   ManifestID
	// Detached is set once tiering is turned off. The record stays, so that generations never repeat.
	Detached bool
	// Start is the log start offset. It may exceed End, and then no record is remote. A detached
	// log keeps its End, at or below which every replica's local log began.
	Start, End ids.Offset
	// LastEpoch is the leader epoch of the batch that ends at End.
	LastEpoch ids.LeaderEpoch
	// Backfill is the leader's log end offset at the attachment.
	Backfill ids.Offset
	// Compacted is set if the log had been compacted, or was to be, at the attachment.
	Compacted bool
	// Cleaned is the offset below which the remote log is compacted.
	Cleaned ids.Offset
	// Purged is the offset below which no tombstone or marker in the remote log awaits removal.
	Purged          ids.Offset
	Bytes, Segments int64
	// Borrowed is the part of Bytes that a restore has left in the backup's objects (ADR 0066).
	Borrowed int64
	// Download is set while the replicas of a restored partition that is not tiered copy all records
	// to their disks. It is detached only afterwards.
	Download bool
	// Held makes replicas keep their local segments until the leader has checked the objects.
	Held bool
	// GiveUp is set with Held by a claim that accepts a loss. That check drops the lost records.
	GiveUp bool
	// LostBase and LostEnd span the offsets whose objects that check has found missing or damaged.
	// They are zero if there are none. A replica that has any of these offsets keeps its segments.
	LostBase, LostEnd ids.Offset
}

// HasLoss reports whether retained records are known to be lost from the bucket.
func (r RemoteLog) HasLoss() bool { return !r.Detached && r.LostEnd > r.Start }

// InDoubt reports whether some replica may have the last copy of uploaded records.
func (r RemoteLog) InDoubt() bool { return r.Held && r.Start < r.ServedEnd() || r.HasLoss() }

// Holds reports whether a replica whose log begins at localStart must keep its segments.
func (r RemoteLog) Holds(localStart ids.Offset) bool {
	return r.Held || r.HasLoss() && localStart < r.LostEnd
}

// ServedEnd returns the end of the offsets that replicas may rely on the bucket for. The backfill
// of a compacted log counts only when it is complete, because a new leader begins it again.
func (r RemoteLog) ServedEnd() ids.Offset {
	if r.Detached || r.Compacted && r.End < r.Backfill {
		return r.Start
	}
	return max(r.Start, r.End)
}

// CompactedEnd returns the offset below which the bucket may lack a tombstone or marker, now or after
// its delete horizon. That includes a backfill, which came from the compacted log of one replica.
func (r RemoteLog) CompactedEnd() ids.Offset {
	end := r.Cleaned
	if r.Compacted {
		end = max(end, r.Backfill)
	}
	return min(end, r.ServedEnd())
}

// RemoteLogRecord replaces the RemoteLog of a partition.
type RemoteLogRecord struct {
	Partition RemotePartition
	Log       RemoteLog
}

// HasTiering reports whether the cluster's feature level allows tiered storage.
func (img *Image) HasTiering() bool { return img.features[VersionFeature] >= TieringVersion }

// IsTiered reports whether a topic exists and has remote.storage.enable set.
func (img *Image) IsTiered(id ids.TopicID) bool {
	t, ok := img.TopicByID(id)
	if !ok {
		return false
	}
	value := img.Config(ConfigResource{Type: ResourceTopic, Name: t.Name})["remote.storage.enable"]
	return strings.EqualFold(strings.TrimSpace(value), "true")
}

// RemoteLog returns the remote log of a partition, or false if it has never been attached.
func (img *Image) RemoteLog(topic ids.TopicID, partition int32) (RemoteLog, bool) {
	if img.remoteLogs.Len() == 0 {
		return RemoteLog{}, false
	}
	rec, ok := img.remoteLogs.Get(RemotePartition{topic, partition}.key())
	if !ok {
		return RemoteLog{}, false
	}
	return rec.Log, true
}

// RemoteLogs returns all remote logs, the detached ones too, ordered by topic id and partition.
func (img *Image) RemoteLogs() iter.Seq2[RemotePartition, RemoteLog] {
	return func(yield func(RemotePartition, RemoteLog) bool) {
		img.remoteLogs.Scan(func(_ string, rec *RemoteLogRecord) bool {
			return yield(rec.Partition, rec.Log)
		})
	}
}

// ChangedRemoteLogs returns the partitions whose RemoteLog the delta set, ordered by topic id and
// partition. Those of deleted topics are left out.
func (d *Delta) ChangedRemoteLogs() []RemotePartition {
	if len(d.remoteLogs) == 0 {
		return nil
	}
	return slices.SortedFunc(maps.Keys(d.remoteLogs), func(a, b RemotePartition) int {
		return cmp.Or(slices.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
	})
}

// OnlyRemoteLogs reports whether the delta has changed remote logs and nothing else. Such deltas are
// frequent, and concern only the replicas of those partitions.
func (d *Delta) OnlyRemoteLogs() bool { return len(d.remoteLogs) > 0 && !d.others }

func (d *Delta) editRemoteLogs() *ordered.Map[*RemoteLogRecord] {
	if d.remoteLogs == nil {
		d.remoteLogs = make(map[RemotePartition]struct{})
		d.next.remoteLogs = d.base.remoteLogs.Copy()
	}
	return &d.next.remoteLogs
}

func (d *Delta) replayRemoteLog(rec RemoteLogRecord) error {
	p := rec.Partition
	t, ok := d.next.TopicByID(p.Topic)
	if !ok {
		return fmt.Errorf("no topic has id %s", p.Topic)
	}
	if p.Partition < 0 || int(p.Partition) >= len(t.Partitions) {
		return fmt.Errorf("partition %d is out of range for topic %q with %d partitions", p.Partition, t.Name, len(t.Partitions))
	}
	if before, _ := d.next.RemoteLog(p.Topic, p.Partition); rec.Log.Generation < max(1, before.Generation) {
		return fmt.Errorf("generation %d of %s-%d cannot follow generation %d", rec.Log.Generation, t.Name, p.Partition, before.Generation)
	}
	d.editRemoteLogs().Set(p.key(), &rec)
	d.remoteLogs[p] = struct{}{}
	return nil
}

// removeRemoteLogs removes the remote logs of a topic, and reports whether it had any.
func (d *Delta) removeRemoteLogs(t *Topic) (had bool) {
	for i := range int32(len(t.Partitions)) {
		if _, ok := d.next.RemoteLog(t.ID, i); ok {
			p := RemotePartition{t.ID, i}
			d.editRemoteLogs().Delete(p.key())
			delete(d.remoteLogs, p)
			had = true
		}
	}
	return had
}

// changedRemoteLogs returns the partitions whose RemoteLog in img is not that in base.
func changedRemoteLogs(base, img *Image) map[RemotePartition]struct{} {
	changed := make(map[RemotePartition]struct{})
	for p, now := range img.RemoteLogs() {
		if before, _ := base.RemoteLog(p.Topic, p.Partition); before != now {
			changed[p] = struct{}{}
		}
	}
	return changed
}

func (img *Image) yieldRemoteLogs(yield func(Record) bool) bool {
	for p, log := range img.RemoteLogs() {
		if !yield(&RemoteLogRecord{Partition: p, Log: log}) {
			return false
		}
	}
	return true
}

func (rec *RemoteLogRecord) kind() (recordType, recordVersion) {
	return typeRemoteLog, versionOneIf(rec.Log.Cleaned != 0)
}

func (rec *RemoteLogRecord) appendBody(dst []byte) []byte {
	log := &rec.Log
	dst = append(dst, rec.Partition.Topic[:]...)
	dst = binary.AppendVarint(dst, int64(rec.Partition.Partition))
	dst = binary.AppendVarint(dst, log.Generation)
	dst = binary.AppendVarint(dst, log.Manifest.Generation)
	dst = binary.AppendUvarint(dst, log.Manifest.Nonce)
	dst = appendBool(dst, log.Detached)
	dst = binary.AppendVarint(dst, int64(log.Start))
	dst = binary.AppendVarint(dst, int64(log.End))
	dst = binary.AppendVarint(dst, int64(log.LastEpoch))
	dst = binary.AppendVarint(dst, int64(log.Backfill))
	dst = appendBool(dst, log.Compacted)
	dst = binary.AppendVarint(dst, int64(log.Purged))
	dst = binary.AppendVarint(dst, log.Bytes)
	dst = binary.AppendVarint(dst, log.Segments)
	dst = binary.AppendVarint(dst, log.Borrowed)
	dst = appendBool(dst, log.Download)
	dst = appendBool(dst, log.Held)
	dst = appendBool(dst, log.GiveUp)
	dst = binary.AppendVarint(dst, int64(log.LostBase))
	dst = binary.AppendVarint(dst, int64(log.LostEnd))
	if log.Cleaned != 0 {
		dst = binary.AppendVarint(dst, int64(log.Cleaned))
	}
	return dst
}

func (rec *RemoteLogRecord) readBody(r *reader, v recordVersion) {
	log := &rec.Log
	rec.Partition.Topic = r.uuid()
	rec.Partition.Partition = int32(r.bounded(math.MinInt32, math.MaxInt32))
	log.Generation = r.varint()
	log.Manifest.Generation = r.varint()
	log.Manifest.Nonce = r.uvarint()
	log.Detached = r.bool()
	log.Start = ids.Offset(r.varint())
	log.End = ids.Offset(r.varint())
	log.LastEpoch = ids.LeaderEpoch(r.bounded(math.MinInt32, math.MaxInt32))
	log.Backfill = ids.Offset(r.varint())
	log.Compacted = r.bool()
	log.Purged = ids.Offset(r.varint())
	log.Bytes = r.varint()
	log.Segments = r.varint()
	log.Borrowed = r.varint()
	log.Download = r.bool()
	log.Held = r.bool()
	log.GiveUp = r.bool()
	log.LostBase = ids.Offset(r.varint())
	log.LostEnd = ids.Offset(r.varint())
	if v >= 1 {
		log.Cleaned = ids.Offset(r.varint())
	}
}
