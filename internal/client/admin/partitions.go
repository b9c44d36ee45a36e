package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The internal topics of the coordinators.
const (
	offsetsTopic      = "__consumer_offsets"
	transactionsTopic = "__transaction_state"
	shareTopic        = "__share_group_state"
)

// TopicPartition names a partition.
type TopicPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

func (p TopicPartition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Partition) }

// Compare orders by topic, then by partition.
func (p TopicPartition) Compare(q TopicPartition) int {
	return cmp.Or(cmp.Compare(p.Topic, q.Topic), cmp.Compare(p.Partition, q.Partition))
}

// AllPartitions is the Partition of a selector that stands for a whole topic.
const AllPartitions = -1

// SelectPartitions returns the partitions that selectors name, sorted and each once, or an error if
// one does not exist.
func SelectPartitions(ctx context.Context, client *kgo.Client, selectors []TopicPartition) ([]TopicPartition, error) {
	counts := make(map[string]int32)
	for _, s := range selectors {
		counts[s.Topic] = 0
	}
	if len(counts) == 0 {
		return nil, nil
	}
	topics, err := FetchTopics(ctx, client, slices.Sorted(maps.Keys(counts)))
	if err != nil {
		return nil, fmt.Errorf("reading metadata: %w", err)
	}
	for _, t := range topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return nil, TopicError(TopicName(t), err, "")
		}
		counts[TopicName(t)] = int32(len(t.Partitions))
	}
	var selected []TopicPartition
	for _, s := range selectors {
		switch count := counts[s.Topic]; {
		case s.Partition >= count:
			return nil, explainf(kerr.UnknownTopicOrPartition, "topic %q has no partition %d; its partitions are 0 to %d", s.Topic, s.Partition, count-1)
		case s.Partition != AllPartitions:
			selected = append(selected, s)
		default:
			for p := range count {
				selected = append(selected, TopicPartition{s.Topic, p})
			}
		}
	}
	slices.SortFunc(selected, TopicPartition.Compare)
	return slices.Compact(selected), nil
}

// MeasurePartitions returns the ranges and the sizes of the partitions that have a leader, and an
// error that names those whose range is unknown.
func MeasurePartitions(ctx context.Context, client *kgo.Client, leaders map[TopicPartition]int32) (map[TopicPartition]Range, map[TopicPartition]Size, error) {
	var sizes map[TopicPartition]Size
	var asking sync.WaitGroup
	asking.Go(func() { sizes = PartitionSizes(ctx, client, leaders) })
	ranges, err := ListRanges(ctx, client, slices.DeleteFunc(sortedPartitions(leaders), func(p TopicPartition) bool { return leaders[p] < 0 }))
	asking.Wait()
	return ranges, sizes, err
}

// AddPartitions raises the number of a topic's partitions, which is from.
func AddPartitions(ctx context.Context, client *kgo.Client, topic string, from, to int32, validateOnly bool) error {
	switch {
	case to == from:
		return nil
	case to < from:
		return invalidf("topic %q has %d partitions, and partitions cannot be removed; create a smaller topic and copy the records", topic, from)
	}
	update := kadm.NewClient(client).UpdatePartitions
	if validateOnly {
		update = kadm.NewClient(client).ValidateUpdatePartitions
	}
	results, err := update(ctx, int(to), topic)
	if err != nil {
		return fmt.Errorf("adding partitions to topic %q: %w", topic, err)
	}
	if r := results[topic]; r.Err != nil {
		return TopicError(topic, r.Err, r.ErrMessage)
	}
	return nil
}
