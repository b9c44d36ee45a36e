package custody

import (
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// LostCopies are partitions of a retained topic that count on a broker's copies, which it does not have.
type LostCopies struct {
	TopicID ids.TopicID `json:"topic_id"`
	// DeletedMs tells this deletion from a later one of the same topic.
	DeletedMs  int64   `json:"deleted_ms"`
	Partitions []int32 `json:"partitions"` // sorted
}

// FindLostCopies compares the retained logs of a broker with the copies that img counts on.
func FindLostCopies(img *metadata.Image, node ids.NodeID, retained []log.Retained) (all []LostCopies) {
	have := make(map[log.Retained]bool, len(retained))
	for _, r := range retained {
		have[r] = true
	}
	for t := range img.RetainedTopics() {
		lost := LostCopies{TopicID: t.ID, DeletedMs: t.DeletedMs}
		for i := range t.Partitions {
			if t.Partitions[i].Keeps(node) && !have[log.Retained{TopicID: t.ID, Partition: int32(i)}] {
				lost.Partitions = append(lost.Partitions, int32(i))
			}
		}
		if len(lost.Partitions) > 0 {
			all = append(all, lost)
		}
	}
	return all
}

// assessRetained must follow findStale. A copy on an old disk may be that of an earlier deletion.
func (a *Assessment) assessRetained(img *metadata.Image, disks Disks) {
	for _, lost := range FindLostCopies(img, disks.Node, disks.Retained) {
		if a.Report.Unretained == nil {
			a.Report.Unretained = Set{}
		}
		a.Report.Unretained[lost.TopicID] = lost.Partitions
	}
	if len(a.StaleDirs) == 0 {
		return
	}
	for t := range img.RetainedTopics() {
		for i, p := range t.Partitions {
			if p.Keeps(disks.Node) && a.mayBeStale(p.Directory(disks.Node)) {
				a.Report.Incomplete.Add(t.ID, int32(i))
			}
		}
	}
}
