package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
)

// mayBeOffline reports whether the log of a missing replica may be in an offline directory.
// Creating another would then leave two logs when the directory comes back.
func (t *Table) mayBeOffline(local *metadata.LocalPartition, img *metadata.Image) bool {
	b, ok := img.Broker(t.cfg.Node)
	if !ok || !img.KnowsDirectories() || local.Directory(t.cfg.Node) == metadata.LostDirectory {
		return false
	}
	// A replica that a reassignment adds may have been here before, and still be on a failed disk.
	return t.cfg.Logs.AnyOffline() && (!b.Holds(&local.Partition) || local.Filling(t.cfg.Node))
}

// checkMovedDirectory returns an error if the log has moved to a directory that is now missing, and
// no new log may be created. If the controller still has the replica in its old directory, it would
// take a new log there for the complete one, so the move is reported first.
func (t *Table) checkMovedDirectory(local *metadata.LocalPartition, img *metadata.Image) error {
	to, away := t.cfg.Logs.MovedTo(local.TP, local.TopicID)
	if !away {
		return nil
	}
	known := local.Directory(t.cfg.Node)
	report := t.cfg.Assigner != nil && img.KnowsDirectories() &&
		known != to && known != metadata.LostDirectory && known != metadata.GoneDirectory
	if report {
		t.cfg.Assigner.Assign(PartitionKey{Topic: local.TopicID, Partition: local.TP.Partition}, to)
	}
	if report || t.cfg.Logs.AnyOffline() {
		return fmt.Errorf("its log has moved to data directory %s, which is missing: %w",
			to, kerr.KafkaStorageError)
	}
	return nil
}

// reportDirectory reports a replica's directory if the metadata has a different one. If the
// controller could mistake a replica with records for a new one, the old one is first reported as
// lost. The controller treats a replica that returns from that state as restored, and elects it if
// it was the last leader.
func (t *Table) reportDirectory(p *partition.Partition, local *metadata.LocalPartition, img *metadata.Image) {
	if t.cfg.Assigner == nil || errors.Is(p.Log().Err(), segment.ErrCorrupt) {
		return
	}
	known := local.Directory(t.cfg.Node)
	dir := t.cfg.Logs.Directory(p.Log())
	switch {
	case known == dir:
		p.Log().CompleteDirAssignment()
		return
	case known == metadata.GoneDirectory && local.Leader == ids.NoNode && p.Log().EndOffset() > 0:
		// it was restored after all
		dir = metadata.LostDirectory
	case p.Log().DirAssignmentPending() && slices.Contains(local.LastKnownELR, t.cfg.Node) && t.directoryMissing(known, img):
		// It moved before the old disk failed.
		dir = metadata.LostDirectory
	}
	t.cfg.Assigner.Assign(keyOf(p), dir)
}

// directoryMissing reports whether this broker has registered without one of its former
// directories.
func (t *Table) directoryMissing(dir ids.DirectoryID, img *metadata.Image) bool {
	b, ok := img.Broker(t.cfg.Node)
	return ok && !dir.Reserved() && !slices.Contains(b.Dirs, dir)
}

// logDataLoss is called for a replica that starts with a new, empty log. It logs an error if that
// log replaces the partition's only copy.
func (t *Table) logDataLoss(local *metadata.LocalPartition, img *metadata.Image) {
	before := local.Directory(t.cfg.Node)
	if !local.OnlyCopy(t.cfg.Node) || before != metadata.GoneDirectory && !t.directoryMissing(before, img) {
		return
	}
	logger := t.cfg.Logger.With("partition", local.TP.String(), "directory_id", before.String())
	if remote, _ := img.RemoteLog(local.TopicID, local.TP.Partition); remote.Start < remote.ServedEnd() {
		logger.Error("the partition is offline, and its records that were not uploaded are lost unless the log of its only replica comes back. If a disk is not mounted, stop the broker and mount it; "+
			"otherwise restart it at the end of its remote log with moldau partition leader --unclean, and reset the consumer groups that are beyond that end",
			"remote_end", remote.End)
		return
	}
	logger.Error("the partition is offline, and its records are lost unless the log of its only replica comes back. If a disk is not mounted, stop the broker and mount it; " +
		"otherwise restore from a backup (docs/operate/backup.md#damaged-files), or restart it empty with moldau partition leader --unclean and reset the offsets of its consumer groups")
}

// Moved reports the new directory of a replica that has moved.
func (t *Table) Moved(p *partition.Partition) {
	if t.cfg.Assigner == nil {
		return
	}
	if !t.cfg.Assigner.Ready() {
		p.Log().CompleteDirAssignment() // the cluster does not track directories
	}
	t.cfg.Assigner.Assign(keyOf(p), t.cfg.Logs.Directory(p.Log()))
}
