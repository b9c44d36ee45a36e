package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/aside"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// alterAside restores or discards a set-aside replica, and returns what is left for the operator to do.
func (b *brokerRole) alterAside(ctx context.Context, cmd aside.Command) (advice string, err error) {
	if !b.altersAside.CompareAndSwap(false, true) {
		return "", fmt.Errorf("broker %d is restoring or discarding another replica; try again: %w", b.cfg.NodeID, kerr.ReassignmentInProgress)
	}
	defer b.altersAside.Store(false)
	r, err := b.store.FindAside(cmd.Name)
	switch {
	case errors.Is(err, log.ErrNotAside):
		err = fmt.Errorf("%w: %w", err, kerr.ResourceNotFound)
	case err != nil:
	case cmd.Action == aside.Discard:
		err = b.store.Discard(r.Name)
	case cmd.Action == aside.Restore:
		advice, err = b.restore(ctx, r)
	default:
		err = fmt.Errorf("unknown action %q: %w", cmd.Action, kerr.InvalidRequest)
	}
	if err == nil {
		b.deps.Logger.Warn("an operator has dealt with a set-aside replica", "action", cmd.Action, "name", r.Name, "dir", r.Dir)
	}
	return advice, err
}

// restore makes a set-aside replica the leader of its partition. The other replicas compare their logs
// with it, and set theirs aside if they have records that it lacks.
func (b *brokerRole) restore(ctx context.Context, r aside.Replica) (advice string, err error) {
	if r.TopicID.IsZero() {
		return "", fmt.Errorf("%s has no readable partition.metadata, so its topic is not known: %w", r.Name, kerr.InvalidRequest)
	}
	before := b.metadata.Image()
	if remote, _ := before.RemoteLog(r.TopicID, r.Partition); remote.Start < remote.ServedEnd() && r.EndOffset >= 0 && r.EndOffset < remote.End {
		return "", fmt.Errorf("%s ends at offset %d, but the bucket has the partition up to offset %d, so as the leader it would discard its records; "+
			"if the partition is offline, moldau partition leader --unclean continues from the bucket: %w", r.Name, r.EndOffset, remote.End, kerr.PolicyViolation)
	}
	step := custody.Restore{Topic: r.Topic, TopicID: r.TopicID, Partition: r.Partition, Partitions: r.Partitions, Configs: b.cfg.AdoptedTopicConfigs(r.Topic)}
	if err := b.askRestore(ctx, step); err != nil {
		return "", err
	}
	l, err := b.swap(r, func() error { return b.store.RestoreAside(r.Name) })
	if err == nil && l == nil {
		err = kerr.KafkaStorageError
	}
	if err != nil {
		return "", fmt.Errorf("the partition is offline, and the replica could not be put in place; run the command again: %w", err)
	}
	if continues, err := l.ContinuesRemote(); l.Remote().Attached && (err != nil || !continues) {
		_, undoErr := b.swap(r, func() error { return nil })
		return "", fmt.Errorf("the replica does not continue the records in the bucket, so as the leader it would discard its own; the partition is "+
			"offline: restore another replica from moldau partition aside ls, or run moldau partition leader --unclean: %w",
			errors.Join(err, undoErr, kerr.PolicyViolation))
	}
	step.Elect = true
	step.Directory = b.store.Directory(l)
	step.LeaderEpoch = l.LatestEpoch()
	step.NextProducerID = nextProducerID(l)
	if err := b.askRestore(ctx, step); err != nil {
		_, _ = b.swap(r, func() error { return nil }) // fails if the election has taken place after all
		return "", fmt.Errorf("the replica may not have been elected; if moldau partition aside ls lists it again, restore it again: %w", err)
	}
	return b.restoreAdvice(before, r), nil
}

// askRestore returns once this broker has applied the controller's decision.
func (b *brokerRole) askRestore(ctx context.Context, step custody.Restore) error {
	req := kmsg.NewPtrAssignReplicasToDirsRequest()
	req.BrokerID, req.BrokerEpoch = int32(b.cfg.NodeID), b.metadata.epoch.Load()
	custody.RestoreField.Set(&req.UnknownTags, step)
	resp := b.forward.Do(ctx, controller.Caller{Broker: b.cfg.NodeID}, req).(*kmsg.AssignReplicasToDirsResponse)
	message, err := custody.RefusalField.Get(&resp.UnknownTags)
	switch refusal := kerr.ErrorForCode(resp.ErrorCode); {
	case err != nil:
		return err
	case refusal != nil && message != nil:
		return fmt.Errorf("%s: %w", *message, refusal)
	case refusal != nil:
		return fmt.Errorf("the controller did not decide: %w", refusal)
	case message == nil:
		return fmt.Errorf("the active controller's release cannot restore replicas; upgrade every node: %w", kerr.UnsupportedVersion)
	}
	return b.quorum.ReadIndex(ctx)
}

// swap replaces the log of r's partition, which must have no leader, and returns the new one: see replica.Table.Swap.
func (b *brokerRole) swap(r aside.Replica, bringBack func() error) (*log.Log, error) {
	b.metadata.applying.Lock()
	defer b.metadata.applying.Unlock()
	img, tp := b.metadata.pendingImage.Load(), ids.TopicPartition{Topic: r.Topic, Partition: r.Partition}
	t, known := img.TopicByID(r.TopicID)
	p, _ := img.Partition(tp)
	if !known || p == nil || p.Leader != ids.NoNode || !slices.Contains(p.Replicas, b.cfg.NodeID) {
		return nil, fmt.Errorf("the partition has changed meanwhile: %w", kerr.ReassignmentInProgress)
	}
	local := &metadata.LocalPartition{TP: tp, TopicID: t.ID, Partition: *p}
	err := b.table.Swap(local, img, bringBack)
	return b.store.Log(tp), err
}

func (b *brokerRole) restoreAdvice(before *metadata.Image, r aside.Replica) string {
	t, existed := before.TopicByID(r.TopicID)
	switch {
	case !existed && r.Topic != config.OffsetsTopic && r.Topic != config.TransactionsTopic:
		return "The topic was created again with one replica and unlimited retention; set its configs and replication factor with moldau topic alter."
	case !existed || int(r.Partition) >= len(t.Partitions):
		return "The partition was created again with one replica; add more with moldau topic alter -r."
	case !slices.Contains(t.Partitions[r.Partition].Replicas, b.cfg.NodeID):
		return fmt.Sprintf("Broker %d was added to the replicas %v; remove one with moldau partition move.", b.cfg.NodeID, t.Partitions[r.Partition].Replicas)
	}
	return ""
}
