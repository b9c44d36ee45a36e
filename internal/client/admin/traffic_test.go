package admin

import (
	"encoding/json"
	"testing"
	"time"
)

func TestTrafficBetweenSamples(t *testing.T) {
	a0, a1, b0, c0 := TopicPartition{"a", 0}, TopicPartition{"a", 1}, TopicPartition{"b", 0}, TopicPartition{"c", 0}
	group := func(committed map[TopicPartition]int64) []*Group {
		g := &Group{Name: "g", State: "Stable"}
		for p, offset := range committed {
			g.Partitions = append(g.Partitions, PartitionLag{TopicPartition: p, Committed: &offset})
		}
		return []*Group{g}
	}
	start := time.Now()
	earlier := &Sample{Time: start, groupTime: start, Groups: group(map[TopicPartition]int64{a0: 4}),
		ends: map[TopicPartition]int64{a0: 10, a1: 10, b0: 0, c0: 5}, sizes: map[TopicPartition]int64{a0: 100, a1: 900, b0: 0}}
	// Retention has shrunk a-1, the leader of c-0 does not respond, and g commits in b-0 for the first time.
	later := &Sample{Time: start.Add(2 * time.Second), groupTime: start.Add(4 * time.Second), partitions: []TopicPartition{a0, a1, b0, c0},
		Groups: group(map[TopicPartition]int64{a0: 12, b0: 90}),
		ends:   map[TopicPartition]int64{a0: 14, a1: 12, b0: 100}, sizes: map[TopicPartition]int64{a0: 140, a1: 20, b0: 1000}}
	got, err := json.Marshal(later.Since(earlier))
	const want = `{"topics":[{"name":"b","partitions":1,"records_per_second":50,"bytes_per_second":500,"size_bytes":1000},` +
		`{"name":"a","partitions":2,"records_per_second":3,"bytes_per_second":20,"size_bytes":160},` +
		`{"name":"c","partitions":1,"records_per_second":null,"bytes_per_second":null,"size_bytes":null}],` +
		`"groups":[{"name":"g","state":"Stable","members":0,"records_per_second":2,"lag":null,"lag_seconds":null}]}`
	if err != nil || string(got) != want {
		t.Errorf("%v\ngot  %s\nwant %s", err, got, want)
	}
}
