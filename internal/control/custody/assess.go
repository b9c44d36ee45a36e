package custody

import (
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// Disks is what a broker finds when it starts.
type Disks struct {
	Node ids.NodeID
	// Ledgers are those of the data directories that are online and have one.
	Ledgers  map[ids.DirectoryID]*Ledger
	Replicas []log.Replica
	Retained []log.Retained
	// Missing are the partitions that had synced records in a data directory, and have no directory there.
	Missing map[ids.TopicPartition]ids.DirectoryID
}

// Assessment is the result of comparing a broker's disks with the metadata. It does not change.
// The zero Assessment proves nothing, so it lets no records be deleted.
type Assessment struct {
	Report Report
	// Unverified are the replicas that may hold records which their leader lacks, under leader epochs
	// that were given out twice. Epochs cannot tell where such a log diverges.
	Unverified Set
	// StaleDirs are the data directories that are older than the broker's last registration, stamp or controlled shutdown.
	StaleDirs []ids.DirectoryID

	held       Set // by any ledger
	superseded Set // by a ledger from which the metadata descends
	partitions map[ids.TopicID]int32
}

// Assess compares the disks of a broker that has not registered yet with metadata that holds
// everything committed so far.
func Assess(img *metadata.Image, disks Disks) *Assessment {
	a := &Assessment{
		Report:     Report{Incomplete: Set{}},
		Unverified: Set{},
		held:       Set{},
		superseded: Set{},
		partitions: map[ids.TopicID]int32{},
	}
	for _, l := range disks.Ledgers {
		a.addLedger(img, l)
	}
	for _, r := range disks.Replicas {
		a.addReplica(img, r)
	}
	if a.Report.RolledBack {
		a.doubtReplicas(disks)
		a.findMissing(img, disks)
	}
	a.findStale(img, disks)
	a.findRemoved(img, disks)
	a.assessRetained(img, disks)
	return a
}

func (a *Assessment) addLedger(img *metadata.Image, l *Ledger) {
	lineage := img.Lineage(l.Position)
	a.Report.RolledBack = a.Report.RolledBack || lineage == metadata.Diverged
	a.Report.Returning = true
	a.Report.LeaderEpoch = max(a.Report.LeaderEpoch, l.LeaderEpoch)
	a.Report.NextProducerID = max(a.Report.NextProducerID, l.NextProducerID)
	addAll(a.held, l.Replicas)
	addAll(a.Unverified, l.Unverified)
	if lineage == metadata.Descends {
		addAll(a.superseded, l.Replicas)
	}
	for topic, count := range l.Partitions {
		a.partitions[topic] = max(a.partitions[topic], count)
	}
}

func addAll(to, from Set) {
	for topic, partitions := range from {
		for _, p := range partitions {
			to.Add(topic, p)
		}
	}
}

// addReplica finds a rollback that no ledger shows: the log has an epoch that the metadata never began.
func (a *Assessment) addReplica(img *metadata.Image, r log.Replica) {
	if p, ok := partitionOf(img, r); ok && r.LeaderEpoch > p.LeaderEpoch {
		a.Report.RolledBack = true
		a.Report.LeaderEpoch = max(a.Report.LeaderEpoch, r.LeaderEpoch)
	}
}

func (a *Assessment) doubtReplicas(disks Disks) {
	for _, r := range disks.Replicas {
		if !r.Empty && !r.TopicID.IsZero() {
			a.Unverified.Add(r.TopicID, r.Partition)
		}
	}
}

// findMissing finds the replicas that the broker has deleted on decisions which the metadata has lost.
func (a *Assessment) findMissing(img *metadata.Image, disks Disks) {
	newest := newestLedger(disks.Ledgers)
	if newest == nil {
		return // a partition without records has no directory either
	}
	eachReplica(img, disks.Node, func(t *metadata.Topic, number int32) {
		if !newest.Replicas.Has(t.ID, number) && !a.Unverified.Has(t.ID, number) {
			a.Report.Incomplete.Add(t.ID, number)
		}
	})
}

func newestLedger(ledgers map[ids.DirectoryID]*Ledger) (newest *Ledger) {
	for _, l := range ledgers {
		if newest == nil || l.isAfter(newest) {
			newest = l
		}
	}
	return newest
}

// findRemoved finds the replicas whose directories have gone behind the broker's back.
func (a *Assessment) findRemoved(img *metadata.Image, disks Disks) {
	for tp, dir := range disks.Missing {
		t, ok := img.Topic(tp.Topic)
		if !ok || int(tp.Partition) >= len(t.Partitions) || !slices.Contains(t.Partitions[tp.Partition].Replicas, disks.Node) {
			continue
		}
		if len(disks.Ledgers) > 0 && !a.held.Has(t.ID, tp.Partition) {
			continue // the records were those of an earlier topic of the name
		}
		if known := t.Partitions[tp.Partition].Directory(disks.Node); known == dir || known == metadata.UnassignedDirectory {
			a.Report.Incomplete.Add(t.ID, tp.Partition)
		}
	}
}

// predates reports whether the controller has seen a step of a broker that is announced in the
// ledger beforehand, and that the ledger of a directory lacks.
func predates(l *Ledger, dir ids.DirectoryID, b *metadata.Broker, stamp int64) bool {
	if !slices.Contains(l.Incarnations, b.Incarnation) {
		return true
	}
	if stamp > 0 && (l.Incarnations[0] != b.Incarnation || l.Stamp < stamp) {
		return true
	}
	return b.InControlledShutdown && l.Stopping != b.Incarnation && !slices.Contains(b.OfflineDirs, dir)
}

// findStale finds the directories that are old copies. Their replicas lack whatever was acknowledged since.
func (a *Assessment) findStale(img *metadata.Image, disks Disks) {
	before, ok := img.Broker(disks.Node)
	if !ok {
		return
	}
	for _, dir := range before.Dirs {
		l := disks.Ledgers[dir]
		if l != nil && img.Lineage(l.Position) == metadata.Descends && predates(l, dir, before, img.Disks(disks.Node).Stamps[dir]) {
			a.StaleDirs = append(a.StaleDirs, dir)
		}
	}
	if len(a.StaleDirs) == 0 {
		return
	}
	eachReplica(img, disks.Node, func(t *metadata.Topic, number int32) {
		if a.mayBeStale(t.Partitions[number].Directory(disks.Node)) {
			a.Report.Incomplete.Add(t.ID, number)
		}
	})
}

// mayBeStale reports whether a replica that the metadata has in dir may be in one of StaleDirs.
func (a *Assessment) mayBeStale(dir ids.DirectoryID) bool {
	return slices.Contains(a.StaleDirs, dir) || dir == metadata.UnassignedDirectory || dir == metadata.RetainedDirectory
}

func eachReplica(img *metadata.Image, node ids.NodeID, visit func(t *metadata.Topic, number int32)) {
	for t := range img.Topics() {
		for i := range t.Partitions {
			if slices.Contains(t.Partitions[i].Replicas, node) {
				visit(t, int32(i))
			}
		}
	}
}

func partitionOf(img *metadata.Image, r log.Replica) (*metadata.Partition, bool) {
	t, ok := img.TopicByID(r.TopicID)
	if !ok || int(r.Partition) >= len(t.Partitions) {
		return nil, false
	}
	return t.Partitions[r.Partition], true
}

// Partitions returns how many partitions a topic had when the broker last ran, or 0 if that is not known.
func (a *Assessment) Partitions(topic ids.TopicID) int32 { return a.partitions[topic] }
