package handler

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Coordinator is one coordinator of this broker: the partitions of an internal topic that it leads.
type Coordinator interface {
	// Request has the shard of a partition answer a request. If alone is true it may wait for a disk.
	Request(partition int32, req any, alone bool, answer func(response any, err error))
	// RequestAll has every shard answer. If there is an error, some of the responses are missing.
	RequestAll(req any, answer func(responses []any, err error))
}

// coordinatorKind says where the coordinators of one key type keep their state.
type coordinatorKind struct {
	topic  string
	layout func(*config.Broker) config.InternalTopic
}

var (
	groupCoordinator       = coordinatorKind{config.OffsetsTopic, (*config.Broker).OffsetsTopicLayout}
	transactionCoordinator = coordinatorKind{config.TransactionsTopic, (*config.Broker).TransactionsTopicLayout}
	shareCoordinator       = coordinatorKind{share.Topic, (*config.Broker).ShareTopicLayout}

	// coordinatorKinds is indexed by the key type of FindCoordinator.
	coordinatorKinds = []*coordinatorKind{&groupCoordinator, &transactionCoordinator, &shareCoordinator}
)

// coordinatorPartition returns the partition of a coordinator's topic that a key belongs to.
func (h *Handlers) coordinatorPartition(kind *coordinatorKind, key string) int32 {
	if t, ok := h.Image().Topic(kind.topic); ok {
		return runtime.PartitionOf(key, len(t.Partitions))
	}
	return runtime.PartitionOf(key, int(kind.layout(h.Config()).Partitions))
}

// coordinatorNode returns the broker that coordinates a key.
func (h *Handlers) coordinatorNode(kind *coordinatorKind, key string) (ids.NodeID, error) {
	tp := ids.TopicPartition{Topic: kind.topic, Partition: h.coordinatorPartition(kind, key)}
	p, ok := h.Image().Partition(tp)
	if !ok || p.Leader == ids.NoNode {
		return ids.NoNode, fmt.Errorf("partition %s has no leader: %w", tp, kerr.CoordinatorNotAvailable)
	}
	return p.Leader, nil
}

// ledPartitions returns how many partitions of a coordinator's topic this broker leads.
func (h *Handlers) ledPartitions(kind *coordinatorKind) (n int) {
	if t, ok := h.PendingImage().Topic(kind.topic); ok {
		for i := range t.Partitions {
			if t.Partitions[i].Leader == h.Node {
				n++
			}
		}
	}
	return n
}

// coordinatorTopic returns the request that creates a coordinator's topic.
func (h *Handlers) coordinatorTopic(kind *coordinatorKind) kmsg.CreateTopicsRequestTopic {
	cfg := h.Config()
	layout := kind.layout(cfg)
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = kind.topic, layout.Partitions, layout.ReplicationFactor
	// With dedicated controllers nobody knows how many brokers are still to come, so the setting
	// holds, as in Kafka. Otherwise every voter is a broker that is waited for.
	if cfg.Roles.Controller {
		brokers := int16(0)
		for range h.Image().Brokers() {
			brokers++
		}
		t.ReplicationFactor = min(t.ReplicationFactor, max(brokers, int16(len(cfg.Voters))))
	}
	for _, name := range slices.Sorted(maps.Keys(layout.Configs)) {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = name, new(layout.Configs[name])
		t.Configs = append(t.Configs, c)
	}
	return t
}
