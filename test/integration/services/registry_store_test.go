package services

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/topiclog"
	"github.com/moldau/moldau/internal/registry/state"
	"github.com/moldau/moldau/internal/registry/store"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

func newSchemasTopic(t *testing.T) topiclog.Topic {
	return topiclog.Topic{Name: "_schemas", Client: testcluster.Start(t).Options(), Logger: slog.New(slog.DiscardHandler)}
}

func openStore(t *testing.T, topic topiclog.Topic, opts ...kgo.Opt) *store.Store {
	topic.Client = slices.Concat(topic.Client, opts)
	s, err := store.Open(t.Context(), topic)
	testclient.Must(t, err)
	t.Cleanup(s.Close)
	return s
}

// registerType registers a primitive type under its name.
func registerType(t *testing.T, s *store.Store, name string, afterDeciding func()) (id int, err error) {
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
	virtual.Parallel(t, func(t *testing.T) {
		topic := newSchemasTopic(t)
		former, next := openStore(t, topic), openStore(t, topic)
		id, err := registerType(t, former, "int", func() {
			if id, err := registerType(t, next, "long", func() {}); id != 1 || err != nil {
				t.Errorf("the next writer: id %d, %v; want 1", id, err)
			}
		})
		if !errors.Is(err, store.ErrNotWritten) {
			t.Fatalf("the former writer: id %d, %v; want it fenced", id, err)
		}
		if id, err := registerType(t, former, "int", func() {}); id != 2 || err != nil {
			t.Errorf("after taking over again: id %d, %v; want 2", id, err)
		}
		if subjects, ids := openStore(t, topic).State().Size(); subjects != 2 || ids != 2 {
			t.Errorf("a new reader finds %d subjects and %d ids; want 2 of each", subjects, ids)
		}
	})
}

// A fetchLag holds back what an instance fetches, from when it is on until the instance produces.
type fetchLag struct {
	on   atomic.Bool
	over chan struct{}
	once sync.Once
}

func (l *fetchLag) OnFetchBatchRead(kgo.BrokerMetadata, string, int32, kgo.FetchBatchMetrics) {
	if l.on.Load() {
		<-l.over
	}
}

func (l *fetchLag) OnProduceRecordBuffered(*kgo.Record) { l.end() }

func (l *fetchLag) end() { l.once.Do(func() { close(l.over) }) }

func TestANewWriterThatLagsKeepsTheHighestID(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		topic, behind := newSchemasTopic(t), &fetchLag{over: make(chan struct{})}
		defer behind.end()
		former, next := openStore(t, topic), openStore(t, topic, kgo.WithHooks(behind))
		testclient.Must(t, errorOf(registerType(t, former, "int", func() {})))
		testclient.Must(t, next.CatchUp(t.Context()))
		behind.on.Store(true)
		testclient.Must(t, errorOf(registerType(t, former, "long", func() {})))
		for _, permanent := range []bool{false, true} {
			testclient.Must(t, former.Write(t.Context(), func(now *state.State) ([]state.Record, error) {
				_, records, err := now.DeleteSubject("long", permanent)
				return records, err
			}))
		}
		testclient.Must(t, errorOf(registerType(t, next, "int", func() {})))

		var mark string // all that compaction leaves of id 2
		log, _, err := topiclog.Open(t.Context(), topic, func(r *kgo.Record) error {
			if strings.Contains(string(r.Value), "maxId") {
				mark = string(r.Value)
			}
			return nil
		})
		testclient.Must(t, err)
		err = log.SyncCommitted(t.Context())
		if log.Close(); err != nil || mark != `{"maxId":2}` {
			t.Errorf("the last record of the highest id is %s, %v; want 2", mark, err)
		}
	})
}
