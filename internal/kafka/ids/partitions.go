package ids

import (
	"cmp"
	"iter"
)

// Compare orders partitions by topic, then by number.
func (tp TopicPartition) Compare(other TopicPartition) int {
	return cmp.Or(cmp.Compare(tp.Topic, other.Topic), cmp.Compare(tp.Partition, other.Partition))
}

// ByTopic yields each run of partitions of one topic, as the protocol lists them.
func ByTopic(partitions []TopicPartition) iter.Seq2[string, []int32] {
	return func(yield func(string, []int32) bool) {
		for rest := partitions; len(rest) > 0; {
			topic := rest[0].Topic
			var numbers []int32
			for ; len(rest) > 0 && rest[0].Topic == topic; rest = rest[1:] {
				numbers = append(numbers, rest[0].Partition)
			}
			if !yield(topic, numbers) {
				return
			}
		}
	}
}

// AppendPartitions appends the partitions of one topic.
func AppendPartitions(dst []TopicPartition, topic string, numbers []int32) []TopicPartition {
	for _, n := range numbers {
		dst = append(dst, TopicPartition{Topic: topic, Partition: n})
	}
	return dst
}
