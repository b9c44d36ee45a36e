package custody

import (
	"fmt"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// Fate is what becomes of a replica that the metadata does not give its broker.
type Fate int

const (
	// Keep leaves the directory as it is. Somebody may have copied it there to adopt it.
	Keep Fate = iota
	// SetAside renames the directory and reports it, until an operator restores or discards it.
	SetAside
	// Delete erases it.
	Delete
	// Retain keeps it for an undelete.
	Retain
)

// Fate decides on a replica that was on disk when the broker started, and that img does not give
// the broker. Records are deleted only if img descends from metadata that did give it the replica:
// then the deletion or the move was decided later. reason is for SetAside.
func (a *Assessment) Fate(img *metadata.Image, r log.Replica) (fate Fate, reason string) {
	_, topicKnown := img.TopicByID(r.TopicID)
	p, partitionKnown := partitionOf(img, r)
	proven := !a.Report.RolledBack && a.superseded.Has(r.TopicID, r.Partition) && !a.Unverified.Has(r.TopicID, r.Partition)
	_, retained := img.RetainedTopic(r.TopicID)
	switch {
	case r.TopicID.IsZero():
		return Keep, ""
	case retained && !a.Report.RolledBack && !a.Unverified.Has(r.TopicID, r.Partition):
		return Retain, ""
	case proven && partitionKnown && p.Leader == ids.NoNode:
		return Keep, "" // it may be all that is left of the partition
	case proven:
		return Delete, ""
	case !topicKnown && !a.Report.RolledBack && !a.held.Has(r.TopicID, r.Partition):
		return Keep, ""
	case r.Empty:
		return Delete, ""
	case partitionKnown:
		return SetAside, a.because(fmt.Sprintf("the metadata has the partition on brokers %v", p.Replicas))
	case topicKnown:
		return SetAside, a.because("its topic has fewer partitions in the metadata")
	}
	return SetAside, a.because("the metadata does not have its topic")
}

// Displaced is Fate for a replica whose directory name a partition of another topic id needs. It cannot be kept in place.
func (a *Assessment) Displaced(img *metadata.Image, r log.Replica) (fate Fate, reason string) {
	switch fate, _ := a.Fate(img, r); {
	case fate == Retain:
		return Retain, ""
	case fate == Delete || r.Empty:
		return Delete, ""
	}
	return SetAside, a.because("the metadata has another topic of its name")
}

func (a *Assessment) because(what string) string {
	if a.Report.RolledBack {
		return what + ", and was rolled back to an older state"
	}
	return what + ", and is not known to be newer than this replica"
}
