//go:build manual && linux

package objects

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/wait"
)

// The Parquet sink takes more data than its memory, as 1,000 open files and as one large file.
func TestMemory(t *testing.T) {
	const records, limitMiB = 1_000_000, 256
	to := s3Target(t)
	for _, count := range []int{1000, 1} {
		t.Run(fmt.Sprint(count, " partitions"), func(t *testing.T) {
			r := newRig(t, 1)
			r.createTopics(int32(count), "orders")
			random, total := rand.NewChaCha8([32]byte{}), 0
			for id := range records {
				var noise [100]byte
				_, _ = random.Read(noise[:])
				value := fmt.Appendf(nil, `{"id":%d,"amount":%d.25,"country":"CZ","paid":true,"tags":["a","b"],"note":"%x"}`, id, id%1000, noise)
				total += len(value)
				r.client.Produce(t.Context(), &kgo.Record{Topic: "orders", Partition: int32(id % count), Value: value}, func(_ *kgo.Record, err error) { must(0, err) })
			}
			must(0, r.client.Flush(t.Context()))
			// Only the clock ends the many files, so that they are all open at once.
			r.create("sink", to.config("topics.dir="+t.Name(), "tasks.max=1", fmt.Sprint("flush.size=", records), "rotate.size.bytes=1000000000",
				"rotate.schedule.interval.ms=-1", "timestamp.extractor=Wallclock", "rotate.interval.ms=25000"))
			var logged time.Time
			wait.Until(t, "all records are written", func() bool {
				time.Sleep(time.Second)
				committed := r.committed("sink")
				if time.Since(logged) > 10*time.Second {
					t.Logf("%d records are committed", committed)
					logged = time.Now()
				}
				return committed == records
			})
			w := r.workers[0]
			cpu, peakBytes, err := w.Usage()
			must(0, err)
			w.Kill()
			peak := peakBytes >> 20
			t.Logf("%d MiB of JSON in %d files: peak RSS %d MiB, %.0f records per CPU second", total>>20, len(to.walk(t.Name()+"/orders")), peak, records/cpu.Seconds())
			if peak > limitMiB {
				t.Errorf("the worker took %d MiB, more than %d", peak, limitMiB)
			}
		})
	}
}
