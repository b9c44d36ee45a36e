package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/admin/filter"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// scanFixture pages through the topic t.
type scanFixture struct {
	testing.TB
	*testclient.Clients
	cluster records.Cluster

	unordered bool // a page has said so
}

func startScans(t testing.TB, opts ...embedded.Option) *scanFixture {
	c := testcluster.Start(t, opts...).As("", kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("t"))
	return &scanFixture{TB: t, Clients: c.Clients, cluster: records.Cluster{Client: c.Client, Metadata: c.Client}}
}

// page opens a scan of topic t and reads it to its end.
func (f *scanFixture) page(q records.Query) (all []*kgo.Record, scan *records.Scan) {
	f.Helper()
	q.Topic, q.Partition = "t", admin.AllPartitions
	if q.Backward {
		q.From.Kind = admin.BeforeEnd
	}
	scan, err := f.cluster.Open(f.Context(), q)
	f.Must(err)
	defer scan.Close()
	for {
		r, err := scan.Next(f.Context())
		if f.Must(err); r == nil {
			return all, scan
		}
		all = append(all, r)
	}
}

// pages follows the cursor to the end, and returns the records oldest first.
func (f *scanFixture) pages(q records.Query) (all []*kgo.Record, scanned int64) {
	f.Helper()
	for {
		page, scan := f.page(q)
		if len(scan.Warnings()) > 0 || scan.More() && scan.Cursor() == q.Cursor {
			f.Fatalf("%+v: warnings %q, or no progress", q, scan.Warnings())
		}
		f.unordered = f.unordered || scan.Unordered()
		all, scanned, q.Cursor = append(all, page...), scanned+scan.Tally().Records, scan.Cursor()
		if !scan.More() {
			break
		}
	}
	if q.Backward {
		slices.Reverse(all)
	}
	return all, scanned
}

func places(all []*kgo.Record) (list []string) {
	for _, r := range all {
		list = append(list, fmt.Sprintf("%d@%d=%.8s", r.Partition, r.Offset, r.Value))
	}
	return list
}

func byPartition(all []*kgo.Record) []*kgo.Record {
	return slices.SortedStableFunc(slices.Values(all), func(a, b *kgo.Record) int { return cmp.Compare(a.Partition, b.Partition) })
}

// checkPaging compares every way of paging with visible, whose timestamps rise. A budget that is spent
// at once may change the merge if a page says so, and nothing else.
func (f *scanFixture) checkPaging(visible []*kgo.Record, committed bool, limits ...int) {
	f.Helper()
	sparse := func(r *kgo.Record) (bool, error) { return r.Offset%7 == 3, nil }
	for _, limit := range limits {
		for mode := range 8 {
			q, want := records.Query{Committed: committed, Limit: limit, Backward: mode&1 != 0}, visible
			if mode&2 != 0 {
				q.Match, want = sparse, slices.DeleteFunc(slices.Clone(want), func(r *kgo.Record) bool { return r.Offset%7 != 3 })
			}
			if mode&4 != 0 {
				if q.Budget = 1; limit != limits[0] {
					continue
				}
			}
			f.unordered = false
			got, scanned := f.pages(q)
			if q.Budget > 0 && f.unordered {
				got, want = byPartition(got), byPartition(want)
			}
			if !slices.Equal(places(got), places(want)) || scanned != int64(len(visible)) {
				f.Fatalf("%+v scanned %d of %d records\n got %v\nwant %v", q, scanned, len(visible), places(got), places(want))
			}
		}
	}
}

// A recordSource makes records with rising timestamps, in seeded partitions and sizes.
type recordSource struct {
	random     *rand.Rand
	partitions int32
	made       int64
	epoch      time.Time
}

func newRecordSource(partitions int32) *recordSource {
	return &recordSource{random: rand.New(rand.NewPCG(1, 2)), partitions: partitions, epoch: time.Now().Add(-time.Hour)}
}

func (s *recordSource) next(n, bytesMax int) (all []*kgo.Record) {
	for range n {
		s.made++
		value := fmt.Appendf(nil, "%08d%s", s.made, make([]byte, s.random.IntN(bytesMax)))
		all = append(all, &kgo.Record{Partition: s.random.Int32N(s.partitions), Value: value, Timestamp: s.epoch.Add(time.Duration(s.made) * time.Millisecond)})
	}
	return all
}

func TestPagingWithTransactions(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f, s := startScans(t, embedded.Topic("t", 3)), newRecordSource(3)
		var all, committed []*kgo.Record
		producers := []*kgo.Client{f.NewClient(kgo.TransactionalID("a")), f.NewClient(kgo.TransactionalID("b"), kgo.ProducerBatchCompression(kgo.ZstdCompression()))}
		write := func(client *kgo.Client, visible bool) {
			batch := s.next(1+s.random.IntN(6), 100)
			f.Must(client.ProduceSync(t.Context(), batch...).FirstErr())
			if all = append(all, batch...); visible {
				committed = append(committed, batch...)
			}
		}
		for round := range 8 {
			commits := []bool{round&1 != 0, round&2 != 0}
			for _, p := range producers {
				f.Must(p.BeginTransaction())
			}
			write(producers[0], commits[0])
			write(producers[1], commits[1])
			write(f.Client, true)
			write(producers[0], commits[0])
			for i, p := range producers {
				f.Must(p.EndTransaction(t.Context(), kgo.TransactionEndTry(commits[i])))
			}
		}
		wait.Until(f, "the markers", func() bool {
			got, _ := f.pages(records.Query{Committed: true, Limit: 1000})
			return len(got) == len(committed)
		})
		open := f.NewClient(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
		f.Must(open.BeginTransaction())
		write(open, false)

		const start = 5 // probably within a batch
		_, err := f.Admin.DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: start, LeaderEpoch: -1}}})
		f.Must(err)
		deleted := func(r *kgo.Record) bool { return r.Partition == 0 && r.Offset < start }
		f.checkPaging(slices.DeleteFunc(all, deleted), false, 1, 5, 1000)
		f.checkPaging(slices.DeleteFunc(committed, deleted), true, 1, 5, 1000)
	})
}

func TestPagingOfCompactedTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := startScans(t, embedded.Config("log.cleaner.backoff.ms", "10"),
			embedded.Topic("t", 1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0", "segment.ms=1"))
		s := newRecordSource(1)
		var kept []*kgo.Record
		for _, n := range []int{20, 3000, 1, 40, 2, 1} {
			batch := s.next(n, 10)
			for i, r := range batch {
				if r.Key = []byte("again"); i%1000 < 40 && i%3 == 0 {
					r.Key, kept = r.Value, append(kept, r)
				}
			}
			if n == 2 {
				kept = append(kept, batch[1]) // the last with that key
			}
			f.Produce(batch...)
			s.made += 10 // so that the next batch starts a segment
		}
		wait.Until(f, "compaction", func() bool {
			got, _ := f.pages(records.Query{Limit: 10_000})
			return len(got) == len(kept)
		})
		f.checkPaging(kept, false, 3, 1, 1000)
	})
}

// The records are larger than a lane's share and than a first fetch.
func TestPagingOfLargeRecords(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := startScans(t, embedded.Topic("t", 40))
		all := newRecordSource(4).next(40, 900_000)
		f.Must(f.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression())).ProduceSync(t.Context(), all...).FirstErr())
		f.checkPaging(all, false, 1000)
	})
}

func TestPagingOfManyPartitions(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		partitions := 1000
		if testing.Short() {
			partitions = 100
		}
		f := startScans(t, embedded.Config("log.ack.durability", "os"), embedded.Topic("t", partitions))
		all := newRecordSource(int32(partitions)).next(2*partitions, 100)
		f.Produce(all...)
		for _, backward := range []bool{false, true} {
			if got, _ := f.pages(records.Query{Limit: partitions / 3, Backward: backward}); !slices.Equal(places(got), places(all)) {
				t.Errorf("backward %v:\n got %v\nwant %v", backward, places(got), places(all))
			}
		}
	})
}

// fetchedBytes counts what a client fetches.
type fetchedBytes struct{ atomic.Int64 }

func (n *fetchedBytes) OnBrokerRead(_ kgo.BrokerMetadata, key int16, read int, _, _ time.Duration, _ error) {
	if key == kmsg.Fetch.Int16() {
		n.Add(int64(read))
	}
}

// fill writes JSON records of about 200 bytes, and returns their size.
func (f *scanFixture) fill(n int, partitions int32) (size int64) {
	client := f.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(16<<10))
	all := make([]*kgo.Record, n)
	for i := range all {
		all[i] = &kgo.Record{Partition: int32(i) % partitions, Value: fmt.Appendf(nil, `{"id":%d,"status":"shipped","created":"2026-01-31T12:00:00Z",`+
			`"items":[{"sku":"A-1001","count":2},{"sku":"B-2002","count":1}],"user":{"name":"customer %[1]d","country":"CZ"},"amount":%d.5}`, i, i%1000)}
		size += int64(len(all[i].Value))
	}
	f.Must(client.ProduceSync(f.Context(), all...).FirstErr())
	return size
}

func TestFirstPageDoesNotReadTheTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := startScans(t, embedded.Config("log.ack.durability", "os"), embedded.Topic("t", 1))
		f.fill(20_000, 1)
		var fetched fetchedBytes
		f.cluster.Client = f.NewClient(kgo.WithHooks(&fetched))
		for _, backward := range []bool{false, true} {
			if page, _ := f.page(records.Query{Limit: 50, Backward: backward}); len(page) != 50 || fetched.Swap(0) > 300<<10 {
				t.Errorf("backward %v: %d records, or more than one small fetch", backward, len(page))
			}
		}

		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		looked := 0
		scan, err := f.cluster.Open(ctx, records.Query{Topic: "t", Limit: 1, Match: func(*kgo.Record) (bool, error) { looked++; cancel(); return false, nil }})
		f.Must(err)
		if _, err := scan.Next(ctx); !errors.Is(err, context.Canceled) || looked != 1 {
			t.Errorf("a cancelled scan looked at %d records and returned %v", looked, err)
		}
	})
}

func TestCursorWhileTheTopicChanges(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f, s := startScans(t, embedded.Topic("t", 1), embedded.Topic("other", 1)), newRecordSource(1)
		f.Produce(s.next(10, 1)...)
		_, forward := f.page(records.Query{Limit: 2})
		_, backward := f.page(records.Query{Limit: 2, Backward: true})
		f.Produce(s.next(1, 1)...)
		_, err := f.Admin.DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 6, LeaderEpoch: -1}}})
		f.Must(err)

		if page, scan := f.page(records.Query{Limit: 99, Cursor: forward.Cursor()}); len(page) != 5 ||
			!slices.Equal(scan.Warnings(), []string{"offsets 2 to 5 of partition 0 were deleted before they could be read"}) {
			t.Errorf("forwards: %v, %q", places(page), scan.Warnings())
		}
		if page, scan := f.page(records.Query{Limit: 99, Cursor: backward.Cursor()}); len(page) != 2 || page[0].Offset != 7 || scan.More() {
			t.Errorf("backwards: %v", places(page))
		}
		if _, err := f.cluster.Open(t.Context(), records.Query{Topic: "other", Limit: 1, Cursor: forward.Cursor()}); !errors.Is(err, kerr.InvalidRequest) {
			t.Errorf("the cursor of another topic: %v", err)
		}
	})
}

// BenchmarkFilteredScan includes the broker's work, which is in the same process. Run it with -cpu 1.
func BenchmarkFilteredScan(b *testing.B) {
	f := startScans(b, embedded.Config("log.ack.durability", "os"), embedded.Topic("t", 4))
	size := f.fill(300_000, 4)
	compiled, err := filter.CompileBounded(`value.amount > 999 && value.user.country == "DE"`)
	f.Must(err)
	var decoder records.Decoder
	match := func(r *kgo.Record) (bool, error) { return decoder.Match(b.Context(), compiled, r) }
	for _, direction := range []string{"forward", "backward"} {
		b.Run(direction, func(b *testing.B) {
			b.SetBytes(size)
			b.ReportAllocs()
			for b.Loop() {
				if _, scan := f.page(records.Query{Limit: 50, Budget: time.Hour, Backward: direction == "backward", Match: match}); scan.Tally().Bytes != size {
					b.Fatalf("scanned %+v of %d bytes", scan.Tally(), size)
				}
			}
		})
	}
}
