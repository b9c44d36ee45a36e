package iceberg

import (
	"bytes"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/iceberg/laketest"
	"github.com/moldau/moldau/internal/connect/iceberg/table"
)

type object = map[string]any

type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// A bench has the topic "in", and drives tasks by hand.
type bench struct {
	laketest.Lake
	settings   []string
	partitions [][]connect.Record
	now        time.Time
	log        logBuffer
	rejected   []string
	// around, if not nil, runs in place of the next commit of a task.
	around func(commit func() error) error
}

func newBench(t *testing.T, partitions int, settings ...string) *bench {
	t.Parallel()
	return serialBench(t, partitions, settings...)
}

// serialBench is newBench without T.Parallel, which a synctest bubble forbids.
func serialBench(t *testing.T, partitions int, settings ...string) *bench {
	return &bench{Lake: laketest.New(t), settings: settings, partitions: make([][]connect.Record, partitions), now: time.Unix(1e9, 0)}
}

func in(partition int) connect.TopicPartition {
	return connect.TopicPartition{Topic: "in", Partition: int32(partition)}
}

func (b *bench) produce(partition int, key, value any, headers ...connect.Header) {
	b.now = b.now.Add(time.Millisecond)
	b.partitions[partition] = append(b.partitions[partition], connect.Record{
		Topic: "in", Key: connect.Data{Value: key}, Value: connect.Data{Value: value}, Timestamp: b.now, Headers: headers,
		Origin: connect.Origin{TopicPartition: in(partition), Offset: int64(len(b.partitions[partition]))},
	})
}

// send produces records to partition 0 that have a text as their key and in the field v.
func (b *bench) send(texts ...string) {
	for _, text := range texts {
		b.produce(0, text, object{"v": text})
	}
}

func (b *bench) connector(more ...string) *connect.Connector {
	config, err := Sink.Settings.Parse(b.Config(slices.Concat(b.settings, more)...))
	b.Must(err)
	return &connect.Connector{Name: "c", Config: config, Logger: slog.New(slog.NewTextHandler(&b.log, nil))}
}

func (b *bench) alter(offsets map[connect.TopicPartition]int64) error {
	return alterOffsets(b.Context(), b.connector(), offsets)
}

func (b *bench) logged(part string) {
	b.Helper()
	if !strings.Contains(b.log.String(), part) {
		b.Fatalf("the log lacks %q:\n%s", part, b.log.String())
	}
}

// A runner is a task on a bench.
type runner struct {
	*sink
	b    *bench
	next map[connect.TopicPartition]int64
	stop func()
}

func (b *bench) try(partitions ...int) (*runner, error) {
	task := &connect.SinkTask{
		Task:   connect.Task{Connector: *b.connector(), Metrics: prometheus.NewRegistry()},
		Topics: map[string]connect.TopicInfo{"in": {ID: "first", Partitions: len(b.partitions)}},
		Reject: func(_ context.Context, _ *connect.Record, cause error) error {
			b.rejected = append(b.rejected, cause.Error())
			return nil
		},
	}
	for _, p := range partitions {
		task.Partitions = append(task.Partitions, in(p))
	}
	opened, err := newSink(b.Context(), task)
	b.Must(err)
	r := &runner{sink: opened.(*sink), b: b, next: map[connect.TopicPartition]int64{}, stop: sync.OnceFunc(func() { opened.Close() })}
	b.Cleanup(r.stop)
	r.catalog = faultyCatalog{Catalog: r.catalog, b: b}
	offsets, err := r.Resume(b.Context())
	maps.Copy(r.next, offsets)
	return r, err
}

func (b *bench) open(partitions ...int) *runner {
	b.Helper()
	r, err := b.try(partitions...)
	b.Must(err)
	return r
}

func (b *bench) refuses(part string) {
	b.Helper()
	_, err := b.try(0)
	b.Fails(err, part)
}

// feed gives the task up to n records of a partition.
func (r *runner) feed(tp connect.TopicPartition, n int) error {
	records := r.b.partitions[tp.Partition][r.next[tp]:]
	records = records[:min(n, len(records))]
	err := r.Put(r.b.Context(), slices.Clone(records))
	if err == nil {
		r.next[tp] += int64(len(records))
	}
	return err
}

// read gives the task all records.
func (r *runner) read() *runner {
	r.b.Helper()
	for _, tp := range r.task.Partitions {
		r.b.Must(r.feed(tp, 1<<30))
	}
	return r
}

func (r *runner) commit() error { return r.Flush(r.b.Context()) }

func (r *runner) catchUp() *runner {
	r.b.Helper()
	r.b.Must(r.read().commit())
	return r
}

type faultyCatalog struct {
	table.Catalog
	b *bench
}

func (c faultyCatalog) Load(ctx context.Context, name table.Name) (*table.Table, error) {
	t, err := c.Catalog.Load(ctx, name)
	if err != nil {
		return nil, err
	}
	own := *t
	own.Catalog = c
	return &own, nil
}

func (c faultyCatalog) Commit(ctx context.Context, t *table.Table, requirements []table.Requirement, updates []table.Update) (*table.Table, error) {
	around := c.b.around
	if around == nil {
		return c.Catalog.Commit(ctx, t, requirements, updates)
	}
	c.b.around = nil
	var next *table.Table
	err := around(func() (err error) {
		next, err = c.b.Catalog.Commit(ctx, t, requirements, updates)
		return err
	})
	return next, err
}
