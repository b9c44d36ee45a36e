package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/log"
)

// Adopted is a topic that Adopt registered.
type Adopted struct {
	Topic      string
	ID         ids.TopicID
	Partitions int
	Configs    map[string]string
}

// Adopt registers the partition directories in dir, one of the node's data directories,
// that belong to no topic: somebody copied them there from a stopped Kafka. The node must not
// run; it is started without listeners for as long as that takes.
func Adopt(ctx context.Context, cfg *config.Broker, deps Deps, dir string) ([]Adopted, error) {
	b, err := New(cfg, deps)
	if err != nil {
		return nil, err
	}
	adopted, err := b.adopt(ctx, dir)
	return adopted, errors.Join(err, b.Stop(context.WithoutCancel(ctx)))
}

func (b *Broker) adopt(ctx context.Context, dir string) ([]Adopted, error) {
	ctx, b.giveUp = context.WithCancelCause(ctx)
	defer b.giveUp(nil)
	if !b.cfg.Lone() {
		why := "process.roles is " + b.cfg.Roles.String()
		switch {
		case len(b.cfg.Voters) > 1:
			why = fmt.Sprintf("controller.quorum.voters names %d nodes", len(b.cfg.Voters))
		case b.cfg.Join || b.cfg.OpenToNodes:
			why = "controller.quorum.join or controller.listener.enable is set"
		}
		return nil, fmt.Errorf("topics can only be adopted on a single-node cluster, but %s; for a multi-node cluster, use Apache Kafka's MirrorMaker 2", why)
	}
	if !slices.ContainsFunc(b.cfg.LogDirs, func(d string) bool { return samePath(d, dir) }) {
		return nil, fmt.Errorf("%s is not in log.dirs=%s: copy the partition directories into one of these first", dir, strings.Join(b.cfg.LogDirs, ","))
	}
	for _, step := range []step{b.openRemote, b.openStore, b.joinQuorum, b.awaitQuorum, b.brokerRole.register, b.brokerRole.unfence} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	found := b.brokerRole.straysIn(dir)
	if len(found) == 0 {
		return nil, fmt.Errorf("%s has no unregistered partition directories to adopt", dir)
	}
	return b.brokerRole.adoptTopics(ctx, found)
}

// adoptTopics registers __transaction_state last: its coordinator starts at once, and takes a
// partition that is not registered for deleted.
func (b *brokerRole) adoptTopics(ctx context.Context, found map[string]map[int32]*log.Log) ([]Adopted, error) {
	txns, err := b.inquireTxns(found)
	if err != nil {
		return nil, fmt.Errorf("read topic %s: %w", config.TransactionsTopic, err)
	}
	topics := slices.Sorted(maps.Keys(found))
	if i := slices.Index(topics, config.TransactionsTopic); i >= 0 {
		topics = append(slices.Delete(topics, i, i+1), config.TransactionsTopic)
	}
	var out []Adopted
	for _, topic := range topics {
		a, err := b.adoptTopic(ctx, topic, found[topic], txns)
		if err != nil {
			return out, fmt.Errorf("adopt topic %s: %w", topic, err)
		}
		out = append(out, a)
	}
	return out, nil
}

func samePath(a, b string) bool {
	absA, errA := filepath.Abs(a)
	absB, errB := filepath.Abs(b)
	return errA == nil && errB == nil && absA == absB
}

// straysIn returns the logs in dir that belong to no topic, by topic and partition.
func (b *brokerRole) straysIn(dir string) map[string]map[int32]*log.Log {
	found := map[string]map[int32]*log.Log{}
	for _, l := range b.store.Found() {
		tp := l.TopicPartition()
		if !b.isStray(l) || !samePath(filepath.Dir(l.Dir()), dir) {
			continue
		}
		if found[tp.Topic] == nil {
			found[tp.Topic] = map[int32]*log.Log{}
		}
		found[tp.Topic][tp.Partition] = l
	}
	return found
}

// adoptTopic registers one topic. Its partitions must count up from 0 and agree on the topic's id.
func (b *brokerRole) adoptTopic(ctx context.Context, topic string, logs map[int32]*log.Log, txns *adoptedTxns) (Adopted, error) {
	if err := b.checkWhole(topic, logs); err != nil {
		return Adopted{}, err
	}
	if err := checkNotTiered(logs); err != nil {
		return Adopted{}, err
	}
	a := &controller.AdoptTopic{Name: topic, Node: b.cfg.NodeID, Directory: metadata.UnassignedDirectory, Configs: b.cfg.AdoptedTopicConfigs(topic)}
	a.NextProducerID = txns.NextProducerID()
	for p := range int32(len(logs)) {
		l := logs[p]
		if l == nil {
			return Adopted{}, fmt.Errorf("partition %d is missing among the %d that are there: copy it too", p, len(logs))
		}
		if p == 0 {
			a.ID = l.TopicID()
		}
		if l.TopicID() != a.ID {
			return Adopted{}, fmt.Errorf("partition %d has topic id %s, partition 0 has %s: they come from different topics", p, l.TopicID(), a.ID)
		}
		if err := txns.end(l); err != nil {
			return Adopted{}, err
		}
		a.LatestEpochs = append(a.LatestEpochs, l.LatestEpoch())
		for _, producer := range l.ActiveProducers() {
			a.NextProducerID = max(a.NextProducerID, producer.ID+1)
		}
	}
	if a.ID.IsZero() {
		return Adopted{}, errors.New("partition.metadata is missing, so the topic's id is not known: copy it too")
	}
	if err := b.colocated.controller.AdoptTopic(ctx, a); err != nil {
		return Adopted{}, err
	}
	return Adopted{Topic: topic, ID: a.ID, Partitions: len(logs), Configs: a.Configs}, nil
}

// checkNotTiered rejects a topic whose older records are in the tiered storage of the broker that it
// was copied from.
func checkNotTiered(logs map[int32]*log.Log) error {
	for _, p := range slices.Sorted(maps.Keys(logs)) {
		if gap, found := logs[p].TieredElsewhere(); found {
			return fmt.Errorf("offsets %d to %d of partition %d are not in its directory and seem to be in tiered storage, which cannot be adopted: "+
				"mirror the topic from the running cluster instead, or remove %s to adopt it without them",
				gap.From, gap.To-1, p, filepath.Join(logs[p].Dir(), epoch.CheckpointFile))
		}
	}
	return nil
}

// checkWhole refuses a topic that has partitions on this node which are not among logs: it would be registered without them.
func (b *brokerRole) checkWhole(topic string, logs map[int32]*log.Log) error {
	for tp, cause := range b.store.Damaged() {
		if tp.Topic == topic {
			return fmt.Errorf("partition %d is damaged: copy it from Kafka once more: %w", tp.Partition, cause)
		}
	}
	for _, l := range b.store.Found() {
		if tp := l.TopicPartition(); tp.Topic == topic && logs[tp.Partition] != l && b.isStray(l) {
			return fmt.Errorf("partition %d is in %s, apart from the others: move it to their directory", tp.Partition, l.Dir())
		}
	}
	return nil
}
