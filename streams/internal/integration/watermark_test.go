package integration

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

const (
	shops       = 5
	backlogSize = 3000 // one record a second
)

// salesByMinute counts the records of each value and minute, without a grace period.
func salesByMinute(b *streams.Builder) {
	byShop := streams.KeyBy(streams.From(b, in), func(_, shop string) string { return shop })
	final := streams.WindowBy(byShop, streams.Tumbling(time.Minute).EmitOnClose()).Count("sales").Stream()
	streams.Map(final, func(w streams.Windowed[string], n int64) (string, string) {
		return fmt.Sprint(w.Key, "@", w.Start.Unix()), fmt.Sprint(n)
	}).To(out)
}

// sales returns records in order of time, and the windows that they close.
func sales() (records []*kgo.Record, windows map[string]string) {
	start := time.Now().Add(-24 * time.Hour).Truncate(time.Hour)
	windows = map[string]string{}
	for i := range backlogSize + 1 {
		r := record("in", fmt.Sprint("order", i), fmt.Sprint("shop", i%shops))
		r.Timestamp = start.Add(time.Duration(i) * time.Second)
		records = append(records, r)
		if i < backlogSize {
			windows[fmt.Sprint(string(r.Value), "@", r.Timestamp.Truncate(time.Minute).Unix())] = fmt.Sprint(60 / shops)
		}
	}
	return records, windows
}

func (e *env) awaitWindows(want map[string]string, instances ...*instance) {
	e.Helper()
	o := e.output("out")
	o.until(func() error {
		for _, i := range instances {
			if late := i.Stats().Late; late > 0 {
				e.Fatalf("%d records were late", late)
			}
		}
		return expect(len(o.records) >= len(want), "%d of %d windows are closed", len(o.records), len(want))
	})
	if len(o.records) != len(want) || !maps.Equal(o.latest, want) {
		e.Errorf("the %d results are %v, want %v", len(o.records), o.latest, want)
	}
}

// In a replay any timeout is safe, because a partition with unread records is never idle.
var idleAtOnce = streams.IdleTimeout(time.Millisecond)

func TestReplayGivesTheWindowsOfTheLiveRun(t *testing.T) {
	t.Parallel()
	t.Run("live", func(t *testing.T) {
		virtual.Parallel(t, func(t *testing.T) {
			e := newEnv(t, 4)
			records, want := sales()
			live := e.start(salesByMinute, streams.ExactlyOnce(), streams.IdleTimeout(time.Hour))
			live.awaitTasks(8, 0)
			for chunk := range slices.Chunk(records, 100) {
				e.Produce(chunk...)
			}
			// No partition becomes idle, so each must pass the end of the last window itself.
			for i := range 20 {
				last := record("in", fmt.Sprint("last", i), "shop0")
				last.Timestamp = records[backlogSize].Timestamp
				e.Produce(last)
			}
			e.awaitWindows(want, live)
		})
	})
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint("replay by ", n), func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				e := newEnv(t, 4)
				records, want := sales()
				var instances []*instance
				// The input is hidden in a transaction until every instance has tasks.
				writer := e.NewClient(kgo.TransactionalID("writer"), kgo.TransactionTimeout(10*time.Minute))
				e.Must(writer.BeginTransaction())
				e.Must(writer.ProduceSync(t.Context(), records...).FirstErr())
				for range n {
					instances = append(instances, e.start(salesByMinute, streams.ExactlyOnce(), idleAtOnce))
				}
				wait.NoError(e, func() error {
					idle := slices.ContainsFunc(instances, func(i *instance) bool { return len(i.Status().Tasks) == 0 })
					return expect(!idle, "an instance has no task")
				})
				e.Must(writer.EndTransaction(t.Context(), kgo.TryCommit))
				e.awaitWindows(want, instances...)
			})
		})
	}
}

func TestWatermarkNamesThePartitionThatHoldsItBack(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		records, want := sales()
		e.Produce(records...)
		// An open transaction hides the rest of its partition.
		writer := e.NewClient(kgo.TransactionalID("writer"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.TransactionTimeout(10*time.Minute))
		e.Must(writer.BeginTransaction())
		hidden := record("in", "hidden", "shop0")
		hidden.Partition, hidden.Timestamp = 1-records[backlogSize].Partition, records[backlogSize].Timestamp
		e.Must(writer.ProduceSync(t.Context(), hidden).FirstErr())

		i := e.start(salesByMinute, idleAtOnce)
		holder := fmt.Sprintf(`topic "in", partition %d`, hidden.Partition)
		wait.NoError(e, func() error {
			held := slices.ContainsFunc(i.Status().Tasks, func(s streams.TaskStatus) bool {
				return s.WatermarkWaitsFor == holder && s.Watermark.After(records[backlogSize-60].Timestamp)
			})
			return expect(held, "the status is %+v", i.Status())
		})
		if got, last := i.metric("watermark_timestamp_seconds"), records[backlogSize].Timestamp.Unix(); got == 0 || got >= float64(2*last) {
			t.Errorf("the watermarks of two tasks add up to %v, and the last record is at %v", got, last)
		}

		// The watermark survives a restart, and moves once the transaction has ended.
		i.stop()
		i = e.startIn(i.dir, salesByMinute, idleAtOnce)
		e.Must(writer.EndTransaction(t.Context(), kgo.TryAbort))
		e.awaitWindows(want, i)
	})
}

func TestLateAndFutureRecordsAreLogged(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		timed := in.WithTime(func(value string) time.Time {
			d, _ := time.ParseDuration(value)
			return time.Now().Add(d)
		})
		e.Produce(record("in", "k", "0s"), record("in", "k", "9000h"), record("in", "k", "0s"), record("in", "k", "-5h"))
		i := e.start(func(b *streams.Builder) {
			streams.WindowBy(streams.From(b, timed), streams.Tumbling(time.Minute).Grace(time.Hour)).Count("n")
		})
		i.awaitLog("a record is late")
		if log := i.log.String(); !strings.Contains(log, "in the future") || !strings.Contains(log, "node=n topic=in partition=0 offset=3") {
			t.Errorf("the log is:\n%s", log)
		}
		i.wantMetric("future_records_total", 1)
		i.wantMetric("late_records_total", 1)
	})
}

func TestAnAddedPartitionHoldsTheWatermark(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		i := e.start(salesByMinute, idleAtOnce)
		i.awaitTasks(4, 0)
		i.Pause()
		wait.NoError(e, func() error { return expect(i.Status().Phase == streams.Paused, "the status is %+v", i.Status()) })
		records, want := sales()
		_, err := e.Admin.UpdatePartitions(t.Context(), 3, "in")
		e.Must(err)
		for n, r := range records {
			r.Partition = int32(n % 3)
		}
		writer := e.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		e.Must(writer.ProduceSync(t.Context(), records...).FirstErr())
		i.Resume()
		e.awaitWindows(want, i)
	})
}
