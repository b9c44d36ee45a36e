package metadata

import (
	"encoding/binary"
	"fmt"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// RemoteOwner is the cluster's claim on its bucket (ADR 0065). The zero value means that the
// cluster has never claimed one.
type RemoteOwner struct {
	// Epoch rises with every claim and renewal, and numbers the owner object.
	Epoch int64
	// ID is the random id in that object. Previous is the id that a renewal replaced, which the bucket
	// holds until a broker has written the new object. It is zero after a claim.
	ID, Previous ids.UUID
	// Claimed is the Epoch of the last explicit claim, or 0.
	Claimed int64
	// Keep is what that claim has chosen for partitions whose records conflict with the bucket's.
	// Only the first renewals carry it on.
	Keep Side
	// Restored is set in a claim that finds the bucket to be newer than the metadata.
	// The topics' configs may then be older than the bucket's records.
	Restored bool
	// AcceptLoss is set in a claim that gives up the records which the bucket has lost.
	AcceptLoss bool
}

// Side names the records that stay if a partition and the bucket have different ones.
type Side int8

// The sides. With KeepBoth, the partition stops tiering.
const (
	KeepBoth Side = iota
	KeepBucket
	KeepLocal
)

// RemoteOwnerRecord replaces the RemoteOwner.
type RemoteOwnerRecord struct{ Owner RemoteOwner }

// RemoteOwner returns the cluster's claim on its bucket.
func (img *Image) RemoteOwner() RemoteOwner { return img.remoteOwner }

func (d *Delta) replayRemoteOwner(rec *RemoteOwnerRecord) error {
	if before := d.next.remoteOwner.Epoch; rec.Owner.Epoch <= before {
		return fmt.Errorf("owner epoch %d cannot follow epoch %d", rec.Owner.Epoch, before)
	}
	if rec.Owner.Claimed > d.next.remoteOwner.Claimed {
		d.holdRemoteLogs(rec.Owner.AcceptLoss)
	}
	d.next.remoteOwner = rec.Owner
	return nil
}

// holdRemoteLogs sets Held wherever records are remote. A bucket is claimed after something has
// happened to it, and local segments may then be the last copy.
func (d *Delta) holdRemoteLogs(giveUp bool) {
	var held []*RemoteLogRecord
	for p, log := range d.next.RemoteLogs() {
		if log.ServedEnd() > log.Start {
			log.Held = true
			log.GiveUp = giveUp
			held = append(held, &RemoteLogRecord{Partition: p, Log: log})
		}
	}
	for _, rec := range held {
		d.editRemoteLogs().Set(rec.Partition.key(), rec)
		d.remoteLogs[rec.Partition] = struct{}{}
	}
}

// yieldRemoteOwner must come before the remote logs, or reading the snapshot would hold them all.
func (img *Image) yieldRemoteOwner(yield func(Record) bool) bool {
	return img.remoteOwner.Epoch == 0 || yield(&RemoteOwnerRecord{img.remoteOwner})
}

func (*RemoteOwnerRecord) kind() (recordType, recordVersion) { return typeRemoteOwner, 0 }

func (rec *RemoteOwnerRecord) appendBody(dst []byte) []byte {
	dst = binary.AppendVarint(dst, rec.Owner.Epoch)
	dst = append(dst, rec.Owner.ID[:]...)
	dst = append(dst, rec.Owner.Previous[:]...)
	dst = binary.AppendVarint(dst, rec.Owner.Claimed)
	dst = binary.AppendVarint(dst, int64(rec.Owner.Keep))
	dst = appendBool(dst, rec.Owner.Restored)
	return appendBool(dst, rec.Owner.AcceptLoss)
}

func (rec *RemoteOwnerRecord) readBody(r *reader, _ recordVersion) {
	rec.Owner.Epoch = r.varint()
	rec.Owner.ID = r.uuid()
	rec.Owner.Previous = r.uuid()
	rec.Owner.Claimed = r.varint()
	rec.Owner.Keep = Side(r.bounded(int64(KeepBoth), int64(KeepLocal)))
	rec.Owner.Restored = r.bool()
	rec.Owner.AcceptLoss = r.bool()
}
