package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// A damaged replica goes in four steps, each of which another one may follow a restart later: its log is offline (log.ErrCorrupt); the controller
// is told that it is lost, and has others lead and be in sync; what is left of the log is deleted, once another broker leads; and an
// empty one is fetched full again, and is told of, so that it may be in sync. Until another broker leads, and has answered, the damaged log stays as
// it is: the metadata has brokers lead for a while whose machines are off, and after a power cut of the whole site it may be the only log that is left.
// The first step waits while nobody else could lead; Retry takes it then.

// Damaged is told of a log that was found damaged while it is used.
func (t *Table) Damaged(tp ids.TopicPartition, cause error) {
	p, err := t.ByName([]byte(tp.Topic), tp.Partition)
	if err != nil {
		return // deleted meanwhile
	}
	if p.Log().Err() == nil && !t.canFailOver(p) {
		if t.rememberDamaged(damagedLog{p.Log(), tp, cause}) {
			t.cfg.Logger.Error("records are damaged and no other replica can take over; earlier and later records are still served. Restore the directory from a backup, or move consumers past the damaged records",
				"partition", tp.String(), "cause", cause)
		}
		return
	}
	if p.State().Metadata().OnlyCopy(t.cfg.Node) || t.cfg.Assigner == nil {
		t.cfg.Logger.Error("partition is offline: its log is damaged and there is no other replica. Restore its directory from a backup, or delete the topic", "partition", tp.String(), "cause", cause)
		return
	}
	p.Log().GiveUp(cause)
	t.reportLost(keyOf(p), tp, cause)
}

// canFailOver tells whether another replica can take over, and the controller be told.
func (t *Table) canFailOver(p *partition.Partition) bool {
	return !p.SoleCandidate() && (t.cfg.Assigner == nil || t.cfg.Assigner.Ready())
}

// damagedLog is a log that stays online though it is damaged, because no other replica could take over.
type damagedLog struct {
	log   *log.Log
	tp    ids.TopicPartition
	cause error
}

// rememberDamaged remembers a damaged log, and tells whether it was not known.
func (t *Table) rememberDamaged(d damagedLog) (first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.ContainsFunc(t.mu.damaged, func(known damagedLog) bool { return known.log == d.log }) {
		return false
	}
	t.mu.damaged = append(t.mu.damaged, d)
	return true
}

// failOverDamaged gives up the damaged logs that another replica can take over from by now.
func (t *Table) failOverDamaged() {
	t.mu.RLock()
	kept := slices.Clone(t.mu.damaged)
	t.mu.RUnlock()
	for _, d := range kept {
		p, err := t.ByName([]byte(d.tp.Topic), d.tp.Partition)
		online := err == nil && p.Log() == d.log && d.log.Err() == nil
		if online && !t.canFailOver(p) {
			continue
		}
		t.mu.Lock()
		t.mu.damaged = slices.DeleteFunc(t.mu.damaged, func(known damagedLog) bool { return known.log == d.log })
		t.mu.Unlock()
		if online {
			t.Damaged(d.tp, d.cause)
		}
	}
}

func (t *Table) reportLost(key PartitionKey, tp ids.TopicPartition, cause error) {
	t.cfg.Logger.Error("replica is offline: its log is damaged. It will be deleted and fetched again once another broker leads the partition and responds", "partition", tp.String(), "cause", cause)
	t.cfg.Assigner.Assign(key, metadata.LostDirectory)
}

// replaceable tells whether the replica here is known to be lost and another broker leads, from which it can be fetched once that answers.
func (t *Table) replaceable(local *metadata.LocalPartition) bool {
	return local.Directory(t.cfg.Node) == metadata.LostDirectory && local.Leader != ids.NoNode && local.Leader != t.cfg.Node && t.cfg.Assigner != nil && t.cfg.Followers != nil
}

// abort ends a replica whose log is damaged. The error says that there is none any more.
func (t *Table) closeReplica(p *partition.Partition, local *metadata.LocalPartition) error {
	if t.cfg.Followers != nil {
		t.cfg.Followers.Unfollow(p)
	}
	t.mu.Lock()
	known := t.mu.byID[local.TopicID]
	known.partitions[local.TP.Partition] = nil
	known.localCount--
	t.mu.Unlock()
	p.Close(kerr.KafkaStorageError)
	return kerr.KafkaStorageError
}

// deleteLost deletes what is left of a lost replica's log, once it can be fetched from another broker. Before, the log stays, and may have been restored;
// where there is none no other is made until the controller knows, which would take that for the restored one. A log in a directory that is offline is not gone.
func (t *Table) deleteLost(local *metadata.LocalPartition, img *metadata.Image) (deleted bool, err error) {
	switch {
	case !t.replaceable(local) && t.cfg.Logs.Holds(local.TP, local.TopicID):
		return false, t.checkLostLogUsable(local, img)
	case !t.replaceable(local):
		if t.cfg.Assigner != nil && !t.cfg.Logs.AnyOffline() {
			t.cfg.Assigner.Assign(PartitionKey{local.TopicID, local.TP.Partition}, metadata.GoneDirectory)
		}
		return false, fmt.Errorf("its log was damaged and is gone, and no other broker is the leader: %w", kerr.KafkaStorageError)
	case !t.cfg.Followers.LeaderResponds(local):
		return false, fmt.Errorf("its log is damaged, and is kept until the new leader, node %d, responds: %w", local.Leader, kerr.KafkaStorageError)
	}
	if err := t.cfg.Logs.Replace(local.TP); err != nil {
		return false, fmt.Errorf("delete a damaged log: %w", err)
	}
	return true, nil
}

// checkLostLogUsable returns an error where the log of a lost replica is not to be used though nobody leads. That it opens does not say that it is whole, for a start does
// not read what is below the recovery point. It has been restored where this broker was the last that led, and is all that is left where no other may have records.
func (t *Table) checkLostLogUsable(local *metadata.LocalPartition, img *metadata.Image) error {
	if local.Leader != ids.NoNode || slices.Contains(local.LastKnownELR, t.cfg.Node) || !img.Elsewhere(&local.Partition, t.cfg.Node) {
		return nil
	}
	return fmt.Errorf("its log is damaged, and the partition has no leader; start another broker of %v, or unregister those that will not return: %w", local.Replicas, kerr.KafkaStorageError)
}

// mayBeOffline tells whether the log of a replica that is not here may be in a directory that is offline: another one must not
// be made, or there would be two when the directory comes back.
func (t *Table) mayBeOffline(local *metadata.LocalPartition, img *metadata.Image) bool {
	b, ok := img.Broker(t.cfg.Node)
	if !ok || !img.KnowsDirectories() || local.Directory(t.cfg.Node) == metadata.LostDirectory {
		return false
	}
	// A replica that a move adds may have been here before, and was not deleted from a failed disk.
	return t.cfg.Logs.AnyOffline() && (!b.Holds(&local.Partition) || local.Filling(t.cfg.Node))
}

// checkMovedDirectory returns an error where a log is in a directory that is not there, and another one must not be made. The controller may still have the replica where it was
// before, and would take the next log for the whole one: it is told first.
func (t *Table) checkMovedDirectory(local *metadata.LocalPartition, img *metadata.Image) error {
	to, away := t.cfg.Logs.MovedTo(local.TP, local.TopicID)
	if !away {
		return nil
	}
	known := local.Directory(t.cfg.Node)
	report := t.cfg.Assigner != nil && img.KnowsDirectories() && known != to && known != metadata.LostDirectory && known != metadata.GoneDirectory
	if report {
		t.cfg.Assigner.Assign(PartitionKey{local.TopicID, local.TP.Partition}, to)
	}
	if report || t.cfg.Logs.AnyOffline() {
		return fmt.Errorf("its log has moved to data directory %s, which is missing: %w", to, kerr.KafkaStorageError)
	}
	return nil
}

// reportDirectory tells the controller where a replica is, if it knows it otherwise. Where it could take one for new that is not, it is told first that the known one was
// lost: what comes from there has been restored, and leads again if it was the last that led.
func (t *Table) reportDirectory(p *partition.Partition, local *metadata.LocalPartition, img *metadata.Image) {
	if t.cfg.Assigner == nil || errors.Is(p.Log().Err(), log.ErrCorrupt) {
		return
	}
	known, dir := local.Directory(t.cfg.Node), t.cfg.Logs.Directory(p.Log())
	switch {
	case known == dir:
		p.Log().CompleteDirAssignment()
		return
	case known == metadata.GoneDirectory && local.Leader == ids.NoNode && p.Log().EndOffset() > 0: // restored after all
		dir = metadata.LostDirectory
	case p.Log().DirAssignmentPending() && slices.Contains(local.LastKnownELR, t.cfg.Node) && t.directoryMissing(known, img): // moved before that disk went
		dir = metadata.LostDirectory
	}
	t.cfg.Assigner.Assign(keyOf(p), dir)
}

// directoryMissing tells whether a directory of this broker has not come back.
func (t *Table) directoryMissing(dir ids.DirectoryID, img *metadata.Image) bool {
	b, ok := img.Broker(t.cfg.Node)
	return ok && !dir.Reserved() && !slices.Contains(b.Dirs, dir)
}

// logDataLoss is called for a replica that starts with a new, empty log. It logs an error if that
// log replaces the partition's only copy.
func (t *Table) logDataLoss(local *metadata.LocalPartition, img *metadata.Image) {
	before := local.Directory(t.cfg.Node)
	if local.OnlyCopy(t.cfg.Node) && (before == metadata.GoneDirectory || t.directoryMissing(before, img)) {
		t.cfg.Logger.Error("the partition is offline, and its records are lost unless the log of its only replica comes back. If a disk is not mounted, stop the broker and mount it; "+
			"otherwise restore from a backup, or restart it empty with moldau partition leader --unclean and reset the offsets of its consumer groups",
			"partition", local.TP.String(), "directory_id", before.String())
	}
}

// Moved tells the controller of a replica that is in another directory now.
func (t *Table) Moved(p *partition.Partition) {
	if t.cfg.Assigner == nil {
		return
	}
	if !t.cfg.Assigner.Ready() {
		p.Log().CompleteDirAssignment() // the cluster does not want to know
	}
	t.cfg.Assigner.Assign(keyOf(p), t.cfg.Logs.Directory(p.Log()))
}
