package replica

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// A damaged replica is replaced in four steps. The broker may restart between any two of them.
//
//  1. The log goes offline with segment.ErrCorrupt. If no other replica could take over, this step is
//     postponed, and Retry takes it later.
//  2. The replica is reported as lost, so the controller removes it from the ISR and elects another
//     leader.
//  3. Once the new leader has responded to a request, the damaged log is deleted.
//  4. An empty log is created and refetched. Its directory is reported, so that it can rejoin the
//     ISR.
//
// Step 3 waits for a response because the metadata can name a leader whose machine is down. After a
// site-wide power failure, the damaged log may be the only one left.

// Damaged handles a log that was found to be corrupt while in use.
func (t *Table) Damaged(tp ids.TopicPartition, cause error) {
	p, err := t.ByName([]byte(tp.Topic), tp.Partition)
	if err != nil {
		return // deleted meanwhile
	}
	if p.Log().Err() == nil && !t.canFailOver(p) {
		if t.rememberDamaged(damagedLog{log: p.Log(), tp: tp, cause: cause}) {
			t.cfg.Logger.Error("records are damaged and no other replica can take over; earlier and later records are still served. Restore the directory from a backup (docs/operate/backup.md#damaged-files), or move consumers past the damaged records",
				"partition", tp.String(), "cause", cause)
		}
		return
	}
	if p.State().Metadata().OnlyCopy(t.cfg.Node) || t.cfg.Assigner == nil {
		t.cfg.Logger.Error("partition is offline: its log is damaged and there is no other replica. Restore its directory from a backup (docs/operate/backup.md#damaged-files), or delete the topic",
			"partition", tp.String(), "cause", cause)
		return
	}
	p.Log().TakeOffline(cause)
	t.reportLost(keyOf(p), tp, cause)
}

// canFailOver reports whether another replica can take over, and the controller can be notified.
func (t *Table) canFailOver(p *partition.Partition) bool {
	return !p.SoleCandidate() && (t.cfg.Assigner == nil || t.cfg.Assigner.Ready())
}

// damagedLog is a damaged log that stays online because no other replica could take over.
type damagedLog struct {
	log   *log.Log
	tp    ids.TopicPartition
	cause error
}

// rememberDamaged records a damaged log, and reports whether it is new.
func (t *Table) rememberDamaged(d damagedLog) (first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.ContainsFunc(t.mu.damaged, func(known damagedLog) bool { return known.log == d.log }) {
		return false
	}
	t.mu.damaged = append(t.mu.damaged, d)
	return true
}

// failOverDamaged takes the damaged logs offline for which another replica can now take over.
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
	t.cfg.Logger.Error("replica is offline: its log is damaged. It will be deleted and fetched again once another broker leads the partition and responds",
		"partition", tp.String(), "cause", cause)
	t.cfg.Assigner.Assign(key, metadata.LostDirectory)
}

// replaceable reports whether the metadata marks the local replica as lost, and another broker is
// the leader from which it can be refetched.
func (t *Table) replaceable(local *metadata.LocalPartition) bool {
	return local.Directory(t.cfg.Node) == metadata.LostDirectory &&
		local.Leader != ids.NoNode && local.Leader != t.cfg.Node &&
		t.cfg.Assigner != nil && t.cfg.Followers != nil
}

// closeReplica removes a replica from the table and closes it, leaving its log on disk. It always
// returns KAFKA_STORAGE_ERROR.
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

// deleteLost deletes the log of a lost replica once it can be refetched from another broker. Until
// then the log is kept, since the operator may have restored it. If there is no log, it is reported
// as gone, and no new one is created before the controller knows: the controller would mistake that
// for the restored log. A log that may be in an offline directory is not reported as gone.
func (t *Table) deleteLost(local *metadata.LocalPartition, img *metadata.Image) (deleted bool, err error) {
	switch {
	case !t.replaceable(local) && t.cfg.Logs.Holds(local.TP, local.TopicID):
		return false, t.checkLostLogUsable(local, img)
	case !t.replaceable(local):
		if t.cfg.Assigner != nil && !t.cfg.Logs.AnyOffline() {
			t.cfg.Assigner.Assign(PartitionKey{
				Topic:     local.TopicID,
				Partition: local.TP.Partition,
			}, metadata.GoneDirectory)
		}
		return false, fmt.Errorf("its log was damaged and is gone, and no other broker is the leader: %w",
			kerr.KafkaStorageError)
	case !t.cfg.Followers.LeaderResponds(local):
		return false, fmt.Errorf("its log is damaged, and is kept until the new leader, node %d, responds: %w",
			local.Leader, kerr.KafkaStorageError)
	}
	if err := t.cfg.Logs.Replace(local.TP); err != nil {
		return false, fmt.Errorf("delete a damaged log: %w", err)
	}
	return true, nil
}

// checkLostLogUsable returns an error if the log of a lost replica must not be used although the
// partition has no leader. A log that opens is not necessarily intact, because startup does not
// read below the recovery point. It is used if this broker was the last leader, in which case it is
// assumed to be restored, or if no other replica can have records.
func (t *Table) checkLostLogUsable(local *metadata.LocalPartition, img *metadata.Image) error {
	if local.Leader != ids.NoNode || slices.Contains(local.LastKnownELR, t.cfg.Node) || !img.Elsewhere(&local.Partition, t.cfg.Node) {
		return nil
	}
	return fmt.Errorf("its log is damaged, and the partition has no leader; start another broker of %v, or unregister those that will not return: %w",
		local.Replicas, kerr.KafkaStorageError)
}
