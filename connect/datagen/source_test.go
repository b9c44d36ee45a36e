package datagen

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/synctest"
)

func open(t *testing.T, id, count int, offsets []connect.SourceOffset, settings ...string) (connect.Source, error) {
	raw := map[string]string{"topic": "t"}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		raw[name] = value
	}
	cfg, err := Source.Settings.Parse(raw)
	if err != nil {
		t.Fatal(err)
	}
	return Source.NewSource(t.Context(), &connect.SourceTask{Task: connect.Task{Connector: connect.Connector{Config: cfg}, ID: id, Count: count}, Offsets: offsets})
}

func poll(t *testing.T, s connect.Source) (texts []string, offsets []connect.SourceOffset) {
	batch, err := s.Poll(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range batch.Records {
		texts = append(texts, r.Key.String()+":"+r.Value.String())
	}
	return texts, batch.Offsets
}

func TestSequence(t *testing.T) {
	settings := []string{"kind=sequence", "rate=0", "limit=8", "source.partitions=3"}
	s, _ := open(t, 0, 1, nil, append(settings, "batch.size=4")...)
	got, offsets := poll(t, s)
	for id := range 2 {
		s, _ := open(t, id, 2, offsets, settings...)
		rest, _ := poll(t, s)
		got = append(got, rest...)
	}
	if want := strings.Fields("0:0 1:1 2:2 0:3 2:5 0:6 1:4 1:7"); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if _, err := open(t, 0, 1, offsets, "source.partitions=4"); err == nil || !strings.Contains(err.Error(), "source.partitions=3") {
		t.Errorf("with another number of source partitions: %v", err)
	}
}

func TestSeedChangesTheData(t *testing.T) {
	orders := func(seed string) []string {
		s, _ := open(t, 0, 1, nil, "rate=0", "limit=20", seed)
		texts, _ := poll(t, s)
		return texts
	}
	if !slices.Equal(orders("seed=1"), orders("seed=1")) || slices.Equal(orders("seed=1"), orders("seed=2")) {
		t.Errorf("seed 1 gives %v, and seed 2 gives %v", orders("seed=1"), orders("seed=2"))
	}
}

func TestTasksShareTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for id, want := range []int{375, 375, 250} {
			s, _ := open(t, id, 3, nil, "rate=100")
			got := 0
			for start := time.Now(); time.Since(start) < 10*time.Second; {
				texts, _ := poll(t, s)
				got += len(texts)
			}
			if got < want || got > want+2 {
				t.Errorf("task %d wrote %d records in 10 s, want %d", id, got, want)
			}
		}
	})
}
