package filesink

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/connecttest"
	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/connect/kithook"
)

var firstPartition = connect.TopicPartition{Topic: "t"}

func record(partition int32, offset int64, value any) connect.Record {
	origin := connect.Origin{TopicPartition: connect.TopicPartition{Topic: "t", Partition: partition}, Offset: offset}
	return connect.Record{Topic: "t", Origin: origin, Value: connect.Data{Value: value}}
}

func newTestSink(t *testing.T, store Store, partitions int32, entries ...string) *sink {
	raw := map[string]string{"flush.size": "1000", "filename.offset.zero.pad.width": "0"}
	for _, entry := range entries {
		name, value, _ := strings.Cut(entry, "=")
		raw[name] = value
	}
	task := &connect.SinkTask{Reject: func(_ context.Context, _ *connect.Record, cause error) error { return cause }}
	for i := range partitions {
		task.Partitions = append(task.Partitions, connect.TopicPartition{Topic: "t", Partition: i})
	}
	var err error
	task.Name, task.Logger = "c", slog.New(slog.DiscardHandler)
	task.Topics = map[string]connect.TopicInfo{"t": {ID: raw["test.topic.id"], Partitions: int(partitions)}}
	if task.Config, err = Settings.Parse(raw); err != nil {
		t.Fatal(err)
	}
	config, err := Configure(&task.Connector, "none")
	if err != nil {
		t.Fatal(err)
	}
	s, err := New(task, config, store)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s.(*sink)
}

func TestKit(t *testing.T) {
	// Each subtest has a store, which its config names.
	stores := map[string]client{}
	plugin := connect.Plugin{Class: "FileSink", Doc: "Writes to memory.", Settings: Settings, NewSink: func(_ context.Context, task *connect.SinkTask) (connect.Sink, error) {
		config, err := Configure(&task.Connector, "none")
		if err != nil {
			return nil, err
		}
		return New(task, config, stores[task.Config["topics.dir"]])
	}}
	kithook.Wrap(t, synctest.Test)
	connecttest.TestSink(t, plugin, func(t *testing.T) connecttest.SinkSystem {
		var down atomic.Bool
		store := client{newMemory(), func(effect func() error) error {
			if down.Load() {
				return connect.Retriable(errors.New("down"))
			}
			return effect()
		}}
		stores[t.Name()] = store
		return connecttest.SinkSystem{
			Config: map[string]string{"topics.dir": t.Name(), "flush.size": "4", "partitioner.class": "FieldPartitioner", "partition.field.name": "odd"},
			Record: func(item int) connect.Record {
				return connect.Record{Value: connect.Data{Value: map[string]any{"item": int64(item), "odd": item%2 == 1}}}
			},
			Invalid:     func(int) connect.Record { return connect.Record{} },
			Read:        func(context.Context) ([]int, error) { return store.items() },
			ExactlyOnce: true,
			Outage:      func() func() { down.Store(true); return func() { down.Store(false) } },
		}
	})
}

// put writes records, and returns the names of the published files.
func put(t *testing.T, s *sink, records ...connect.Record) string {
	t.Helper()
	if err := errors.Join(s.Put(t.Context(), records), s.Flush(t.Context())); err != nil {
		t.Fatal(err)
	}
	names := s.store.(client).names(false)
	for i := range names {
		names[i] = path.Base(names[i])
	}
	return strings.Join(names, " ")
}

func TestRotation(t *testing.T) {
	for config, want := range map[string]string{
		"flush.size=3":         "t+0+0.json t+0+3.json",
		"rotate.size.bytes=10": "t+0+0.json t+0+2.json t+0+4.json",
		"rotate.interval.ms=240000 timestamp.extractor=Record":     "t+0+0.json",
		"rotate.interval.ms=300000":                                "t+0+0.json",
		"rotate.schedule.interval.ms=180000":                       "t+0+0.json t+0+2.json",
		"rotate.schedule.interval.ms=86400000":                     "t+0+0.json",
		"rotate.schedule.interval.ms=86400000 timezone=Asia/Tokyo": "",
		"buffer.size.bytes=20":                                     "t+0+0.json",
	} {
		s := newTestSink(t, client{memory: newMemory()}, 1, append(strings.Fields(config), "format.class=JsonFormat")...)
		var got string
		for i := range 7 {
			r := record(0, int64(i), "abc")
			r.Timestamp = time.Date(2025, 1, 1, 23, 55+i, 0, 0, time.UTC)
			s.now = func() time.Time { return r.Timestamp }
			got = put(t, s, r)
		}
		if got != want {
			t.Errorf("%s: wrote %q, want %q", config, got, want)
		}
	}
}

func TestSchemaChangeStartsFile(t *testing.T) {
	schema := func(names ...string) connect.Data {
		s := &connect.Schema{Type: connect.TypeStruct}
		for _, name := range names {
			s.Fields = append(s.Fields, connect.Field{Name: name, Schema: &connect.Schema{Type: connect.TypeString, Optional: true}})
		}
		return connect.Data{Schema: s, Value: connect.NewStruct(s)}
	}
	var records []connect.Record
	for i, d := range []connect.Data{schema("a"), schema("a"), schema("a", "b"), schema("a", "b")} {
		records = append(records, record(0, int64(i), nil))
		records[i].Value = d
	}
	s := newTestSink(t, client{memory: newMemory()}, 1, "flush.size=4", "format.class=ParquetFormat", "store.kafka.keys=true")
	s.LastOffsets = true
	if got, want := put(t, s, records...), "t+0+0+1.keys.avro t+0+0+1.snappy.parquet t+0+2+3.keys.avro t+0+2+3.snappy.parquet"; got != want {
		t.Errorf("wrote %s, want %s", got, want)
	}
}

func TestSpoolIsReused(t *testing.T) {
	const partitions, rounds = 5, 60
	store := client{memory: newMemory()}
	s := newTestSink(t, store, partitions, "format.class=JsonFormat", "buffer.size.bytes=100000", "flush.size=60")
	for item := range int64(partitions * rounds) {
		put(t, s, record(int32(item%partitions), item, map[string]any{"item": item, "text": strings.Repeat("x", int(item)*20)}))
	}
	blocks := s.spool.blocks
	s.bufferBytes = 1
	put(t, s, record(0, partitions*rounds, map[string]any{"item": int64(-1), "text": strings.Repeat("x", 2*smallBlocks*blockSize)}))
	if items, err := store.items(); err != nil || len(items) != partitions*rounds+1 || blocks > 30 || s.bytes != 0 || s.files != 0 {
		t.Errorf("%d items, %d blocks, %d bytes in %d files; %v", len(items), blocks, s.bytes, s.files, err)
	}
}

func TestRecreatedTopicFails(t *testing.T) {
	store := client{memory: newMemory()}
	put(t, newTestSink(t, store, 1, "flush.size=1"), record(0, 5, "old"))
	s := newTestSink(t, store, 1)
	if offsets, err := s.Resume(t.Context()); err != nil || offsets[firstPartition] != 6 {
		t.Fatal(offsets, err)
	}
	if err := s.Put(t.Context(), []connect.Record{record(0, 5, "new")}); err == nil || !strings.Contains(err.Error(), "created anew") {
		t.Errorf("got %v", err)
	}
}

func TestCommitFormat(t *testing.T) {
	const dir = "topics/_moldau/c/t/0/00000000000000000007"
	for content, want := range map[string]string{
		`{"version":1,"next":9,"files":[{"staged":"00000000000000000007.A.0.staged","path":"topics/t/f"}]}`: "9 [topics/t/f] <nil>",
		`{"version":2}`: "needs a newer Moldau", `{"vers`: "is damaged",
	} {
		store := client{memory: newMemory()}
		store.files[dir+".commit"], store.files[dir+".A.0.staged"] = []byte(content), []byte("x")
		offsets, err := newTestSink(t, store, 1).Resume(t.Context())
		if got := fmt.Sprint(offsets[firstPartition], store.names(false), err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", content, got, want)
		}
	}
}
