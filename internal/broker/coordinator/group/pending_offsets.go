package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// pendingOffsets holds the offsets that open transactions have written (KIP-447). Only replayed
// records and markers change it. The zero value is empty.
//
// Of several commits for one partition, the one that is last in the log wins, in whatever order
// their transactions end. Compaction keeps that one alone, and every load must reach the same state.
type pendingOffsets struct {
	// byGroup has at most one offset per producer and partition, in log order. No entry is empty.
	byGroup map[string]map[ids.TopicPartition][]pendingOffset
	// byProducer has the partitions that each transaction wrote, including any deleted since.
	byProducer map[ids.ProducerID]map[groupPartition]struct{}
}

type groupPartition struct {
	group string
	tp    ids.TopicPartition
}

type pendingOffset struct {
	committedOffset
	producer   ids.ProducerID
	superseded bool // by a later record that is committed
}

func supersede(earlier []pendingOffset) {
	for i := range earlier {
		earlier[i].superseded = true
	}
}

func (p *pendingOffsets) of(group, topic string, partition int32) []pendingOffset {
	return p.byGroup[group][ids.TopicPartition{Topic: topic, Partition: partition}]
}

func (p *pendingOffsets) has(group, topic string, partition int32) bool {
	return len(p.of(group, topic, partition)) > 0
}

// partitions returns those for which a group has pending offsets, in order.
func (p *pendingOffsets) partitions(group string) []ids.TopicPartition {
	return slices.SortedFunc(maps.Keys(p.byGroup[group]), ids.TopicPartition.Compare)
}

func (p *pendingOffsets) add(producer ids.ProducerID, key groupPartition, c committedOffset) {
	if p.byGroup == nil {
		p.byGroup = make(map[string]map[ids.TopicPartition][]pendingOffset)
		p.byProducer = make(map[ids.ProducerID]map[groupPartition]struct{})
	}
	if p.byGroup[key.group] == nil {
		p.byGroup[key.group] = make(map[ids.TopicPartition][]pendingOffset)
	}
	if p.byProducer[producer] == nil {
		p.byProducer[producer] = make(map[groupPartition]struct{})
	}
	others := slices.DeleteFunc(p.byGroup[key.group][key.tp], func(o pendingOffset) bool { return o.producer == producer })
	p.byGroup[key.group][key.tp] = append(others, pendingOffset{committedOffset: c, producer: producer})
	p.byProducer[producer][key] = struct{}{}
}

// remove drops the pending offsets of a partition, whoever wrote them.
func (p *pendingOffsets) remove(group string, tp ids.TopicPartition) {
	delete(p.byGroup[group], tp)
	if len(p.byGroup[group]) == 0 {
		delete(p.byGroup, group)
	}
}

// end forgets a producer's transaction. If it commits, apply gets each offset that takes effect.
func (p *pendingOffsets) end(producer ids.ProducerID, commit bool, apply func(groupPartition, committedOffset)) {
	for key := range p.byProducer[producer] {
		offsets := p.byGroup[key.group][key.tp]
		i := slices.IndexFunc(offsets, func(o pendingOffset) bool { return o.producer == producer })
		if i < 0 {
			continue // deleted
		}
		if commit && !offsets[i].superseded {
			supersede(offsets[:i])
			apply(key, offsets[i].committedOffset)
		}
		if len(offsets) == 1 {
			p.remove(key.group, key.tp)
		} else {
			p.byGroup[key.group][key.tp] = slices.Delete(offsets, i, i+1)
		}
	}
	delete(p.byProducer, producer)
}

// withhold replaces the fetched offsets that an open transaction may change by
// UNSTABLE_OFFSET_COMMIT, which the consumer retries.
func (p *pendingOffsets) withhold(g *kmsg.OffsetFetchResponseGroup) {
	for _, t := range g.Topics {
		for i := range t.Partitions {
			if fetched := &t.Partitions[i]; p.has(g.Group, t.Topic, fetched.Partition) {
				*fetched = fetchedOffset(fetched.Partition, nil)
				fetched.ErrorCode = kerr.UnstableOffsetCommit.Code
			}
		}
	}
}
