package store_test

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/topiclog"
	"github.com/moldau/moldau/internal/registry/state"
	"github.com/moldau/moldau/internal/registry/store"
)

func newTopic(t *testing.T) topiclog.Topic {
	opts := append(embedded.Start(t).ClientOptions(""), kgo.MetadataMinAge(50*time.Millisecond))
	return topiclog.Topic{Name: "_schemas", Client: opts, Logger: slog.New(slog.DiscardHandler)}
}

func open(t *testing.T, topic topiclog.Topic, opts ...kgo.Opt) *store.Store {
	topic.Client = slices.Concat(topic.Client, opts)
	s, err := store.Open(t.Context(), topic)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// register registers a primitive type under its name.
func register(t *testing.T, s *store.Store, name string, afterDeciding func()) (id int, err error) {
	err = s.Write(t.Context(), func(now *state.State) ([]state.Record, error) {
		v, records, err := now.Register(name, state.Request{Content: state.Content{Text: `"` + name + `"`}})
		if err == nil {
			id = v.ID
		}
		afterDeciding()
		return records, err
	})
	return id, err
}

func TestAWriterThatStallsAfterDecidingIsFenced(t *testing.T) {
	topic := newTopic(t)
	former, next := open(t, topic), open(t, topic)
	id, err := register(t, former, "int", func() {
		if id, err := register(t, next, "long", func() {}); id != 1 || err != nil {
			t.Errorf("the next writer: id %d, %v; want 1", id, err)
		}
	})
	if !errors.Is(err, store.ErrNotWritten) {
		t.Fatalf("the former writer: id %d, %v; want it fenced", id, err)
	}
	if id, err := register(t, former, "int", func() {}); id != 2 || err != nil {
		t.Errorf("after taking over again: id %d, %v; want 2", id, err)
	}
	if subjects, ids := open(t, topic).State().Size(); subjects != 2 || ids != 2 {
		t.Errorf("a new reader finds %d subjects and %d ids; want 2 of each", subjects, ids)
	}
}

// A lag holds back what an instance fetches, from when it is on until the instance produces.
type lag struct {
	on   atomic.Bool
	over chan struct{}
	once sync.Once
}

func (l *lag) OnFetchBatchRead(kgo.BrokerMetadata, string, int32, kgo.FetchBatchMetrics) {
	if l.on.Load() {
		<-l.over
	}
}

func (l *lag) OnProduceRecordBuffered(*kgo.Record) { l.end() }

func (l *lag) end() { l.once.Do(func() { close(l.over) }) }

func TestANewWriterThatLagsKeepsTheHighestID(t *testing.T) {
	must := func(_ int, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	topic, behind := newTopic(t), &lag{over: make(chan struct{})}
	defer behind.end()
	former, next := open(t, topic), open(t, topic, kgo.WithHooks(behind))
	must(register(t, former, "int", func() {}))
	must(0, next.CatchUp(t.Context()))
	behind.on.Store(true)
	must(register(t, former, "long", func() {}))
	for _, permanent := range []bool{false, true} {
		must(0, former.Write(t.Context(), func(now *state.State) ([]state.Record, error) {
			_, records, err := now.DeleteSubject("long", permanent)
			return records, err
		}))
	}
	must(register(t, next, "int", func() {}))

	var mark string // all that compaction leaves of id 2
	log, _, err := topiclog.Open(t.Context(), topic, func(r *kgo.Record) error {
		if strings.Contains(string(r.Value), "maxId") {
			mark = string(r.Value)
		}
		return nil
	})
	must(0, err)
	err = log.SyncCommitted(t.Context())
	if log.Close(); err != nil || mark != `{"maxId":2}` {
		t.Errorf("the last record of the highest id is %s, %v; want 2", mark, err)
	}
}
