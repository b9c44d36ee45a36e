//go:build manual && linux

package objects

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/wait"
)

var benchPartitions = flag.Int("partitions", 1000, "the partitions of the benchmark, which has 1,000 records for each")

// One task of the Parquet sink catches up with the same backlog in one partition and in many.
func TestBenchCatchUp(t *testing.T) {
	const flushSize = 1000
	to, records := s3Target(t), *benchPartitions*flushSize
	rate := func(partitions int) (perSecond float64) {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			r := newRig(t, 1)
			r.createTopics(int32(partitions), "orders")
			for id := range records {
				record := &kgo.Record{Topic: "orders", Partition: int32(id % partitions), Value: []byte(order(id))}
				r.client.Produce(t.Context(), record, func(_ *kgo.Record, err error) { must(0, err) })
			}
			must(0, r.client.Flush(t.Context()))
			start := time.Now()
			r.create("sink", to.config("topics.dir="+t.Name(), "tasks.max=1", fmt.Sprint("flush.size=", flushSize),
				"partitioner.class=DefaultPartitioner", "rotate.schedule.interval.ms=-1"))
			wait.Until(t, "all records are written", func() bool {
				time.Sleep(200 * time.Millisecond) // fetching many offsets takes CPU time from the sink
				return r.committed("sink") == int64(records)
			})
			perSecond = float64(records) / time.Since(start).Seconds()
			if files := len(to.walk(t.Name() + "/orders")); files != records/flushSize {
				t.Errorf("the sink wrote %d files, want %d", files, records/flushSize)
			}
		})
		return perSecond
	}
	one, many := rate(1), rate(*benchPartitions)
	t.Logf("1 partition: %.0f records/s; %d partitions: %.0f records/s; ratio %.2f", one, *benchPartitions, many, many/one)
}
