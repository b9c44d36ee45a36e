package filesink

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/moldau/moldau/connect"
)

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || connect.IsRetriable(err) || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want a lasting error with %q", err, text)
	}
}

// resumed returns a sink that has resumed at an offset, or at none for -1.
func resumed(t *testing.T, store Store, want int64, entries ...string) *sink {
	t.Helper()
	s := newTestSink(t, store, 1, append([]string{"flush.size=1", "format.class=JsonFormat"}, entries...)...)
	offsets, err := s.Resume(t.Context())
	if got, known := offsets[firstPartition]; err != nil || known != (want >= 0) || known && got != want {
		t.Fatalf("resumed at %v, want %d: %v", offsets, want, err)
	}
	return s
}

func TestPositionBelongsToOneTopic(t *testing.T) {
	store := client{memory: newMemory()}
	put(t, resumed(t, store, -1, "test.topic.id=old"), record(0, 0, "a"))
	resumed(t, store, 1, "test.topic.id=old")
	_, err := newTestSink(t, store, 1, "test.topic.id=new").Resume(t.Context())
	wantError(t, err, "an earlier topic of this name (ID old, now new)")

	// The error's advice works.
	config := newTestSink(t, store, 1).Config
	wantError(t, config.AlterOffsets(t.Context(), store, nil), "would be written twice")
	delete(store.files, "topics/t/partition=0/t+0+0.json")
	if err := config.AlterOffsets(t.Context(), store, nil); err != nil {
		t.Fatal(err)
	}
	put(t, resumed(t, store, -1, "test.topic.id=new"), record(0, 0, "b"))
	resumed(t, store, 1, "test.topic.id=new")
}

func TestCommitOfRelease020GetsTheTopicID(t *testing.T) {
	store := client{memory: newMemory()}
	const dir, files = "topics/_moldau/c/t/0/", `"files":[{"staged":"00000000000000000007.A.0.staged","path":"topics/t/f"}]}`
	store.files[dir+commitName(7)] = []byte(`{"version":1,"next":9,` + files)
	resumed(t, store, 9, "test.topic.id=old")
	if got, want := string(store.files[dir+commitName(8)]), `{"version":1,"next":9,"topic_id":"old",`+files; got != want {
		t.Errorf("stored %s, want %s", got, want)
	}
	_, err := newTestSink(t, store, 1, "test.topic.id=new").Resume(t.Context())
	wantError(t, err, "an earlier topic")
}

func TestAlteredOffsetsCount(t *testing.T) {
	store := client{memory: newMemory()}
	leftOver := resumed(t, store, -1)
	put(t, leftOver, record(0, 0, "a"), record(0, 1, "b"))
	alter := func(offset int64) error {
		return leftOver.AlterOffsets(t.Context(), store, map[connect.TopicPartition]int64{firstPartition: offset})
	}
	wantError(t, alter(1), "t+0+1.json")
	resumed(t, store, 2)
	delete(store.files, "topics/t/partition=0/t+0+1.json")
	for _, offset := range []int64{1, 50, -1} {
		if err := alter(offset); err != nil {
			t.Fatal(err)
		}
		resumed(t, store, offset)
	}
	if err := leftOver.Put(t.Context(), []connect.Record{record(0, 2, "c")}); err != nil {
		t.Fatal(err)
	}
	wantError(t, leftOver.Flush(t.Context()), "another task has written")
}

func TestFileIsNeverReplaced(t *testing.T) {
	store := client{memory: newMemory()}
	const name = "topics/t/partition=0/t+0+0.json"
	store.files[name] = []byte("theirs")
	s := resumed(t, store, -1)
	if err := s.Put(t.Context(), []connect.Record{record(0, 0, "ours")}); err != nil {
		t.Fatal(err)
	}
	wantError(t, s.Flush(t.Context()), name+" exists")
	if string(store.files[name]) != "theirs" {
		t.Errorf("the file has %s", store.files[name])
	}
}

func logTo(text *bytes.Buffer) *slog.Logger { return slog.New(slog.NewTextHandler(text, nil)) }

func TestWarnsOfAnotherConnector(t *testing.T) {
	store := client{memory: newMemory()}
	for _, name := range []string{"c/t/0/1", "first/t/0/1", "second/other/0/1", "%types/t"} {
		store.files["topics/_moldau/"+name] = []byte("x")
	}
	var log bytes.Buffer
	c := &connect.Connector{Config: connect.Config{"topics": "t"}, Logger: logTo(&log)}
	err := newTestSink(t, store, 1).WarnOfOthers(t.Context(), store, c)
	if err != nil || strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), "other=first topic=t") {
		t.Errorf("logged %q, %v", &log, err)
	}
}

// A gate is a store whose uploads wait until a number of them are under way.
type gate struct {
	client
	arrived *sync.WaitGroup
	lists   *int
}

func (g gate) Upload(ctx context.Context, name string, content *io.SectionReader) error {
	g.arrived.Done()
	g.arrived.Wait()
	return g.client.Upload(ctx, name, content)
}

func (g gate) List(ctx context.Context, dir string) ([]string, error) {
	g.Lock()
	*g.lists++
	g.Unlock()
	return g.client.List(ctx, dir)
}

// Partitions that become due one after another are committed together.
func TestCommitsOverlap(t *testing.T) {
	store := gate{client: client{memory: newMemory()}, arrived: new(sync.WaitGroup), lists: new(0)}
	store.arrived.Add(concurrency)
	s := newTestSink(t, store, 1000, "flush.size=1")
	if _, err := s.Resume(t.Context()); err != nil || *store.lists != 1 {
		t.Fatalf("resuming took %d listings: %v", *store.lists, err)
	}
	for i := range int32(concurrency) {
		if err := s.Put(t.Context(), []connect.Record{record(i, 0, "a")}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Flush(t.Context()); err != nil || len(store.names(false)) != concurrency || len(s.Held()) != 0 {
		t.Errorf("wrote %v, holds %v: %v", store.names(false), s.Held(), err)
	}
}

func TestDirectoryKeepsItsTypes(t *testing.T) {
	day := record(0, 0, int32(20000))
	day.Value.Schema = &connect.Schema{Type: connect.TypeInt32, Name: "io.debezium.time.Date"}
	for _, c := range []struct {
		earlier  bool     // whether the directory has a file of 0.2.0
		settings []string // of one task after another
		want     string   // for each, whether its file has a logical type and whether it warned
	}{
		{false, []string{"auto", "auto", "plain"}, "[true false true false false true]"},
		{true, []string{"auto", "auto", "logical"}, "[false true false true true true]"},
		{false, []string{"plain", "auto"}, "[false false false true]"},
	} {
		store := client{memory: newMemory()}
		if c.earlier {
			store.files["topics/t/partition=7/t+7+0.avro"] = []byte("x")
		}
		var got []bool
		for i, setting := range c.settings {
			var log bytes.Buffer
			s := newTestSink(t, store, 3, "flush.size=1", typesSetting+"="+setting)
			s.logger, day.Origin.Partition = logTo(&log), int32(i)
			put(t, s, day)
			file := store.files[fmt.Sprintf("topics/t/partition=%d/t+%[1]d+0.avro", i)]
			got = append(got, bytes.Contains(file, []byte(`"logicalType":"date"`)), log.Len() > 0)
		}
		if fmt.Sprint(got) != c.want || !slices.Contains(store.names(true), "topics/_moldau/%types/t") {
			t.Errorf("%+v: got %v in %v", c, got, store.names(true))
		}
	}
}

func TestChangeOfTypeIsLogged(t *testing.T) {
	var log bytes.Buffer
	s := newTestSink(t, client{memory: newMemory()}, 1, "flush.size=1")
	s.logger = logTo(&log)
	for i, v := range []any{nil, 1.5, 22.25, "x", 1.5} {
		put(t, s, record(0, int64(i), map[string]any{"a": map[string]any{"b": v}}))
	}
	if strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), "column=a.b") || !strings.Contains(log.String(), "t+0+3") {
		t.Errorf("logged %q", &log)
	}
}
