package records

import "github.com/twmb/franz-go/pkg/kgo"

// NoPartition, as the partition of a record, lets the partitioner choose.
const NoPartition = -1

// Partitioner returns a partitioner that takes the partition that a record names, and otherwise hashes
// its key as the Java client does.
func Partitioner() kgo.Partitioner { return givenPartitioner{kgo.StickyKeyPartitioner(nil)} }

// givenPartitioner takes the partition that a record names, and asks another
// partitioner where it names none.
type givenPartitioner struct{ kgo.Partitioner }

func (g givenPartitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return &givenTopicPartitioner{g.Partitioner.ForTopic(topic)}
}

type givenTopicPartitioner struct{ kgo.TopicPartitioner }

func (g *givenTopicPartitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition >= 0 || g.TopicPartitioner.RequiresConsistency(r)
}

func (g *givenTopicPartitioner) Partition(r *kgo.Record, n int) int {
	if r.Partition >= 0 {
		return int(r.Partition)
	}
	return g.TopicPartitioner.Partition(r, n)
}

// OnNewBatch lets the other partitioner move on to another partition.
func (g *givenTopicPartitioner) OnNewBatch() {
	if p, ok := g.TopicPartitioner.(kgo.TopicPartitionerOnNewBatch); ok {
		p.OnNewBatch()
	}
}
