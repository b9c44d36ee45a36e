package operator

import (
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/task"
)

// update is a record whose value is its time.
type update struct {
	key string
	ms  int64
}

func (u update) row() Row[string] { return Row[string]{Value: fmt.Sprint(u.ms), Time: u.ms, OK: true} }

// crashStep opens a step on the store "s". It records its results in out, and returns its input.
type crashStep func(t *task.Task, out map[string]string) func(update)

// run passes updates to the step, on a store with the given changelog, and returns its writes.
func (open crashStep) run(t *testing.T, changelog []state.Pair, out map[string]string, updates ...update) []state.Pair {
	t.Helper()
	backend, budget := new(state.Memory), state.NewBudget(math.MaxInt64)
	if err := backend.Apply(changelog, nil); err != nil {
		t.Fatal(err)
	}
	store, err := state.Open(backend, budget)
	if err != nil {
		t.Fatal(err)
	}
	var process func(update)
	tk, err := task.New(t.Context(), task.Config{
		Steps:  []*task.Step{{Name: "step", Open: func(tk *task.Task) { process = open(tk, out) }}},
		Stores: map[string]*state.Store{"s": store}, Budget: budget, StreamTime: state.NoTime, Now: time.Now(),
		Counters: new(task.Counters), Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer tk.Close()
	for _, u := range updates {
		process(u)
	}
	return store.Flush()
}

// Without exactly-once, a crash leaves all output of a commit and any prefix of its changelog. The
// commit's input is then processed again.
func TestReplayAfterPartOfACommit(t *testing.T) {
	committed := []update{{"a", 1}, {"b", 2}, {"d", 3}}
	replayed := []update{{"a", 8}, {"c", 13}, {"a", 14}, {"a", 15}}
	later := []update{{"b", 16}, {"e", 17}, {"end", 100}}
	for name, step := range map[string]crashStep{"suppression": suppressStep, "timers": timerStep, "versions": versionStep} {
		t.Run(name, func(t *testing.T) {
			want := map[string]string{}
			step.run(t, nil, want, slices.Concat(committed, replayed, later)...)

			before := map[string]string{}
			changelog := step.run(t, nil, before, committed...)
			writes := step.run(t, changelog, before, replayed...)
			for n := range len(writes) + 1 {
				got := maps.Clone(before)
				step.run(t, slices.Concat(changelog, writes[:n]), got, slices.Concat(replayed, later)...)
				if !maps.Equal(got, want) || len(want) < 4 {
					t.Errorf("after %d of %d writes: got %v, want %v", n, len(writes), got, want)
				}
			}
		})
	}
}

func suppressStep(t *task.Task, out map[string]string) func(update) {
	changes := task.NewOutlet[Change[string, string]](t)
	changes.Subscribe(func(c Change[string, string]) { out[c.Key] = c.New.Value })
	s := NewSuppressor(t, SuppressConfig[string, string]{Store: "s", Limit: 10, Key: text{}, Value: text{}}, nil, changes)
	return func(u update) { s.Update(Change[string, string]{Key: u.key, New: u.row()}) }
}

// timerStep gives each key a timer 10 ms after its last record.
func timerStep(t *task.Task, out map[string]string) func(update) {
	timers := NewKeyTimers(t, t.Store("s"), text{}, func(key string, ms int64) { out[fmt.Sprint(key, ms)] = "fired" })
	process := FireByEventTime(t, timers.Untyped(), text{}, text{}, func(r Record[string, string]) {
		if at, ok := timers.Get(r.Key); !ok || at < r.Time+10 {
			timers.Set(r.Key, r.Time+10)
		}
	})
	return func(u update) {
		process(Record[string, string]{Key: u.key, Time: u.ms})
	}
}

// versionStep reads the history of "a" at the record of "e".
func versionStep(t *task.Task, out map[string]string) func(update) {
	cfg := &KeyValuesConfig{Store: "s", EveryUpdate: true, Versioned: true, History: 50}
	rows := NewKeyValues(t, cfg, text{}, text{}, task.NewOutlet[Change[string, string]](t))
	return func(u update) {
		if rows.Put(u.key, u.row()); u.key != "e" {
			return
		}
		for ms := range u.ms {
			row, _ := RowsOf(rows).At("a", ms)
			out[fmt.Sprint(ms)] = row.Value
		}
	}
}
