package store_test

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/registry/state"
	"github.com/moldau/moldau/internal/registry/store"
	"github.com/moldau/moldau/internal/topiclog"
)

func TestAWriterThatStallsAfterDecidingIsFenced(t *testing.T) {
	opts := append(embedded.Start(t).ClientOptions(""), kgo.MetadataMinAge(50*time.Millisecond))
	open := func() *store.Store {
		s, err := store.Open(t.Context(), topiclog.Topic{Name: "_schemas", Client: opts, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(s.Close)
		return s
	}
	register := func(s *store.Store, name string, afterDeciding func()) (id int, err error) {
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
	former, next := open(), open()
	id, err := register(former, "int", func() {
		if id, err := register(next, "long", func() {}); id != 1 || err != nil {
			t.Errorf("the next writer: id %d, %v; want 1", id, err)
		}
	})
	if !errors.Is(err, store.ErrNotWritten) {
		t.Fatalf("the former writer: id %d, %v; want it fenced", id, err)
	}
	if id, err := register(former, "int", func() {}); id != 2 || err != nil {
		t.Errorf("after taking over again: id %d, %v; want 2", id, err)
	}
	if subjects, ids := open().State().Size(); subjects != 2 || ids != 2 {
		t.Errorf("a new reader finds %d subjects and %d ids; want 2 of each", subjects, ids)
	}
}
