package broker

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/replica"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// located implements handler.Partitions with the table of replicas. For a partition that exists, but
// has no replica here, it returns NOT_LEADER_OR_FOLLOWER instead of an unknown-topic error.
type located struct {
	table *replica.Table
	image func() *metadata.Image
}

// ByName finds a partition.
func (l located) ByName(topic []byte, number int32) (*partition.Partition, error) {
	p, err := l.table.ByName(topic, number)
	if err != nil && errors.Is(err, kerr.UnknownTopicOrPartition) {
		if t, known := l.image().Topic(string(topic)); known {
			return nil, elsewhere(t, number, err)
		}
	}
	return p, err
}

// ByID finds a partition.
func (l located) ByID(id ids.TopicID, number int32) (*partition.Partition, error) {
	p, err := l.table.ByID(id, number)
	if err != nil && errors.Is(err, kerr.UnknownTopicID) {
		if t, known := l.image().TopicByID(id); known {
			return nil, elsewhere(t, number, fmt.Errorf("partition %d of %s: %w", number, t.Name, kerr.UnknownTopicOrPartition))
		}
	}
	return p, err
}

// LastBecameLeader implements handler.Partitions.
func (l located) LastBecameLeader() (began time.Time, next <-chan struct{}) {
	return l.table.LastBecameLeader()
}

// elsewhere returns the error for a partition of t that is not on this broker. It returns unknown if t
// has no such partition.
func elsewhere(t *metadata.Topic, number int32, unknown error) error {
	if number < 0 || int(number) >= len(t.Partitions) {
		return unknown
	}
	return fmt.Errorf("partition %s-%d has no replica on this broker: %w", t.Name, number, kerr.NotLeaderForPartition)
}
