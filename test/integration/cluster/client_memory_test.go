package cluster

import (
	"bytes"
	"context"
	"errors"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

// memoryBytes is budget.Memory in these tests, which therefore do not run in parallel.
const memoryBytes = 32 << 20

// memoryFixture has the topic t with two partitions, and little memory for its readers.
type memoryFixture struct {
	*testclient.Clients
	ctx context.Context
}

func startWithLittleMemory(t *testing.T) *memoryFixture {
	before := debug.SetMemoryLimit(4 * memoryBytes)
	t.Cleanup(func() { debug.SetMemoryLimit(before) })
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	f := &memoryFixture{Clients: testcluster.Start(t).Clients, ctx: ctx}
	f.create()
	return f
}

func (f *memoryFixture) create() { f.CreateTopic("t", 2, "max.message.bytes=4000000") }

// put writes batches of one record of zeros each.
func (f *memoryFixture) put(codec kgo.CompressionCodec, partition int32, batches, size int) {
	producer := f.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(64<<20))
	for range batches {
		f.Must(producer.ProduceSync(f.ctx, &kgo.Record{Topic: "t", Partition: partition, Value: make([]byte, size)}).FirstErr())
	}
}

func (f *memoryFixture) reader() *kclient.Reader {
	return &kclient.Reader{Client: f.Client, Topic: "t", Timeout: time.Minute}
}

// heldMemory returns how much of budget.Memory is in use.
func heldMemory() int64 {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	rest := budget.Memory.Hold(ended)
	defer rest.Release()
	for step := int64(memoryBytes); step > 0; step /= 2 {
		_ = rest.Grow(ended, step) // what does not fit is tried in halves
	}
	return memoryBytes - rest.Amount()
}

func TestReaderHoldsOneRecordAtATime(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := startWithLittleMemory(t)
		const size = 3 << 20
		for _, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.ZstdCompression(), kgo.Lz4Compression(), kgo.SnappyCompression()} {
			f.put(codec, 0, 3, size)
		}
		var next int64
		f.Must(f.reader().Read(f.ctx, 0, 12, func(r *kgo.Record) error {
			if held := heldMemory(); r.Offset != next || !bytes.Equal(r.Value, make([]byte, size)) || held < size || held > 4*size {
				t.Errorf("offset %d, want %d, has %d bytes, and %d are charged", r.Offset, next, len(r.Value), held)
			}
			next++
			return nil
		}))
		if held := heldMemory(); next != 12 || held != 0 {
			t.Errorf("read %d records, and %d bytes are still charged", next, held)
		}
	})
}

func TestReaderStopsWithTheCause(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := startWithLittleMemory(t)
		f.put(kgo.ZstdCompression(), 0, 3, 10)
		f.put(kgo.ZstdCompression(), 0, 1, 12<<20)
		reader, ignore := f.reader(), func(*kgo.Record) error { return nil }

		err := reader.Read(f.ctx, 0, 4, ignore)
		if _, refused := errors.AsType[*budget.Error](err); !refused || !strings.Contains(err.Error(), "offset 3 of t-0") || !strings.Contains(err.Error(), "32.0 MiB") {
			t.Errorf("a record that is too large: %v", err)
		}

		leaving, leave := context.WithCancel(f.ctx)
		defer leave()
		calls := 0
		err = reader.Read(leaving, 0, 3, func(*kgo.Record) error {
			calls++
			leave()
			return nil
		})
		if !errors.Is(err, context.Canceled) || calls != 1 {
			t.Errorf("after the caller has gone: %d records, %v", calls, err)
		}

		_, err = f.Admin.DeleteRecords(f.ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 2, LeaderEpoch: -1}}})
		f.Must(err)
		err = reader.Read(f.ctx, 0, 3, ignore)
		if gap, _ := errors.AsType[*kclient.GapError](err); gap == nil || *gap != (kclient.GapError{From: 0, To: 2}) {
			t.Errorf("deleted records: %v", err)
		}

		_, err = f.Admin.DeleteTopic(f.ctx, "t")
		f.Must(err)
		f.create()
		f.put(kgo.NoCompression(), 0, 3, 10)
		if err = reader.Read(f.ctx, 2, 3, ignore); !errors.Is(err, kclient.ErrRecreated) {
			t.Errorf("a recreated topic: %v", err)
		}
	})
}

func TestConsumerGetsEveryRecordInBoundedPolls(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := startWithLittleMemory(t)
		const batches, size = 12, 3 << 20
		f.put(kgo.ZstdCompression(), 0, batches, size)
		f.put(kgo.ZstdCompression(), 1, batches, size)
		f.put(kgo.ZstdCompression(), 1, 1, memoryBytes+1)
		consumer := f.NewClient(append(kclient.Consumer(), kgo.ConsumeTopics("t"))...)
		var next [2]int64
		var failure error
		for next[0] < batches || failure == nil {
			fetches := consumer.PollFetches(f.ctx)
			f.Must(f.ctx.Err())
			if n := fetches.NumRecords(); n*size > memoryBytes/2 {
				t.Fatalf("one poll has %d records of %d bytes", n, size)
			}
			for r := range fetches.RecordsAll() {
				if r.Offset != next[r.Partition] || len(r.Value) != size {
					t.Fatalf("partition %d: offset %d has %d bytes, want offset %d", r.Partition, r.Offset, len(r.Value), next[r.Partition])
				}
				next[r.Partition]++
			}
			if err := fetches.Err(); err != nil {
				failure = kclient.Explain(err)
			}
		}
		if next[1] != batches || !strings.Contains(failure.Error(), "offset 12 takes more than 32.0 MiB") {
			t.Errorf("after %v records: %v", next, failure)
		}
	})
}

// franz-go would acknowledge the records of a batch that it cannot decompress as a gap.
func TestShareConsumerReleasesWhatDoesNotFit(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := startWithLittleMemory(t)
		const batches = 5
		f.put(kgo.ZstdCompression(), 0, batches, 10<<20)
		f.startQueueAtEarliest("q")
		consumer := f.NewClient(append(kclient.ShareConsumer(), kgo.ShareGroup("q"), kgo.ConsumeTopics("t"))...)
		seen := map[int64]bool{}
		var failure error
		for len(seen) < batches {
			fetches := consumer.PollFetches(f.ctx)
			f.Must(f.ctx.Err())
			for r := range fetches.RecordsAll() {
				seen[r.Offset] = true
				r.Ack(kgo.AckAccept)
			}
			if err := fetches.Err(); err != nil {
				failure = kclient.Explain(err)
			}
		}
		if failure == nil || !strings.Contains(failure.Error(), "records were released") {
			t.Errorf("the poll that did not fit: %v", failure)
		}
	})
}

func (f *memoryFixture) startQueueAtEarliest(name string) {
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeGroupConfig, name
	resource.Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	resp, err := req.RequestWith(f.ctx, f.Client)
	f.Must(err)
	f.Must(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}
