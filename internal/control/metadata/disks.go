package metadata

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Disks is what a broker's heartbeats have said about the content of its data directories.
type Disks struct {
	// Aside is how many replicas the broker has set aside.
	Aside int
	// Stamps has the highest stamp that the registered process has made durable in the ledger of each
	// directory, or is nil. A directory that comes back with a lower one is an old copy.
	Stamps map[ids.DirectoryID]int64
}

// DisksRecord replaces the Disks of a registered broker. It is no decision, so it does not move the Position.
type DisksRecord struct {
	BrokerID ids.NodeID
	Disks
}

// KnowsDisks reports whether the cluster's feature level allows a DisksRecord.
func (img *Image) KnowsDisks() bool { return img.features[VersionFeature] >= SafetyVersion }

// Disks returns what is known of a broker's data directories.
func (img *Image) Disks(id ids.NodeID) Disks { return img.disks[id] }

func (d *Delta) setDisks(id ids.NodeID, disks Disks) {
	all := make(map[ids.NodeID]Disks, len(d.next.disks)+1)
	maps.Copy(all, d.next.disks)
	all[id] = disks
	if disks.Aside == 0 && len(disks.Stamps) == 0 {
		delete(all, id)
	}
	if len(all) == 0 {
		all = nil
	}
	d.next.disks = all
}

func (img *Image) yieldDisks(yield func(Record) bool) bool {
	for _, id := range slices.Sorted(maps.Keys(img.disks)) {
		if !yield(&DisksRecord{BrokerID: id, Disks: img.disks[id]}) {
			return false
		}
	}
	return true
}

func (*DisksRecord) kind() (recordType, recordVersion) { return typeDisks, 0 }

func (d *DisksRecord) appendBody(dst []byte) []byte {
	dst = binary.AppendVarint(dst, int64(d.BrokerID))
	dst = binary.AppendVarint(dst, int64(d.Aside))
	dst = binary.AppendUvarint(dst, uint64(len(d.Stamps)))
	byID := func(x, y ids.DirectoryID) int { return slices.Compare(x[:], y[:]) }
	for _, dir := range slices.SortedFunc(maps.Keys(d.Stamps), byID) {
		dst = append(dst, dir[:]...)
		dst = binary.AppendVarint(dst, d.Stamps[dir])
	}
	return dst
}

func (d *DisksRecord) readBody(r *reader, _ recordVersion) {
	const stampBytesMin = 17
	d.BrokerID = r.node()
	d.Aside = int(r.bounded(0, math.MaxInt32))
	count := r.count(stampBytesMin)
	if count > 0 {
		d.Stamps = make(map[ids.DirectoryID]int64, count)
	}
	for range count {
		dir := r.uuid()
		d.Stamps[dir] = r.bounded(1, math.MaxInt64)
	}
}
