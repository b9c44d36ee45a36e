package balance

import "slices"

// brokersPerPartitionMax decides which topics have a counter for each broker. It bounds the counters
// to that many for each partition; a smaller topic's replicas are counted when they are needed.
const brokersPerPartitionMax = 16

// topic knows how its replicas are spread.
type topic struct {
	partitions []*partition
	replicas   []int32 // by broker.index; nil for a small topic
}

// surplus returns how many more of the topic's replicas a has than b.
func (t *topic) surplus(a, b *broker) (n int64) {
	if t.replicas != nil {
		return int64(t.replicas[a.index] - t.replicas[b.index])
	}
	for _, p := range t.partitions {
		if slices.Contains(p.on, a) {
			n++
		}
		if slices.Contains(p.on, b) {
			n--
		}
	}
	return n
}

// startCounting gives a topic that is large enough its counters.
func (t *topic) startCounting(brokers int) {
	if brokers > len(t.partitions)*brokersPerPartitionMax {
		return
	}
	t.replicas = make([]int32, brokers)
	for _, p := range t.partitions {
		for _, b := range p.on {
			t.count(b, 1)
		}
	}
}

func (t *topic) count(b *broker, change int32) {
	if t.replicas != nil {
		t.replicas[b.index] += change
	}
}
