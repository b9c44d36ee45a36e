package replica

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/segment"
)

// errUnverified is the error of a replica that is not served until it has been compared with its
// leader.
var errUnverified = fmt.Errorf("its log is being compared with the leader's: %w", kerr.KafkaStorageError)

// SetAssessment sets the result of comparing the disks with the metadata at startup, which says how
// far the metadata can be trusted. It must be called before the first Apply.
func (t *Table) SetAssessment(a *custody.Assessment) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.assessment = a
	t.mu.unverified = a.Unverified.Clone()
}

func (t *Table) assessment() *custody.Assessment {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.mu.assessment
}

// Unverified returns the replicas that have yet to be compared with a leader.
func (t *Table) Unverified() custody.Set {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.mu.unverified.Clone()
}

func (t *Table) isUnverified(local *metadata.LocalPartition) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.mu.unverified.Has(local.TopicID, local.TP.Partition)
}

func (t *Table) setUnverified(topic ids.TopicID, partition int32, unverified bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if unverified {
		t.mu.unverified.Add(topic, partition)
	} else {
		t.mu.unverified.Remove(topic, partition)
	}
}

// verify keeps a replica that may be newer than its leader from following. Following would truncate
// it or, if a leader epoch was reused, extend it with unrelated records. If the leader has the
// replica's last batch, the replica may follow. Otherwise its log is set aside, and it is
// refetched.
func (t *Table) verify(local *metadata.LocalPartition) error {
	if local.Directory(t.cfg.Node) == metadata.SupersededDirectory {
		t.setUnverified(local.TopicID, local.TP.Partition, true)
	}
	if local.Leader == ids.NoNode || !t.isUnverified(local) {
		return nil
	}
	switch r, ok := t.cfg.Logs.Replica(local.TP); {
	case !ok || r.TopicID != local.TopicID || r.Empty:
	case local.Leader != t.cfg.Node:
		t.suspend(local)
		if err := t.compare(local, r); err != nil {
			return err
		}
	case r.LeaderEpoch > local.LeaderEpoch:
		t.suspend(local)
		return fmt.Errorf("its log has leader epoch %d, but the metadata is at epoch %d; upgrade the controllers, and restart this broker",
			r.LeaderEpoch, local.LeaderEpoch)
	}
	t.setUnverified(local.TopicID, local.TP.Partition, false)
	return nil
}

func (t *Table) compare(local *metadata.LocalPartition, r log.Replica) error {
	l := t.cfg.Logs.Log(local.TP)
	if l == nil {
		return t.setAside(r, "its log is damaged, and may be newer than the leader's")
	}
	last := l.EndOffset() - 1
	header, err := l.BatchHeader(last)
	if errors.Is(err, segment.ErrCorrupt) {
		return t.setAside(r, "its log is damaged, and may be newer than the leader's")
	}
	if err != nil {
		return err
	}
	switch has, responded := t.cfg.Followers.HasBatch(local, last, header); {
	case !responded:
		return errUnverified
	case !has:
		return t.setAside(r, fmt.Sprintf("it has records that the leader, broker %d, does not have", local.Leader))
	}
	return nil
}

// setAsideRejected sets aside and refetches the replicas that have committed records which their
// leaders lack.
func (t *Table) setAsideRejected(img *metadata.Image) {
	for _, p := range t.all() {
		if !p.TruncationRejected() {
			continue
		}
		tp := p.TopicPartition()
		state, assigned := img.Partition(tp)
		r, held := t.cfg.Logs.Replica(tp)
		if !assigned || !held {
			continue
		}
		local := &metadata.LocalPartition{TP: tp, TopicID: p.TopicID(), Partition: *state}
		t.suspend(local)
		if err := t.setAside(r, fmt.Sprintf("it has committed records that the leader, broker %d, does not have", local.Leader)); err != nil {
			t.recordFailure(local, err)
			continue
		}
		t.applyState(local, img)
	}
}

// suspend takes a partition out of service, if it is served, and leaves its log unchanged.
func (t *Table) suspend(local *metadata.LocalPartition) {
	if p, err := t.ByID(local.TopicID, local.TP.Partition); err == nil {
		_ = t.closeReplica(p, local) // the error only says that the replica is now offline
	}
}

func (t *Table) setAside(r log.Replica, reason string) error {
	return t.cfg.Logs.SetAside(r.TopicPartition, t.assessment().Partitions(r.TopicID), reason)
}

// Dispose keeps, sets aside or deletes a log that was on disk at startup and that img does not
// assign to this broker. It returns what it did, and must not run concurrently with Apply.
func (t *Table) Dispose(r log.Replica, img *metadata.Image) (custody.Fate, error) {
	fate, reason := t.assessment().Fate(img, r)
	if fate == custody.Retain {
		return fate, t.retain(r.TopicPartition, r.TopicID, img)
	}
	return fate, t.applyFate(r, fate, reason)
}

// displace removes a log with another topic id that occupies the partition's directory name.
func (t *Table) displace(local *metadata.LocalPartition, img *metadata.Image) error {
	r, ok := t.cfg.Logs.Replica(local.TP)
	if !ok || t.cfg.Logs.Holds(local.TP, local.TopicID) {
		return nil
	}
	fate, reason := t.assessment().Displaced(img, r)
	if fate == custody.Retain {
		return t.retain(r.TopicPartition, r.TopicID, img)
	}
	if r.TopicID.IsZero() {
		fate = custody.Delete // Power was lost before any of it was fsynced. See Logs.Holds.
	}
	if err := t.applyFate(r, fate, reason); err != nil {
		return fmt.Errorf("remove the log of topic id %s, whose name now belongs to topic id %s: %w",
			r.TopicID, local.TopicID, err)
	}
	return nil
}

func (t *Table) applyFate(r log.Replica, fate custody.Fate, reason string) (err error) {
	switch fate {
	case custody.Keep:
		return nil
	case custody.SetAside:
		err = t.setAside(r, reason)
	case custody.Delete:
		err = t.cfg.Logs.Delete(r.TopicPartition)
	}
	if err == nil {
		t.setUnverified(r.TopicID, r.Partition, false)
	}
	return err
}

// drop removes the log of a replica that is no longer assigned to this broker. An unverified log
// that was reassigned is set aside instead: it may have records that no leader has.
func (t *Table) drop(gone *metadata.LocalPartition, img *metadata.Image) error {
	_, moved := img.TopicByID(gone.TopicID)
	if r, ok := t.cfg.Logs.Replica(gone.TP); ok && moved && !r.Empty && t.isUnverified(gone) {
		return t.applyFate(r, custody.SetAside, "it was moved away before it could be compared with the leader's log")
	}
	if _, retained := img.RetainedTopic(gone.TopicID); retained && !t.isUnverified(gone) {
		return t.retain(gone.TP, gone.TopicID, img)
	}
	t.setUnverified(gone.TopicID, gone.TP.Partition, false)
	return t.cfg.Logs.Delete(gone.TP)
}

// Swap replaces the log of a leaderless partition with the one that bringBack puts in its place.
// The old log is set aside, unless it is empty. Swap must not run concurrently with Apply.
func (t *Table) Swap(local *metadata.LocalPartition, img *metadata.Image, bringBack func() error) error {
	t.suspend(local)
	defer t.applyState(local, img)
	if r, ok := t.cfg.Logs.Replica(local.TP); ok {
		fate := custody.SetAside
		if r.Empty {
			fate = custody.Delete
		}
		if err := t.applyFate(r, fate, "a restore has taken its place"); err != nil {
			return err
		}
	}
	t.setUnverified(local.TopicID, local.TP.Partition, true) // in case another broker is elected
	return bringBack()
}
