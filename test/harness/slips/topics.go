package slips

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// partitionID names a partition of one incarnation of a topic.
type partitionID struct {
	topic   string
	topicID ids.TopicID
	index   int32
}

func (p partitionID) String() string { return fmt.Sprintf("%s-%d", p.topic, p.index) }

// partition is what a broker's metadata says of one.
type partition struct {
	partitionID
	leader   int32 // -1 for none
	epoch    int32
	replicas []int32
	isr      []int32
}

// topics is all partitions, sorted.
type topics []partition

// id returns the id of a topic, which is zero if there is no such topic.
func (t topics) id(name string) ids.TopicID {
	for _, p := range t {
		if p.topic == name {
			return p.topicID
		}
	}
	return ids.TopicID{}
}

// written returns the partitions that are not internal.
func (t topics) written() topics {
	return slices.DeleteFunc(slices.Clone(t), func(p partition) bool { return strings.HasPrefix(p.topic, "__") })
}

// refresh sets o.topics if all running brokers agree on them.
func (o *operator) refresh(ctx context.Context) error {
	var agreed topics
	for i, id := range without(brokers, o.down) {
		t, err := o.topicsAt(ctx, id)
		if err != nil {
			return fmt.Errorf("broker %d: %w", id, err)
		}
		if i > 0 && !reflect.DeepEqual(t, agreed) {
			return fmt.Errorf("broker %d has other metadata than the brokers before it", id)
		}
		agreed = t
	}
	o.topics = agreed
	return nil
}

func (o *operator) topicsAt(ctx context.Context, broker int32) (topics, error) {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, o.at(broker))
	if err != nil {
		return nil, err
	}
	if o.clusterID == "" && resp.ClusterID != nil {
		o.clusterID = *resp.ClusterID
	}
	if up := without(brokers, o.down); len(resp.Brokers) != len(up) {
		return nil, fmt.Errorf("it lists %d brokers, and %v run", len(resp.Brokers), up)
	}
	var all topics
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			all = append(all, partition{
				partitionID: partitionID{topic: *t.Topic, topicID: t.TopicID, index: p.Partition},
				leader:      p.Leader,
				epoch:       p.LeaderEpoch,
				replicas:    p.Replicas,
				isr:         p.ISR,
			})
		}
	}
	slices.SortFunc(all, func(a, b partition) int { return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.index, b.index)) })
	return all, nil
}

// at sends requests to one broker, without retries.
func (o *operator) at(broker int32) kmsg.Requestor { return o.direct[broker].SeedBrokers()[0] }

// awaitTopics waits until the running brokers agree on metadata that shows a change.
func (o *operator) awaitTopics(ctx context.Context, change string, shows func(topics) bool) error {
	return await(ctx, change, func(ctx context.Context) error {
		if err := o.refresh(ctx); err != nil {
			return err
		}
		if !shows(o.topics) {
			return errors.New("the metadata does not show it")
		}
		return nil
	})
}
