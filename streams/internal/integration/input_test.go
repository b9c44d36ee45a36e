package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
)

func joinPrices(b *streams.Builder) {
	table := streams.TableFrom(b, prices, "prices")
	streams.LeftJoinTable(streams.From(b, in), table, "join", func(_, _ string, price *string) string {
		if price == nil {
			return "none"
		}
		return strings.TrimSpace(*price)
	}).To(out)
}

func TestOldRecordsAreJoinedInTimestampOrder(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, embedded.Topic("prices", 1))
		// The prices take many fetches, and the stream only one.
		const n = 3000
		var records []*kgo.Record
		for i := range int64(n) {
			records = append(records, timed("prices", "k", fmt.Sprintf("%-1000d", i), 2*i), timed("in", "k", "x", 2*i+1))
		}
		producer := e.NewClient(kgo.ProducerBatchMaxBytes(64<<10), kgo.ProducerBatchCompression(kgo.NoCompression()))
		e.Must(producer.ProduceSync(t.Context(), records...).FirstErr())
		e.start(joinPrices)
		for i, price := range e.output("out").awaitValues(n) {
			if price != fmt.Sprint(i) {
				t.Fatalf("record %d was joined with price %s", i, price)
			}
		}
	})
}

func TestIdleInputDoesNotBlock(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, embedded.Topic("prices", 1))
		e.start(joinPrices)
		joined := e.output("out")
		next := func() {
			t.Helper()
			e.Produce(record("in", "k", "x"))
			joined.awaitValues(len(joined.records) + 1)
		}
		next()
		open := e.beginTransaction("upstream", record("prices", "k", "aborted"))
		next()
		e.Must(open.EndTransaction(t.Context(), kgo.TryAbort))
		next()
		if got := joined.awaitValues(3); !slices.Equal(got, []string{"none", "none", "none"}) {
			t.Errorf("the joins are %q, want no price in any", got)
		}
	})
}

// The fetcher decodes a response in pieces, between which it must remember what is aborted.
func TestAbortedRecordsAreSkipped(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		upstream := e.NewClient(kgo.TransactionalID("upstream"), kgo.ProducerBatchMaxBytes(8<<10))
		const each = 2000
		for _, value := range []string{"aborted", "committed", "aborted", "committed"} {
			e.Must(upstream.BeginTransaction())
			for range each {
				upstream.Produce(t.Context(), record("in", "k", value), nil)
			}
			e.Must(upstream.Flush(t.Context()))
			e.Must(upstream.EndTransaction(t.Context(), value == "committed"))
		}
		a := e.start(copyThrough)
		got := e.output("out").awaitValues(2 * each)
		a.awaitTasks(1, 0)
		if slices.Contains(got, "aborted") || a.Stats().Processed != 2*each {
			t.Errorf("%d records were processed, want the %d committed ones", a.Stats().Processed, 2*each)
		}
	})
}

func TestDeletedInputIsPassedOver(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		copies := e.output("out")
		e.Produce(record("in", "k", "0"), record("in", "k", "1"))
		e.deleteRecords("in", 1)
		a := e.start(copyThrough)
		copies.awaitValues(1)
		a.stop()
		if strings.Contains(a.log.String(), "WARN") {
			t.Error("starting at the beginning of a trimmed topic is no reason for a warning")
		}

		e.Produce(record("in", "k", "2"), record("in", "k", "3"))
		e.deleteRecords("in", 3)
		e.start(copyThrough).awaitLog("records were deleted before they were processed")
		if got := copies.awaitValues(2); !slices.Equal(got, []string{"1", "3"}) {
			t.Errorf("the output is %q, want 1 and 3", got)
		}
	})
}

func TestSourcesWithDifferentPartitions(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 3, embedded.Topic("prices", 1))
		e.produceKeys(keys)
		e.Produce(record("prices", "k", "x"))
		a := e.start(func(b *streams.Builder) { streams.From(b, in).Merge(streams.From(b, prices)).To(out) })
		e.output("out").awaitValues(keys + 1)
		a.awaitTasks(3, 0)
	})
}

func TestCoPartitioningIsCheckedFirst(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 3, embedded.Topic("prices", 2))
		e.produceKeys(keys)
		a := e.start(joinPrices)
		a.awaitError(`node "join"`, "not co-partitioned")
		if n := a.Stats().Processed; n != 0 {
			t.Errorf("%d records were processed", n)
		}
	})
}
